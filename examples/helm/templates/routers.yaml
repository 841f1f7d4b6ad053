{{- if .Values.routers.replicas }}
apiVersion: v1
kind: Service
metadata:
  name: router
spec:
  selector: {app: flotilla-router}
  ports:
    - {name: grpc, port: 7000}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: router
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: flotilla-router}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: router
spec:
  replicas: {{ .Values.routers.replicas }}
  selector:
    matchLabels: {app: flotilla-router}
  template:
    metadata:
      {{- include "flotilla.podMetadata" (list "flotilla-router" .Values.routers) | nindent 6 }}
    spec:
      automountServiceAccountToken: false
      {{- include "flotilla.pod" (list . .Values.routers) | nindent 6 }}
      terminationGracePeriodSeconds: 45
      containers:
        - name: router
          {{- include "flotilla.container" (list . .Values.routers) | nindent 10 }}
          args:
            - router
            - --listen=0.0.0.0:7000
            {{- range .Values.routers.args }}
            - {{ quote . }}
            {{- end }}
          env:
            {{- include "flotilla.env" .Values.routers | nindent 12 }}
            - {name: FLOTILLA_CERTS_DIR, value: /etc/flotilla/certs}
            - {name: FLOTILLA_HTTP_LISTEN, value: "0.0.0.0:8001"}
          ports:
            - {name: grpc, containerPort: 7000}
            - {name: https, containerPort: 8001}
          {{- include "flotilla.probes" 0 | nindent 10 }}
          lifecycle:
            # The service stops sending new clients meanwhile.
            preStop:
              exec: {command: [sleep, "5"]}
          volumeMounts:
            - {name: certs, mountPath: /etc/flotilla/certs, readOnly: true}
      volumes:
        - name: certs
          secret: {secretName: {{ include "flotilla.secret" (list . "router") }}, defaultMode: 0440}
{{- end }}
