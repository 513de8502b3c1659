{{/*
Most helpers take (dict "root" $ "part" "edge"). A part is also the key of its values.
*/}}

{{- define "barrage.name" -}}
{{ .Values.fullnameOverride | default (ternary .Release.Name (print .Release.Name "-barrage") (contains "barrage" .Release.Name)) }}
{{- end }}

{{/* Selects the pods of a part. Kubernetes refuses to change a selector, so this must stay as it is. */}}
{{- define "barrage.selector" -}}
{{ dict "app.kubernetes.io/name" .part "barrage.im/release" (include "barrage.name" .root) | toJson }}
{{- end }}

{{- define "barrage.labels" -}}
{{- $own := dict "app.kubernetes.io/part-of" "barrage" "app.kubernetes.io/instance" .root.Release.Name "barrage.im/region" .root.Values.region -}}
{{ merge (include "barrage.selector" . | fromJson) $own (.labels | default dict) (.root.Values.commonLabels | default dict) | toJson }}
{{- end }}

{{/* The metadata of an object of a part. Optional: name (without the prefix), labels, annotations. */}}
{{- define "barrage.metadata" -}}
metadata:
  name: {{ include "barrage.name" .root }}-{{ .name | default .part }}
  namespace: {{ quote .root.Release.Namespace }}
  labels: {{ include "barrage.labels" . }}
  {{- with .annotations }}
  annotations: {{ toJson . }}
  {{- end }}
{{- end }}

{{- define "barrage.serviceAccount" -}}
apiVersion: v1
kind: ServiceAccount
{{ include "barrage.metadata" . }}
automountServiceAccountToken: false
{{- end }}

{{/* Gives a part's Role to its ServiceAccount. */}}
{{- define "barrage.roleBinding" -}}
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
{{ include "barrage.metadata" . }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ include "barrage.name" .root }}-{{ .name | default .part }}}
subjects: [{kind: ServiceAccount, name: {{ include "barrage.name" .root }}-{{ .part }}, namespace: {{ quote .root.Release.Namespace }}}]
{{- end }}

{{- define "barrage.budget" -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "barrage.metadata" . }}
spec:
  selector: {matchLabels: {{ include "barrage.selector" . }}}
  {{- if eq .part "edge" }}
  maxUnavailable: 10%
  unhealthyPodEvictionPolicy: AlwaysAllow
  {{- else }}
  maxUnavailable: 1
  {{- end }}
{{- end }}

{{/* A Service that users may expose. Also takes name, service (its values) and ports (numbers by name). */}}
{{- define "barrage.service" -}}
apiVersion: v1
kind: Service
{{ include "barrage.metadata" (dict "root" .root "part" .part "name" .name "labels" .service.labels "annotations" .service.annotations) }}
spec:
  {{- omit .service "labels" "annotations" "nodePort" "appProtocol" | toYaml | nindent 2 }}
  {{- if and (ne .service.type "ClusterIP") (not .service.externalTrafficPolicy) }}
  externalTrafficPolicy: Local
  {{- end }}
  selector: {{ include "barrage.selector" . }}
  ports:
    {{- range $i, $name := keys .ports | sortAlpha }}
    - name: {{ $name }}
      port: {{ get $.ports $name }}
      targetPort: {{ $name }}
      protocol: {{ ternary "UDP" "TCP" (eq $name "quic") }}
      {{- if and $.service.appProtocol (eq $i 0) }}
      appProtocol: {{ quote $.service.appProtocol }}
      {{- end }}
      {{- if and $.service.nodePort (eq $i 0) }}
      nodePort: {{ $.service.nodePort }}
      {{- end }}
    {{- end }}
{{- end }}

{{/* The memory limit in a part's values, in MiB. */}}
{{- define "barrage.memory" -}}
{{ mul (regexFind "^[0-9]+" .resources.limits.memory) (ternary 1024 1 (hasSuffix "Gi" .resources.limits.memory)) }}
{{- end }}
