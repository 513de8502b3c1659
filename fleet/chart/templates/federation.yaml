{{- define "barrage.federation.config" }}
{{- $f := .Values.federation }}
core: {{ include "barrage.nodes" . }}
tls: /etc/barrage/tls
listen: ":8070"
behind_proxy: true
{{ include "barrage.auth" (dict "part" "federation" "auth" $f.auth "generated" "admin.pub.pem") }}
{{- if ne $f.webhooks "none" }}
webhooks: {secret: /etc/barrage/webhooks/webhooks.secret, private: {{ eq $f.webhooks "private" }}}
{{- end }}
{{- end }}

{{- define "barrage.federation.pod" }}
{{- $name := include "barrage.name" . }}
{{- $f := .Values.federation }}
{{- $generated := not (or $f.auth.keys $f.auth.jwks) }}
automountServiceAccountToken: false
terminationGracePeriodSeconds: {{ add .Values.edge.beforeDrainSeconds 30 }}
spread: [kubernetes.io/hostname]
container:
  args: [federation, --config=/etc/barrage/federation/federation.yaml, --name=$(POD_NAME), "--ops-listen=:8090"]
  env:
    - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
    {{- if and .Values.predictor.enabled (not ($f.config).predictors) }}
    - {name: BARRAGE_PREDICTORS, value: "{{ $name }}-predictor-ops.{{ .Release.Namespace }}.svc:8090"}
    {{- end }}
  ports: [{name: http-admin, containerPort: 8070}, {name: ops, containerPort: 8090}]
  readinessProbe: {httpGet: {path: /readyz, port: ops}, periodSeconds: 5}
  lifecycle: {preStop: {sleep: {seconds: {{ .Values.edge.beforeDrainSeconds }}}}}
  volumeMounts:
    - {name: tls, mountPath: /etc/barrage/tls, readOnly: true}
    {{- if $generated }}
    - {name: generated-key, mountPath: /etc/barrage/generated-key, readOnly: true}
    {{- end }}
    {{- if ne $f.webhooks "none" }}
    - {name: webhooks, mountPath: /etc/barrage/webhooks, readOnly: true}
    {{- end }}
volumes:
  - {name: tls, secret: {secretName: {{ $name }}-federation-tls, defaultMode: 0440}}
  {{- if $generated }}
  - {name: generated-key, secret: {secretName: {{ $name }}-admin, items: [{key: admin.pub.pem, path: admin.pub.pem}]}}
  {{- end }}
  {{- if ne $f.webhooks "none" }}
  - {name: webhooks, secret: {secretName: {{ $name }}-webhooks, defaultMode: 0440}}
  {{- end }}
{{- end }}

{{- if .Values.federation.replicas }}
{{- $part := dict "root" $ "part" "federation" }}
{{ include "barrage.serviceAccount" $part }}
---
{{ include "barrage.configMap" $part }}
---
{{ include "barrage.budget" $part }}
---
{{ include "barrage.service" (dict "root" $ "part" "federation" "service" .Values.federation.service "ports" (dict "http-admin" 80)) }}
{{- if .Values.predictor.enabled }}
---
{{/* The predictor reads announced events here. */ -}}
apiVersion: v1
kind: Service
{{ include "barrage.metadata" (dict "root" $ "part" "federation" "name" "federation-ops") }}
spec:
  selector: {{ include "barrage.selector" $part }}
  ports: [{name: http-ops, port: 8090, targetPort: ops, protocol: TCP}]
{{- end }}
---
apiVersion: apps/v1
kind: Deployment
{{ include "barrage.metadata" $part }}
spec:
  replicas: {{ .Values.federation.replicas }}
  strategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 1, maxUnavailable: 0}}
  selector: {matchLabels: {{ include "barrage.selector" $part }}}
  template:
    {{- include "barrage.pod" $part | nindent 4 }}
{{- end }}
