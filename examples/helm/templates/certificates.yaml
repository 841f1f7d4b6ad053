{{- $options := .Values.tls.certManager }}
{{- if $options.enabled }}
{{- if not $options.issuerRef }}
{{- /* Without a ready member there is no quorum to lose, and the change may be a repair. */}}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace "placement" }}
{{- if dig "status" "readyReplicas" 0 $live }}
{{- range $live.spec.template.spec.volumes }}
{{- if eq (dig "secret" "secretName" "" .) "placement" }}
{{- fail "tls.certManager would replace the CA of a running cluster, which would lose its quorum. Leave it off: see Certificates in docs/containers.md" }}
{{- end }}
{{- end }}
{{- end }}
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: self-signed
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: ca
spec:
  secretName: ca-tls
  isCA: true
  commonName: Flotilla CA
  duration: 175200h
  # With the same key, what the CA has issued stays valid after its own renewal.
  privateKey: {algorithm: ECDSA, size: 256, encoding: PKCS8, rotationPolicy: Never}
  issuerRef: {kind: Issuer, name: self-signed}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: ca
spec:
  ca: {secretName: ca-tls}
{{- end }}
{{- /* For each certificate: its identity, and then the services under which it serves. */}}
{{- $all := dict "placement" (list "placement:" "placement" "console") }}
{{- $_ := set $all "root" (list "user:root") }}
{{- $_ = set $all "monitor" (list "user:monitor") }}
{{- if .Values.backup.enabled }}
{{- $_ = set $all "backup" (list "user:backup") }}
{{- end }}
{{- if .Values.routers.replicas }}
{{- $_ = set $all "router" (list "router:" "router") }}
{{- end }}
{{- range $options.users }}
{{- $_ = set $all (print "user-" .) (list (print "user:" .)) }}
{{- end }}
{{- range until (int (include "flotilla.nodes" .)) }}
{{- $pod := printf "node-%d" . }}
{{- $identity := print "node:" (get $options.nodeNames $pod | default $pod) }}
{{- $_ = set $all $pod (list $identity "flotilla" (print $pod ".node")) }}
{{- end }}
{{- range $name, $entry := $all }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}
spec:
  secretName: {{ $name }}-tls
  commonName: {{ $name }}
  uris: [{{ first $entry | quote }}]
  {{- with rest $entry }}
  dnsNames:
    - localhost
    {{- range . }}
    - {{ . }}
    - {{ . }}.{{ $.Release.Namespace }}
    - {{ . }}.{{ $.Release.Namespace }}.svc
    - {{ . }}.{{ $.Release.Namespace }}.svc.{{ $.Values.clusterDomain }}
    {{- end }}
  {{- end }}
  usages: [digital signature, client auth{{ if rest $entry }}, server auth{{ end }}]
  duration: {{ $options.duration }}
  renewBefore: {{ $options.renewBefore }}
  privateKey: {algorithm: ECDSA, size: 256, encoding: PKCS8, rotationPolicy: Always}
  issuerRef: {{ $options.issuerRef | default (dict "kind" "Issuer" "name" "ca") | toJson }}
{{- end }}
{{- end }}
