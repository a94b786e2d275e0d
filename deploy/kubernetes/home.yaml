# One run of a program on the workers of workers.yaml. It starts when the secret home-tls exists:
# see docs/operating/deploying.md#an-unchanged-program.
apiVersion: batch/v1
kind: Job
metadata:
  name: app
  namespace: distgear
spec:
  backoffLimit: 0 # another attempt would repeat the program's effects
  template:
    metadata:
      labels:
        app.kubernetes.io/name: distgear-home
      # The run ends with home. Keep it off spot nodes too, by a nodeSelector with your provider's label.
      annotations:
        cluster-autoscaler.kubernetes.io/safe-to-evict: "false"
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: home
          image: app:1 # your image, with a file of `distgear build`
          command: [/usr/local/bin/app]
          workingDir: /var/lib/app
          env:
            - name: DISTGEAR_HUB
              value: hub-0.hub.distgear.svc:4222,hub-1.hub.distgear.svc:4222,hub-2.hub.distgear.svc:4222
            - name: DISTGEAR_RUN # it must match --run of the workers
              value: app
            - name: DISTGEAR_WORKERS # the program begins when so many have come
              value: "4"
            - name: DISTGEAR_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: DISTGEAR_TLS
              value: /etc/distgear/tls
          resources:
            requests: {cpu: "2", memory: 2Gi}
            limits: {cpu: "2", memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: files, mountPath: /var/lib/app}
            - {name: tmp, mountPath: /tmp}
            - {name: tls, mountPath: /etc/distgear/tls, readOnly: true}
      volumes:
        - name: files # those of all processes; a volume claim keeps them after the run
          emptyDir: {}
        - name: tmp
          emptyDir: {}
        - name: tls
          secret: {secretName: home-tls, defaultMode: 0440}
