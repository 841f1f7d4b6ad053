# An idle pod with root's certificate: kubectl exec deploy/admin -- flotilla admin status
apiVersion: apps/v1
kind: Deployment
metadata:
  name: admin
spec:
  replicas: {{ .Values.admin.replicas }}
  selector:
    matchLabels: {app: flotilla-admin}
  template:
    metadata:
      {{- include "flotilla.podMetadata" (list "flotilla-admin" .Values.admin) | nindent 6 }}
    spec:
      automountServiceAccountToken: false
      {{- include "flotilla.pod" (list . .Values.admin) | nindent 6 }}
      terminationGracePeriodSeconds: 1
      containers:
        - name: admin
          {{- include "flotilla.container" (list . .Values.admin) | nindent 10 }}
          command: [sleep, infinity]
          env:
            {{- include "flotilla.env" .Values.admin | nindent 12 }}
            - {name: FLOTILLA_ROUTER, value: "flotilla:7101"}
            - {name: FLOTILLA_CERTS_DIR, value: /etc/flotilla/certs}
          volumeMounts:
            - {name: scratch, mountPath: /var/lib/flotilla}
            - {name: certs, mountPath: /etc/flotilla/certs, readOnly: true}
      volumes:
        - name: scratch
          emptyDir: {}
        - name: certs
          secret: {secretName: {{ include "flotilla.secret" (list . "root") }}, defaultMode: 0440}
