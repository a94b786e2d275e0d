# Standing workers for the hubs of hubs.yaml. They fetch each program from the hub, and start when
# the secret worker-tls exists: see docs/operating/deploying.md#an-unchanged-program.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: worker
  namespace: distgear
spec:
  replicas: 4
  selector:
    matchLabels:
      app.kubernetes.io/name: distgear-worker
  template:
    metadata:
      labels:
        app.kubernetes.io/name: distgear-worker
    spec:
      # After SIGTERM a member hands its goroutines over within DISTGEAR_GRACE. The rest of this time is
      # for goroutines that cannot move, and whose loss would end the program.
      terminationGracePeriodSeconds: 600
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: worker
          image: distgear:0.5.0 # build it with deploy/Dockerfile, and name your registry here
          args:
            - worker
            - --run=app* # the names of the program runs that may use these workers
            - --dir=/var/cache/distgear
          env:
            - name: DISTGEAR_GRACE
              value: 25s
            - name: DISTGEAR_HUB
              value: hub-0.hub.distgear.svc:4222,hub-1.hub.distgear.svc:4222,hub-2.hub.distgear.svc:4222
            - name: DISTGEAR_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: DISTGEAR_TLS
              value: /etc/distgear/tls
          # A member uses as many processors as its limit allows.
          resources:
            requests: {cpu: "2", memory: 2Gi}
            limits: {cpu: "2", memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: programs, mountPath: /var/cache/distgear}
            - {name: tmp, mountPath: /tmp}
            - {name: tls, mountPath: /etc/distgear/tls, readOnly: true}
      volumes:
        - name: programs # they are executed from here
          emptyDir: {}
        - name: tmp
          emptyDir: {}
        - name: tls
          secret: {secretName: worker-tls, defaultMode: 0440}
