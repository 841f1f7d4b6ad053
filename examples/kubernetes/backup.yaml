# Rendered from examples/helm by ./dev chart.
# A continuous backup.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: backup
spec:
  serviceName: backup
  replicas: 1
  podManagementPolicy: Parallel # or a pod that keeps failing would block its own update
  selector:
    matchLabels: {app: flotilla-backup}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 500Gi}
  template:
    metadata:
      labels: {app: flotilla-backup}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false # flotilla refuses unknown variables, such as FLOTILLA_SERVICE_HOST
      securityContext:
        runAsNonRoot: true
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch # or every start makes all data group-writable
        seccompProfile: {type: RuntimeDefault}
      terminationGracePeriodSeconds: 60
      containers:
        - name: backup
          image: flotilla:local
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 100m
              memory: 256Mi
          command:
            - sh
            - -uc
            - |
              flotilla backup run --to "$TARGET" --continuous --keep-for 7d &
              # SIGINT gives it 20 seconds to store the last changes, even through a stall.
              trap 'kill -INT $!; wait $!; exit $?' TERM
              wait $!
          env:
            - {name: TARGET, value: "/var/lib/flotilla/backup"} # or s3://BUCKET/PATH
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: FLOTILLA_PLACEMENT
              value: >-
                placement-0.placement.$(NAMESPACE).svc:7001,
                placement-1.placement.$(NAMESPACE).svc:7001,
                placement-2.placement.$(NAMESPACE).svc:7001
            - {name: FLOTILLA_CERTS_DIR, value: /etc/flotilla/certs}
          volumeMounts:
            - {name: data, mountPath: /var/lib/flotilla}
            - {name: certs, mountPath: /etc/flotilla/certs, readOnly: true}
      volumes:
        - name: certs
          secret: {secretName: backup, defaultMode: 0440}
