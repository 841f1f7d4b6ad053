{{/*
The number of nodes: that of the values, or the present one if it is higher. While the stateful set
is absent or at 0, the claims tell the present one. Otherwise a claim may be that of a removed node.
*/}}
{{- define "flotilla.nodes" -}}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace "node" -}}
{{- $present := dig "spec" "replicas" 0 $live -}}
{{- if not $present -}}
{{- range (lookup "v1" "PersistentVolumeClaim" .Release.Namespace "").items -}}
{{- if and (regexMatch "^data-node-[0-9]+$" .metadata.name) (not .metadata.deletionTimestamp) -}}
{{- $present = max $present (trimPrefix "data-node-" .metadata.name | atoi | add1) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- max .Values.nodes.replicas $present -}}
{{- end }}

{{/* The secret with a certificate. Takes the root and the certificate's name. */}}
{{- define "flotilla.secret" -}}
{{- index . 1 }}{{ if (first .).Values.tls.certManager.enabled }}-tls{{ end -}}
{{- end }}

{{/* The metadata of a pod. Takes its label and its section of the values. */}}
{{- define "flotilla.podMetadata" -}}
labels: {app: {{ first . }}}
{{- with (last .).podAnnotations }}
annotations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* What the specs of all pods share. Takes the root and the pod's section of the values. */}}
{{- define "flotilla.pod" -}}
enableServiceLinks: false # flotilla refuses unknown variables, such as FLOTILLA_SERVICE_HOST
securityContext:
  runAsNonRoot: true
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch # or every start makes all data group-writable
  seccompProfile: {type: RuntimeDefault}
{{- with (first .).Values.image.pullSecrets }}
imagePullSecrets: {{- toYaml . | nindent 2 }}
{{- end }}
{{- range $key, $value := pick (last .) "nodeSelector" "tolerations" "priorityClassName" }}
{{- if $value }}
{{ toYaml (dict $key $value) }}
{{- end }}
{{- end }}
{{- end }}

{{/* What all containers share. Takes the same. */}}
{{- define "flotilla.container" -}}
{{- $image := (first .).Values.image -}}
image: {{ $image.repository }}:{{ $image.tag }}
{{- with $image.pullPolicy }}
imagePullPolicy: {{ . }}
{{- end }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
resources: {{- toYaml (last .).resources | nindent 2 }}
{{- end }}

{{/* The variables that lead to placement, and the user's own. Takes a section of the values. */}}
{{- define "flotilla.env" -}}
- name: NAMESPACE
  valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
- name: FLOTILLA_PLACEMENT
  value: >-
    placement-0.placement.$(NAMESPACE).svc:7001,
    placement-1.placement.$(NAMESPACE).svc:7001,
    placement-2.placement.$(NAMESPACE).svc:7001
{{- with .env }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/* A server's probes. Takes the seconds before the first test of readiness. */}}
{{- define "flotilla.probes" -}}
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
  {{- if . }}
  # The next pod may stop once this one is ready, which is when it has caught up. DNS may
  # give out its old address for 30 seconds. Evictions ignore minReadySeconds.
  initialDelaySeconds: {{ . }}
  {{- end }}
{{- end }}

{{/* The spec of a volume claim. Takes a `storage` of the values. */}}
{{- define "flotilla.claim" -}}
accessModes: [ReadWriteOnce]
{{- with .storageClass }}
storageClassName: {{ eq . "-" | ternary "" . | quote }}
{{- end }}
resources:
  requests: {storage: {{ .size }}}
{{- end }}

{{/* One pod to a machine, and evenly over the zones. Takes the root and the pods' label. */}}
{{- define "flotilla.spread" -}}
{{- $zones := (first .).Values.zones -}}
affinity:
  podAntiAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      - topologyKey: kubernetes.io/hostname
        labelSelector:
          matchLabels: {app: {{ last . }}}
  {{- with $zones.names }}
  nodeAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      nodeSelectorTerms:
        - matchExpressions:
            - {key: topology.kubernetes.io/zone, operator: In, values: {{ toJson . }}}
  {{- end }}
{{- if $zones.enabled }}
topologySpreadConstraints:
  - topologyKey: topology.kubernetes.io/zone
    maxSkew: 1
    whenUnsatisfiable: DoNotSchedule
    labelSelector:
      matchLabels: {app: {{ last . }}}
{{- end }}
{{- end }}

{{/* How the nodes and the members are started and updated. Takes the root. */}}
{{- define "flotilla.updates" -}}
podManagementPolicy: Parallel # a pod may need the others to become ready; updates go one by one
{{- if eq .Values.updateStrategy "Job" }}
updateStrategy: {type: OnDelete, rollingUpdate: null}
{{- end }}
{{- end }}

{{/* The guard outlives its namespace, but not `helm uninstall`. So if an install finds it, there was
a cluster that nobody has given up. */}}
{{- define "flotilla.wasLost" -}}
{{- if and .Release.IsInstall .Values.guard.enabled (not .Values.guard.everyNamespace) -}}
{{- $name := printf "flotilla-nodes-%s" .Release.Namespace -}}
{{- if lookup "admissionregistration.k8s.io/v1" "ValidatingWebhookConfiguration" "" $name }}true{{ end -}}
{{- end -}}
{{- end -}}
