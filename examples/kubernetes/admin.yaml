# Rendered from examples/helm by ./dev chart.
# An idle pod with root's certificate: kubectl exec deploy/admin -- flotilla admin status
apiVersion: apps/v1
kind: Deployment
metadata:
  name: admin
spec:
  replicas: 1
  selector:
    matchLabels: {app: flotilla-admin}
  template:
    metadata:
      labels: {app: flotilla-admin}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false # flotilla refuses unknown variables, such as FLOTILLA_SERVICE_HOST
      securityContext:
        runAsNonRoot: true
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch # or every start makes all data group-writable
        seccompProfile: {type: RuntimeDefault}
      terminationGracePeriodSeconds: 1
      containers:
        - name: admin
          image: flotilla:local
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 10m
              memory: 64Mi
          command: [sleep, infinity]
          env:
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: FLOTILLA_PLACEMENT
              value: >-
                placement-0.placement.$(NAMESPACE).svc:7001,
                placement-1.placement.$(NAMESPACE).svc:7001,
                placement-2.placement.$(NAMESPACE).svc:7001
            - {name: FLOTILLA_ROUTER, value: "flotilla:7101"}
            - {name: FLOTILLA_CERTS_DIR, value: /etc/flotilla/certs}
          volumeMounts:
            - {name: scratch, mountPath: /var/lib/flotilla}
            - {name: certs, mountPath: /etc/flotilla/certs, readOnly: true}
      volumes:
        - name: scratch
          emptyDir: {}
        - name: certs
          secret: {secretName: root, defaultMode: 0440}
