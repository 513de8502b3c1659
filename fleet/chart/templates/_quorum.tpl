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

{{/* Why Helm would wait in vain for the running release; empty if it is healthy. Takes root and nodes, their number. */}}
{{- define "barrage.unsettled" }}
{{- $name := include "barrage.name" .root }}
{{- $reasons := list }}
{{- range until .nodes }}
  {{- $node := printf "%s-core-%d" $name . }}
  {{- if not (include "barrage.ready" (lookup "v1" "Pod" $.root.Release.Namespace $node)) }}
    {{- $reasons = append $reasons (print $node " is not ready") }}
  {{- end }}
{{- end }}
{{- range list "edge" "federation" "predictor" }}
  {{- $status := lookup "apps/v1" "Deployment" $.root.Release.Namespace (print $name "-" .) | dig "status" dict }}
  {{- if lt (int $status.updatedReplicas) (int $status.replicas) }}
    {{- $reasons = append $reasons (print $name "-" . " still has old pods") }}
  {{- end }}
{{- end }}
{{- join ", " $reasons }}
{{- end }}

{{/*
Refuses an upgrade that could cost a majority, or whose rollback could. Takes root and set, the running
StatefulSet. While volumes are enlarged, set is empty, but its pods run.
*/}}
{{- define "barrage.checkQuorum" }}
{{- $has := dig "spec" "replicas" 0 .set | int }}
{{- $wants := int .root.Values.core.replicas }}
{{- $override := "To upgrade anyway, pass --set core.ignoreQuorum=true" }}
{{- if and $has (gt $wants $has) }}
  {{- if ne (dig "metadata" "annotations" "barrage.im/values" "" .set) (include "barrage.valuesHash" .root) }}
    {{- fail (printf "if another change fails, its rollback would stop new core nodes that already vote; first upgrade with core.replicas %d, and then change only that value. %s" $has $override) }}
  {{- else if gt $wants (add $has 2) }}
    {{- fail (printf "a rollback would stop most of the voters; first raise core.replicas to %d. %s" (add $has 2) $override) }}
  {{- end }}
  {{- with include "barrage.unsettled" (dict "root" .root "nodes" $has) }}
    {{- fail (printf "%s, so this upgrade could time out, and its rollback would stop new core nodes that already vote; wait, or repair that first. %s" . $override) }}
  {{- end }}
{{- end }}

{{- /* Kubernetes begins with the highest number, and waits for each pod. So only lower numbers are overlooked. */}}
{{- $target := include "barrage.core.templateHash" .root }}
{{- if ne $target (dig "spec" "template" "metadata" "annotations" "barrage.im/template" "" .set) }}
  {{- $down := "" }}
  {{- range until (min ($has | default $wants) $wants | int) }}
    {{- $node := printf "%s-core-%d" (include "barrage.name" $.root) . }}
    {{- $pod := lookup "v1" "Pod" $.root.Release.Namespace $node }}
    {{- if not (include "barrage.ready" $pod) }}
      {{- $down = $node }}
    {{- else if and $down (ne $target (dig "metadata" "annotations" "barrage.im/template" "" $pod)) }}
      {{- fail (printf "%s is not ready, so restarting %s could cost a shard its majority; repair it first. %s" $down $node $override) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}
