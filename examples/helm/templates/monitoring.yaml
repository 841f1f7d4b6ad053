{{- if .Values.podMonitor.enabled }}
{{- $secret := include "flotilla.secret" (list . "monitor") }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: flotilla
  labels: {{ toJson .Values.podMonitor.labels }}
spec:
  selector:
    matchExpressions:
      - {key: app, operator: In, values: [flotilla-node, flotilla-placement, flotilla-router]}
  podMetricsEndpoints:
    - port: https
      scheme: https
      interval: {{ .Values.podMonitor.interval }}
      tlsConfig:
        serverName: localhost # pods are scraped by address, and every server has this name
        ca: {secret: {name: {{ $secret }}, key: ca.crt}}
        cert: {secret: {name: {{ $secret }}, key: tls.crt}}
        keySecret: {name: {{ $secret }}, key: tls.key}
      relabelings:
        # To the alerts, one job whose name begins with "flotilla" is one cluster.
        - {action: replace, targetLabel: job, replacement: flotilla-{{ .Release.Namespace }}}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- end }}
{{- if .Values.prometheusRule.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: flotilla
  labels: {{ toJson .Values.prometheusRule.labels }}
spec:
  {{- .Files.Get "files/alerts.yml" | required "files/alerts.yml is missing" | nindent 2 }}
{{- end }}
