{{- if eq .Values.updateStrategy "Job" }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: restart
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: restart
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [node, placement], verbs: [get]}
  - {apiGroups: [""], resources: [pods], verbs: [list]}
  {{- /* A node that is added later needs no restart until an upgrade extends this list. */}}
  {{- $own := list "placement-0" "placement-1" "placement-2" }}
  {{- range until (int (include "flotilla.nodes" .)) }}
  {{- $own = append $own (printf "node-%d" .) }}
  {{- end }}
  - {apiGroups: [""], resources: [pods], resourceNames: {{ toJson $own }}, verbs: [delete]}
  - {apiGroups: [""], resources: [pods/eviction], resourceNames: {{ toJson $own }}, verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: restart
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: restart}
subjects:
  - {kind: ServiceAccount, name: restart}
---
# It is no hook, so only --wait-for-jobs waits for it, and the next upgrade replaces it.
{{- $script := .Files.Get "files/restart.sh" }}
{{- $servers := list "nodes" "placement" }}
{{- $inputs := list .Release.Revision .Values $script }}
{{- range $servers }}
{{- $inputs = append $inputs (include (printf "%s/%s.yaml" $.Template.BasePath .) $) }}
{{- end }}
apiVersion: batch/v1
kind: Job
metadata:
  name: restart-{{ toJson $inputs | sha256sum | trunc 10 }}
  labels: {app: flotilla-restart}
spec:
  backoffLimit: 100
  template:
    metadata:
      {{- include "flotilla.podMetadata" (list "flotilla-restart" .Values.admin) | nindent 6 }}
    spec:
      restartPolicy: OnFailure
      serviceAccountName: restart
      {{- include "flotilla.pod" (list . .Values.admin) | nindent 6 }}
      terminationGracePeriodSeconds: 1
      containers:
        - name: restart
          {{- include "flotilla.container" (list . .Values.admin) | nindent 10 }}
          command:
            - sh
            - -c
            - | {{- $script | trim | nindent 14 }}
          env:
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
{{- end }}
