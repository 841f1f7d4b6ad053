# Rendered from examples/helm by ./dev chart.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: placement
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: flotilla-placement}
---
# The console, for those with a certificate: kubectl port-forward service/console 8001
apiVersion: v1
kind: Service
metadata:
  name: console
spec:
  publishNotReadyAddresses: true # a member without a leader still tells what it knows
  selector: {app: flotilla-placement}
  ports:
    - {name: https, port: 8001}
---
# Gives each pod a name that outlasts its address.
apiVersion: v1
kind: Service
metadata:
  name: placement
spec:
  clusterIP: None
  publishNotReadyAddresses: true # servers must reach each other while they start and stop
  selector: {app: flotilla-placement}
  ports:
    - {name: grpc, port: 7001}
    - {name: https, port: 8001}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: placement
spec:
  serviceName: placement
  replicas: 3
  podManagementPolicy: Parallel # a pod may need the others to become ready; updates go one by one
  selector:
    matchLabels: {app: flotilla-placement}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
  template:
    metadata:
      labels: {app: flotilla-placement}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false # flotilla refuses unknown variables, such as FLOTILLA_SERVICE_HOST
      securityContext:
        runAsNonRoot: true
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch # or every start makes all data group-writable
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: flotilla-placement}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: {app: flotilla-placement}
      terminationGracePeriodSeconds: 30
      containers:
        - name: placement
          image: flotilla:local
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 500m
              memory: 1Gi
          command: [flotilla-member]
          args:
            - --listen=0.0.0.0:7001
            - --advertise=$(POD).placement.$(NAMESPACE).svc:7001
            - --backup-user # acts only at the first start, and a backup may be enabled later
          env:
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: FLOTILLA_PLACEMENT
              value: >-
                placement-0.placement.$(NAMESPACE).svc:7001,
                placement-1.placement.$(NAMESPACE).svc:7001,
                placement-2.placement.$(NAMESPACE).svc:7001
            - {name: FLOTILLA_CERTS_DIR, value: /etc/flotilla/certs}
            - {name: FLOTILLA_HTTP_LISTEN, value: "0.0.0.0:8001"}
          ports:
            - {name: grpc, containerPort: 7001}
            - {name: https, containerPort: 8001}
          startupProbe:
            exec: {command: [flotilla-probe, healthz]}
            timeoutSeconds: 5
            failureThreshold: 180
          livenessProbe:
            exec: {command: [flotilla-probe, healthz]}
            timeoutSeconds: 5
            failureThreshold: 30
          readinessProbe:
            exec: {command: [flotilla-probe, readyz]}
            timeoutSeconds: 5
            # The next pod may stop once this one is ready, which is when it has caught up. DNS may
            # give out its old address for 30 seconds. Evictions ignore minReadySeconds.
            initialDelaySeconds: 60
          volumeMounts:
            - {name: data, mountPath: /var/lib/flotilla}
            - {name: certs, mountPath: /etc/flotilla/certs, readOnly: true}
      volumes:
        - name: certs
          secret: {secretName: placement, defaultMode: 0440}
