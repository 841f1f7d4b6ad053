# The console, for those with a certificate: kubectl port-forward service/console 8001
apiVersion: v1
kind: Service
metadata:
  name: console
spec:
  publishNotReadyAddresses: true # a member without a leader still tells what it knows
  selector: {app: flotilla-placement}
  ports:
    - {name: https, port: 8001}
---
# Gives each pod a name that outlasts its address.
apiVersion: v1
kind: Service
metadata:
  name: placement
spec:
  clusterIP: None
  publishNotReadyAddresses: true # servers must reach each other while they start and stop
  selector: {app: flotilla-placement}
  ports:
    - {name: grpc, port: 7001}
    - {name: https, port: 8001}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: placement
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: flotilla-placement}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: placement
spec:
  serviceName: placement
  replicas: 3
  {{- include "flotilla.updates" . | nindent 2 }}
  selector:
    matchLabels: {app: flotilla-placement}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        {{- include "flotilla.claim" .Values.placement.storage | nindent 8 }}
  template:
    metadata:
      {{- include "flotilla.podMetadata" (list "flotilla-placement" .Values.placement) | nindent 6 }}
    spec:
      automountServiceAccountToken: false
      {{- include "flotilla.pod" (list . .Values.placement) | nindent 6 }}
      {{- include "flotilla.spread" (list . "flotilla-placement") | nindent 6 }}
      terminationGracePeriodSeconds: 30
      containers:
        - name: placement
          {{- include "flotilla.container" (list . .Values.placement) | nindent 10 }}
          command: [flotilla-member]
          args:
            - --listen=0.0.0.0:7001
            - --advertise=$(POD).placement.$(NAMESPACE).svc:7001
            - --backup-user # acts only at the first start, and a backup may be enabled later
            {{- range .Values.placement.args }}
            - {{ quote . }}
            {{- end }}
          env:
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            {{- include "flotilla.env" .Values.placement | nindent 12 }}
            - {name: FLOTILLA_CERTS_DIR, value: /etc/flotilla/certs}
            - {name: FLOTILLA_HTTP_LISTEN, value: "0.0.0.0:8001"}
          ports:
            - {name: grpc, containerPort: 7001}
            - {name: https, containerPort: 8001}
          {{- include "flotilla.probes" .Values.placement.readinessDelaySeconds | nindent 10 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/flotilla}
            - {name: certs, mountPath: /etc/flotilla/certs, readOnly: true}
      volumes:
        - name: certs
          secret: {secretName: {{ include "flotilla.secret" (list . "placement") }}, defaultMode: 0440}
