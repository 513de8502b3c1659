{{/*
The ConfigMaps of earlier revisions. One that a pod uses is kept. One that no pod uses loses that
protection, and is left out of the next upgrade, in which Helm deletes it.
*/}}
{{- $name := include "barrage.name" . }}
{{- $current := list }}
{{- range $part, $runs := dict "core" true "edge" true "federation" .Values.federation.replicas "predictor" .Values.predictor.enabled }}
  {{- if $runs }}{{ $current = append $current (include "barrage.configName" (dict "root" $ "part" $part)) }}{{ end }}
{{- end }}
{{- $used := dict }}
{{- range (lookup "v1" "Pod" .Release.Namespace "").items }}
  {{- range (.spec).volumes }}{{ with (.configMap).name }}{{ $_ := set $used . true }}{{ end }}{{ end }}
{{- end }}

{{- range (lookup "v1" "ConfigMap" .Release.Namespace "").items }}
{{- $annotations := .metadata.annotations | default dict }}
{{- $ours := eq (get $annotations "meta.helm.sh/release-name") $.Release.Name }}
{{- $settings := regexMatch (printf "^%s-(core|edge|federation|predictor)(-[0-9a-f]{16})?$" $name) .metadata.name }}
{{- $inUse := hasKey $used .metadata.name }}
{{- if and $ours $settings (not (has .metadata.name $current)) (or $inUse (eq (get $annotations "helm.sh/resource-policy") "keep")) }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .metadata.name }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{ toJson .metadata.labels }}
  annotations: {helm.sh/resource-policy: {{ ternary "keep" "delete" $inUse }}}
data: {{ toJson .data }}
{{- end }}
{{- end }}
