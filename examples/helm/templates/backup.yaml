{{- if .Values.backup.enabled }}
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
        {{- include "flotilla.claim" .Values.backup.storage | nindent 8 }}
  template:
    metadata:
      {{- include "flotilla.podMetadata" (list "flotilla-backup" .Values.backup) | nindent 6 }}
    spec:
      automountServiceAccountToken: false
      {{- include "flotilla.pod" (list . .Values.backup) | nindent 6 }}
      terminationGracePeriodSeconds: 60
      containers:
        - name: backup
          {{- include "flotilla.container" (list . .Values.backup) | nindent 10 }}
          command:
            - sh
            - -uc
            - |
              flotilla backup run --to "$TARGET" --continuous --keep-for {{ .Values.backup.keepFor }} &
              # SIGINT gives it 20 seconds to store the last changes, even through a stall.
              trap 'kill -INT $!; wait $!; exit $?' TERM
              wait $!
          env:
            - {name: TARGET, value: {{ quote .Values.backup.target }}} # or s3://BUCKET/PATH
            {{- include "flotilla.env" .Values.backup | nindent 12 }}
            - {name: FLOTILLA_CERTS_DIR, value: /etc/flotilla/certs}
            {{- if .Values.backup.keySecret }}
            - {name: FLOTILLA_KEY_FILE, value: /etc/flotilla/backup/key}
            {{- end }}
          volumeMounts:
            {{- if .Values.backup.keySecret }}
            - {name: key, mountPath: /etc/flotilla/backup, readOnly: true}
            {{- end }}
            - {name: data, mountPath: /var/lib/flotilla}
            - {name: certs, mountPath: /etc/flotilla/certs, readOnly: true}
      volumes:
        - name: certs
          secret: {secretName: {{ include "flotilla.secret" (list . "backup") }}, defaultMode: 0440}
        {{- with .Values.backup.keySecret }}
        - name: key
          secret: {secretName: {{ quote . }}, defaultMode: 0440}
        {{- end }}
{{- end }}
