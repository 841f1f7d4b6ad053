{{- if .Values.networkPolicy.enabled }}
{{- $servers := list "flotilla-node" "flotilla-placement" "flotilla-router" }}
{{- $ports := dict "grpc" (list 7101 7000) "placement" (list 7001) "http" (list 8001) }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: flotilla
spec:
  podSelector:
    matchExpressions:
      - {key: app, operator: In, values: {{ toJson $servers }}}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchExpressions:
              - key: app
                operator: In
                values: {{ concat $servers (list "flotilla-admin" "flotilla-backup") | toJson }}
    {{- /* A rule with an empty `from` would admit everyone. */}}
    {{- range $name, $numbers := $ports }}
    {{- with get $.Values.networkPolicy.ingress $name }}
    - from: {{ toJson . }}
      ports:
        {{- range $numbers }}
        - port: {{ . }}
        {{- end }}
    {{- end }}
    {{- end }}
{{- end }}
