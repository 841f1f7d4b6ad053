# Rendered from examples/helm by ./dev chart.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: node
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: flotilla-node}
---
# For clients: leads to the nodes that are ready.
apiVersion: v1
kind: Service
metadata:
  name: flotilla
spec:
  selector: {app: flotilla-node}
  ports:
    - {name: grpc, port: 7101}
---
# Gives each pod a name that outlasts its address.
apiVersion: v1
kind: Service
metadata:
  name: node
spec:
  clusterIP: None
  publishNotReadyAddresses: true # servers must reach each other while they start and stop
  selector: {app: flotilla-node}
  ports:
    - {name: grpc, port: 7101}
    - {name: https, port: 8001}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: node
  labels: {app: flotilla-node}
spec:
  serviceName: node
  replicas: 3
  podManagementPolicy: Parallel # a pod may need the others to become ready; updates go one by one
  selector:
    matchLabels: {app: flotilla-node}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 100Gi}
  template:
    metadata:
      labels: {app: flotilla-node}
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
                matchLabels: {app: flotilla-node}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: {app: flotilla-node}
      terminationGracePeriodSeconds: 45 # preStop, --drain-ms and 7 seconds
      containers:
        - name: node
          image: flotilla:local
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources:
            limits:
              memory: 4Gi
            requests:
              cpu: "1"
              memory: 4Gi
          # All pods mount the same secret. Links pick this pod's files, and follow a renewal.
          command:
            - sh
            - -euc
            - |
              mkdir -p -m 700 "$FLOTILLA_CERTS_DIR"
              ln -sf /etc/flotilla/certs/ca.crt /etc/flotilla/certs/ca.crl "$FLOTILLA_CERTS_DIR"
              ln -sf "/etc/flotilla/certs/$POD.crt" "$FLOTILLA_CERTS_DIR/tls.crt"
              ln -sf "/etc/flotilla/certs/$POD.key" "$FLOTILLA_CERTS_DIR/tls.key"
              [ -n "$ZONE" ] || echo "This pod has no zone: see Zones in docs/containers.md" >&2
              exec flotilla node ${ZONE:+"--labels=zone=$ZONE"} "$@"
            - node
          args:
            - --data-dir=/var/lib/flotilla/data # the volume itself may hold lost+found
            - --listen=0.0.0.0:7101
            - --advertise=$(POD).node.$(NAMESPACE).svc:7101
            - --advertise-client=$(POD).node.$(NAMESPACE).svc:7101
            - --drain-ms=30000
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
            - name: ZONE
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            - {name: FLOTILLA_CERTS_DIR, value: /run/certs}
            - {name: FLOTILLA_HTTP_LISTEN, value: "0.0.0.0:8001"}
          ports:
            - {name: grpc, containerPort: 7101}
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
          lifecycle:
            # The service stops sending new clients meanwhile. SIGTERM then drains the node.
            preStop:
              exec: {command: [sleep, "5"]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/flotilla}
            - {name: certs, mountPath: /etc/flotilla/certs, readOnly: true}
            - {name: run, mountPath: /run}
      volumes:
        - name: certs
          secret: {secretName: node, defaultMode: 0440}
        - name: run
          emptyDir: {}
