# For clients: leads to the nodes that are ready.
apiVersion: v1
kind: Service
metadata:
  name: flotilla
spec:
  selector: {app: flotilla-node}
  ports:
    - {name: grpc, port: 7101}
---
# Gives each pod a name that outlasts its address.
apiVersion: v1
kind: Service
metadata:
  name: node
spec:
  clusterIP: None
  publishNotReadyAddresses: true # servers must reach each other while they start and stop
  selector: {app: flotilla-node}
  ports:
    - {name: grpc, port: 7101}
    - {name: https, port: 8001}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: node
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: flotilla-node}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: node
  labels: {app: flotilla-node}
spec:
  serviceName: node
  replicas: {{ include "flotilla.nodes" . }}
  {{- include "flotilla.updates" . | nindent 2 }}
  selector:
    matchLabels: {app: flotilla-node}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        {{- include "flotilla.claim" .Values.nodes.storage | nindent 8 }}
  template:
    metadata:
      {{- include "flotilla.podMetadata" (list "flotilla-node" .Values.nodes) | nindent 6 }}
    spec:
      automountServiceAccountToken: false
      {{- include "flotilla.pod" (list . .Values.nodes) | nindent 6 }}
      {{- include "flotilla.spread" (list . "flotilla-node") | nindent 6 }}
      terminationGracePeriodSeconds: 45 # preStop, --drain-ms and 7 seconds
      containers:
        - name: node
          {{- include "flotilla.container" (list . .Values.nodes) | nindent 10 }}
          # All pods mount the same secret. Links pick this pod's files, and follow a renewal.
          command:
            - sh
            - -euc
            - |
              mkdir -p -m 700 "$FLOTILLA_CERTS_DIR"
              ln -sf /etc/flotilla/certs/ca.crt /etc/flotilla/certs/ca.crl "$FLOTILLA_CERTS_DIR"
              ln -sf "/etc/flotilla/certs/$POD.crt" "$FLOTILLA_CERTS_DIR/tls.crt"
              ln -sf "/etc/flotilla/certs/$POD.key" "$FLOTILLA_CERTS_DIR/tls.key"
              [ -n "$ZONE" ] || echo "This pod has no zone: see Zones in docs/containers.md" >&2
              exec flotilla node ${ZONE:+"--labels=zone=$ZONE"} "$@"
            - node
          args:
            - --data-dir=/var/lib/flotilla/data # the volume itself may hold lost+found
            - --listen=0.0.0.0:7101
            - --advertise=$(POD).node.$(NAMESPACE).svc:7101
            - --advertise-client=$(POD).node.$(NAMESPACE).svc:7101
            - --drain-ms=30000
            {{- range .Values.nodes.args }}
            - {{ quote . }}
            {{- end }}
          env:
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            {{- include "flotilla.env" .Values.nodes | nindent 12 }}
            - name: ZONE
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            - {name: FLOTILLA_CERTS_DIR, value: /run/certs}
            - {name: FLOTILLA_HTTP_LISTEN, value: "0.0.0.0:8001"}
          ports:
            - {name: grpc, containerPort: 7101}
            - {name: https, containerPort: 8001}
          {{- include "flotilla.probes" .Values.nodes.readinessDelaySeconds | nindent 10 }}
          lifecycle:
            # The service stops sending new clients meanwhile. SIGTERM then drains the node.
            preStop:
              exec: {command: [sleep, "5"]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/flotilla}
            - {name: certs, mountPath: /etc/flotilla/certs, readOnly: true}
            - {name: run, mountPath: /run}
      volumes:
        - name: certs
          {{- if .Values.tls.certManager.enabled }}
          # Room for more nodes, so that adding one rarely restarts the others.
          projected:
            defaultMode: 0440
            sources:
              - secret: {name: placement-tls, items: [{key: ca.crt, path: ca.crt}]}
              {{- range until (int (mul 16 (div (add 15 (include "flotilla.nodes" .)) 16))) }}
              - secret:
                  name: node-{{ . }}-tls
                  optional: true
                  items:
                    - {key: tls.crt, path: node-{{ . }}.crt}
                    - {key: tls.key, path: node-{{ . }}.key}
              {{- end }}
          {{- else }}
          secret: {secretName: node, defaultMode: 0440}
          {{- end }}
        - name: run
          emptyDir: {}
