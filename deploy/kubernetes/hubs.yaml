# Three hubs of DistGear. They start when the secrets hub-token and hub-tls and the config map
# hub-rights exist: see docs/operating/deploying.md#kubernetes.
apiVersion: v1
kind: Namespace
metadata:
  name: distgear
  labels:
    pod-security.kubernetes.io/enforce: restricted
    pod-security.kubernetes.io/warn: restricted
---
# Names each hub, for nodes and the other hubs. Hubs must find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: hub
  namespace: distgear
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: distgear-hub
  ports:
    - {name: nodes, port: 4222, targetPort: nodes}
    - {name: route, port: 6222, targetPort: route}
---
# The HTTP API and the console, at any hub that is ready.
apiVersion: v1
kind: Service
metadata:
  name: gateway
  namespace: distgear
spec:
  selector:
    app.kubernetes.io/name: distgear-hub
  ports:
    - {name: https, port: 8422, targetPort: https}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: hub
  namespace: distgear
spec:
  minAvailable: 2
  selector:
    matchLabels:
      app.kubernetes.io/name: distgear-hub
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: hub
  namespace: distgear
spec:
  replicas: 3 # no other number works
  serviceName: hub
  podManagementPolicy: Parallel # a hub alone never becomes ready
  updateStrategy:
    type: RollingUpdate # replaces the next hub when the last one is ready
  selector:
    matchLabels:
      app.kubernetes.io/name: distgear-hub
  template:
    metadata:
      labels:
        app.kubernetes.io/name: distgear-hub
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: distgear-hub
      containers:
        - name: hub
          image: distgear:0.5.0 # build it with deploy/Dockerfile, and name your registry here
          args:
            - hub
            - --listen=:4222
            - --http=:8422
            - --route=:6222
            - --peers=hub-0.hub.$(NAMESPACE).svc:6222,hub-1.hub.$(NAMESPACE).svc:6222,hub-2.hub.$(NAMESPACE).svc:6222
            - --dir=/var/lib/distgear/ledger
          env:
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - name: DISTGEAR_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: DISTGEAR_TOKEN
              valueFrom:
                secretKeyRef: {name: hub-token, key: token}
            - name: DISTGEAR_TLS
              value: /etc/distgear/tls
            - name: DISTGEAR_RIGHTS
              value: /etc/distgear/rights/rights.yaml
          ports:
            - {name: nodes, containerPort: 4222}
            - {name: route, containerPort: 6222}
            - {name: https, containerPort: 8422}
          # The console's page needs no token, and is served once the hub has read the ledger.
          startupProbe:
            httpGet: {path: /, port: https, scheme: HTTPS}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 1800
          livenessProbe:
            httpGet: {path: /, port: https, scheme: HTTPS}
            timeoutSeconds: 5
            failureThreshold: 6
          # A command, because httpGet cannot send a token from a secret.
          readinessProbe:
            exec:
              command: [/usr/local/bin/distgear, ready, "--gateway=https://localhost:8422"]
            periodSeconds: 5
            timeoutSeconds: 5
            successThreshold: 2
            failureThreshold: 2
          resources:
            requests: {cpu: 500m, memory: 2Gi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          # No subPath: the hub would not see renewed certificates or changed rights.
          volumeMounts:
            - {name: data, mountPath: /var/lib/distgear}
            - {name: tls, mountPath: /etc/distgear/tls, readOnly: true}
            - {name: rights, mountPath: /etc/distgear/rights, readOnly: true}
      volumes:
        - name: tls
          secret: {secretName: hub-tls, defaultMode: 0440}
        - name: rights
          configMap: {name: hub-rights}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 20Gi}
