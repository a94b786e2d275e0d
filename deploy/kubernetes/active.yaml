# One active copy and two standbys of an unchanged server, here examples/unchanged/wall, whose state is at the
# hubs of hubs.yaml. They start when the secret wall-tls exists: see docs/operating/deploying.md#copies-of-a-server.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: wall
  namespace: distgear
spec:
  replicas: 3
  # A new pod is ready as a standby before an old one stops, and the newest standby takes over. So the role
  # moves once. A build that would misread the state never becomes ready, and replaces no copy.
  strategy:
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  selector:
    matchLabels:
      app.kubernetes.io/name: wall
  template:
    metadata:
      labels:
        app.kubernetes.io/name: wall
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60 # preStop, and a grace each for the server and for the forwarded connections
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: wall
      containers:
        - name: wall
          image: wall:1 # your image, with a file of `distgear build`
          command: [/usr/local/bin/wall]
          args: [":8080"]
          env:
            - name: DISTGEAR_HUB
              value: hub-0.hub.distgear.svc:4222,hub-1.hub.distgear.svc:4222,hub-2.hub.distgear.svc:4222
            - name: DISTGEAR_STATE # copies with the same name share their state
              value: wall
            - name: DISTGEAR_MEMORY # of the server alone; the limit below also covers the launcher, with 45 KiB for each forwarded connection
              value: 384MiB
            - name: DISTGEAR_PROBE # DistGear answers here, also while the server waits for the hubs
              value: ":8081"
            - name: DISTGEAR_FORWARD # standbys forward to this port of the active pod; a network policy must allow that
              value: ":7946"
            - name: DISTGEAR_WATCHDOG # optional: the active copy is killed if it hangs there
              value: http://127.0.0.1:8080/health
            - name: DISTGEAR_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: DISTGEAR_TLS
              value: /etc/distgear/tls
          ports:
            - {name: http, containerPort: 8080}
            - {name: probe, containerPort: 8081}
            - {name: forward, containerPort: 7946}
          # Probe only DistGear's port: at a standby, the active copy answers for the server's own.
          readinessProbe:
            httpGet: {path: /readyz, port: probe}
            periodSeconds: 2
            failureThreshold: 3 # requests wait while a hub takes over
          # A probe of the server's own port would kill every copy during an outage of the hubs. A copy
          # exits by itself when the hubs have given it up, or have been away for ten minutes.
          livenessProbe:
            httpGet: {path: /healthz, port: probe}
            timeoutSeconds: 5
          lifecycle:
            preStop:
              sleep: {seconds: 5} # until load balancers have stopped sending requests
          resources:
            requests: {cpu: 500m, memory: 512Mi}
            limits: {memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
            - {name: tls, mountPath: /etc/distgear/tls, readOnly: true}
      volumes:
        - name: tmp
          emptyDir: {}
        - name: tls
          secret: {secretName: wall-tls, defaultMode: 0440}
---
apiVersion: v1
kind: Service
metadata:
  name: wall
  namespace: distgear
spec:
  selector: # standbys too, so that connections wait while the role moves
    app.kubernetes.io/name: wall
  ports:
    - {name: http, port: 80, targetPort: http}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: wall
  namespace: distgear
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: wall
