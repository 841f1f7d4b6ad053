{{- /*
The consent to create a cluster is a file on the first member's volume. That member removes it, and
it is lost with the volume. These hooks write it before the servers exist, so --wait works, and no
upgrade or rollback runs them. Without a cluster to ask, as in `helm template`, lookup gives nothing.
*/}}
{{- $claims := lookup "v1" "PersistentVolumeClaim" .Release.Namespace "" }}
{{- $consent := and .Values.init.enabled .Release.IsInstall $claims (not (include "flotilla.wasLost" .)) }}
{{- $claimed := false }}
{{- range $claims.items }}
{{- if eq .metadata.name "data-placement-0" }}
{{- /* Alone, it is left from an install that failed. */}}
{{- $claimed = true }}
{{- else if regexMatch "^data-(node|placement|backup)-[0-9]+$" .metadata.name }}
{{- $consent = false }}
{{- end }}
{{- end }}
{{- if and $consent (not (lookup "apps/v1" "StatefulSet" .Release.Namespace "placement")) }}
{{- if not $claimed }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-placement-0
  labels: {app: flotilla-placement}
  annotations:
    helm.sh/hook: pre-install
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: hook-failed # the default would delete an existing claim
spec:
  {{- include "flotilla.claim" .Values.placement.storage | nindent 2 }}
{{- end }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: init
  annotations:
    helm.sh/hook: pre-install
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded,hook-failed
spec:
  template:
    metadata:
      {{- include "flotilla.podMetadata" (list "flotilla-init" .Values.placement) | nindent 6 }}
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      # The volume is bound where this pod runs, so it is placed as the member will be.
      {{- include "flotilla.pod" (list . .Values.placement) | nindent 6 }}
      {{- include "flotilla.spread" (list . "flotilla-placement") | nindent 6 }}
      containers:
        - name: init
          {{- include "flotilla.container" (list . .Values.placement) | nindent 10 }}
          workingDir: /var/lib/flotilla
          command: [sh, -c, "[ -d data ] || touch create-cluster"]
          volumeMounts:
            - {name: data, mountPath: /var/lib/flotilla}
      volumes:
        - name: data
          persistentVolumeClaim: {claimName: data-placement-0}
{{- end }}
