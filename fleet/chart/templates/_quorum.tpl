{{/* Not empty if a pod is ready, and is not stopping. */}}
{{- define "barrage.ready" }}
{{- range dig "status" "conditions" list . }}
  {{- if and (eq .type "Ready") (eq .status "True") (not ($.metadata).deletionTimestamp) }}true{{ end }}
{{- end }}
{{- end }}

{{/* Tells which core pods an upgrade replaces. */}}
{{- define "barrage.core.templateHash" }}
{{- include "barrage.pod" (dict "root" . "part" "core") | fromYaml | toJson | sha256sum | trunc 16 }}
{{- end }}

{{/* A hash of all that must stay the same while core nodes are added. */}}
{{- define "barrage.valuesHash" }}
{{- list .Chart.Version (omit .Values "core" "global") (omit .Values.core "replicas" "placements" "ignoreQuorum") | toJson | sha256sum | trunc 16 }}
{{- end }}

{{/* Refuses an upgrade that could cost a majority, or whose rollback could. Takes root and set, the running StatefulSet. */}}
{{- define "barrage.checkQuorum" }}
{{- $has := int .set.spec.replicas }}
{{- $wants := int .root.Values.core.replicas }}
{{- $override := "To upgrade anyway, pass --set core.ignoreQuorum=true" }}
{{- if and $has (gt $wants $has) }}
  {{- if ne (dig "metadata" "annotations" "barrage.im/values" "" .set) (include "barrage.valuesHash" .root) }}
    {{- fail (printf "if another change fails, its rollback would stop new core nodes that already vote; first upgrade with core.replicas %d, and then change only that value. %s" $has $override) }}
  {{- else if gt $wants (add $has 2) }}
    {{- fail (printf "a rollback would stop most of the voters; first raise core.replicas to %d. %s" (add $has 2) $override) }}
  {{- end }}
{{- end }}

{{- /* Kubernetes begins with the highest number, and waits for each pod. So only lower numbers are overlooked. */}}
{{- $target := include "barrage.core.templateHash" .root }}
{{- if ne $target (dig "spec" "template" "metadata" "annotations" "barrage.im/template" "" .set) }}
  {{- $down := "" }}
  {{- range until (min $has $wants | int) }}
    {{- $node := printf "%s-%d" $.set.metadata.name . }}
    {{- $pod := lookup "v1" "Pod" $.root.Release.Namespace $node }}
    {{- if not (include "barrage.ready" $pod) }}
      {{- $down = $node }}
    {{- else if and $down (ne $target (dig "metadata" "annotations" "barrage.im/template" "" $pod)) }}
      {{- fail (printf "%s is not ready, so restarting %s could cost a shard its majority; repair it first. %s" $down $node $override) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}
