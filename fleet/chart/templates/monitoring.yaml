{{/* The directory monitoring has copies of the files that fleets use: go generate ./fleet/manifests */}}
{{- $m := .Values.monitoring }}
{{- $name := include "barrage.name" . }}
{{- if $m.podMonitor.enabled }}
{{- $monitor := (.Files.Get "monitoring/podmonitor.yaml" | fromYaml).spec }}
{{- $_ := set $monitor.selector.matchLabels "barrage.im/release" $name }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
{{ include "barrage.metadata" (dict "root" $ "part" "monitoring" "labels" $m.podMonitor.labels) }}
spec:
  {{- toYaml $monitor | nindent 2 }}
{{- end }}

{{- if $m.rules.enabled }}
{{- $alerts := .Files.Get "monitoring/alerts.yaml" }}
{{- $alerts = replace `namespace="barrage"` (printf `namespace="%s", pod=~"%s-.*"` .Release.Namespace $name) $alerts }}
{{- $alerts = replace "(keda-hpa-)?edge" (printf "(keda-hpa-)?%s-edge" $name) $alerts }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
{{ include "barrage.metadata" (dict "root" $ "part" "monitoring" "labels" $m.rules.labels) }}
spec:
  groups:
    {{- (fromYaml $alerts).groups | toYaml | nindent 4 }}
    - name: barrage-expected # so that an alert also fires for a part that has never started
      rules:
        {{- range $part, $runs := dict "core" true "edge" true "federation" .Values.federation.replicas "predictor" .Values.predictor.enabled }}
        {{- if $runs }}
        - {record: "region_kind:barrage_expected", expr: vector(1), labels: {region: {{ quote $.Values.region }}, kind: {{ $part }}}}
        {{- end }}
        {{- end }}
{{- end }}

{{- if $m.dashboards.enabled }}
---
apiVersion: v1
kind: ConfigMap
{{ include "barrage.metadata" (dict "root" $ "part" "monitoring" "name" "dashboards" "labels" $m.dashboards.labels) }}
data:
  {{- (.Files.Glob "monitoring/dashboards/*.json").AsConfig | nindent 2 }}
{{- end }}
