{{/*
Refuses changes that would harm what runs, fail half-way, or have no effect. It renders nothing. Without
a cluster, as in helm template and Argo CD, lookup finds nothing, so nothing is refused.
*/}}

{{/* A quantity of Kubernetes, such as 20Gi, as a number. */}}
{{- define "barrage.bytes" }}
{{- $units := dict "" 1 "m" 1e-3 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "Ki" 0x1p10 "Mi" 0x1p20 "Gi" 0x1p30 "Ti" 0x1p40 "Pi" 0x1p50 }}
{{- mulf (regexFind "^[0-9.]+" .) (regexFind "[A-Za-z]*$" . | get $units) | int64 }}
{{- end }}

{{- $core := .Values.core }}
{{- $name := include "barrage.name" . }}
{{- $namespace := .Release.Namespace }}
{{- $kubectl := print "kubectl -n " $namespace }}

{{- $set := lookup "apps/v1" "StatefulSet" $namespace (print $name "-core") }}
{{- range (lookup "apps/v1" "StatefulSet" $namespace "").items }}
  {{- $labels := .metadata.labels | default dict }}
  {{- $prefix := get $labels "barrage.im/release" }}
  {{- if and (not $set) $prefix (eq (get $labels "app.kubernetes.io/instance") $.Release.Name) }}
    {{- fail (printf "names that begin with %s would replace the service with an empty one; set fullnameOverride to %s, or install a second release" $name $prefix) }}
  {{- end }}
{{- end }}
{{- if dig "metadata" "annotations" "barrage.im/restore-replicas" "" $set }}
  {{- fail "a restore has stopped the core nodes, and an upgrade would start them too early; first finish it with barrage fleet restore" }}
{{- end }}

{{- /* A removed node is not ready, but neither is one that is down. Deleting its claim tells them apart. */}}
{{- $claims := list }}
{{- $members := list }}
{{- range $i := until (dig "spec" "replicas" 7 $set | int | default 7) }}
  {{- $node := printf "%s-core-%d" $name $i }}
  {{- $claim := lookup "v1" "PersistentVolumeClaim" $namespace (print "data-" $node) }}
  {{- $exists := and $claim (not $claim.metadata.deletionTimestamp) }}
  {{- if lt $i (int $core.replicas) }}
    {{- if $exists }}{{ $claims = append $claims $claim }}{{ end }}
  {{- else if and $exists (ne (dig "status" "phase" "" $claim) "Pending") }}
    {{- $members = prepend $members $node }}
  {{- else if include "barrage.ready" (lookup "v1" "Pod" $namespace $node) }}
    {{- $members = prepend $members $node }}
  {{- end }}
{{- end }}
{{- if $members }}
  {{- $steps := "" }}
  {{- /* After a restore or a lost disk, the id of a node is its name and a number. */}}
  {{- range $members }}
    {{- $steps = printf "%s\n  barrage core remove $(barrage core status | grep -o '^%s[.0-9]*') && %s wait pod/%s --for condition=Ready=false --timeout 2m && %s delete pvc data-%s --wait=false" $steps . $kubectl . $kubectl . }}
  {{- end }}
  {{- $first := ternary "install with the earlier number, then " "" (empty $set) }}
  {{- fail (printf "core.replicas %v leaves out nodes that may still vote, so the others could lose their majority; %sremove them, and upgrade again:%s" $core.replicas $first $steps) }}
{{- end }}

{{- /* The template of the claims cannot be changed, and a new one does not change existing claims. */}}
{{- $wanted := include "barrage.bytes" $core.storage | int64 }}
{{- $move := "take a backup, install a new release, and restore the backup there" }}
{{- range dig "spec" "volumeClaimTemplates" $claims $set }}
  {{- $shards := dig "metadata" "annotations" "barrage.im/shards" (toString $core.shards) . }}
  {{- $class := .spec.storageClassName | default "" }}
  {{- $size := .spec.resources.requests.storage }}
  {{- $has := include "barrage.bytes" $size | int64 }}
  {{- if ne $shards (toString $core.shards) }}
    {{- fail (printf "a cluster keeps its first number of shards; set core.shards to %s, and add shards with core.placements" $shards) }}
  {{- else if and (or $set $core.storageClass) (ne $class ($core.storageClass | default "")) }}
    {{- fail (printf "volumes keep their class; set core.storageClass to %q, or %s. If the volumes were never bound, uninstall, and delete their claims" $class $move) }}
  {{- else if lt $wanted $has }}
    {{- fail (printf "volumes cannot shrink; set core.storage to %s, or %s" $size $move) }}
  {{- else if gt $wanted $has }}
    {{- $steps := "" }}
    {{- range $claims }}
      {{- $steps = printf "%s\n  %s patch pvc %s -p '{\"spec\":{\"resources\":{\"requests\":{\"storage\":\"%s\"}}}}'" $steps $kubectl .metadata.name $core.storage }}
    {{- end }}
    {{- if $set }}{{ $steps = printf "%s\n  %s delete statefulset %s-core --cascade=orphan" $steps $kubectl $name }}{{ end }}
    {{- fail (printf "core.storage does not enlarge the existing volumes of %s; run this, which stops no pod, and try again:%s" $size $steps) }}
  {{- end }}
{{- end }}

{{- if not $core.ignoreQuorum }}{{ include "barrage.checkQuorum" (dict "root" $ "set" $set) }}{{ end }}

{{- $backup := .Values.backup | default dict }}
{{- with and $backup.storage (lookup "v1" "PersistentVolumeClaim" $namespace (print $name "-backups")) }}
  {{- $class := .spec.storageClassName | default "" }}
  {{- $size := .spec.resources.requests.storage }}
  {{- if lt (include "barrage.bytes" $backup.storage | int64) (include "barrage.bytes" $size | int64) }}
    {{- fail (printf "volumes cannot shrink; set backup.storage to %s, or name another volume in backup.claim" $size) }}
  {{- else if ne $class (or $backup.storageClass $core.storageClass $class) }}
    {{- fail (printf "volumes keep their class; set backup.storageClass to %q, or name another volume in backup.claim" $class) }}
  {{- end }}
{{- end }}

{{- if and .Values.predictor.enabled (eq .Values.predictor.autoscaler "adapter") }}
  {{- with lookup "apiregistration.k8s.io/v1" "APIService" "" "v1beta1.external.metrics.k8s.io" | dig "spec" "service" dict }}
    {{- if or (ne .namespace $namespace) (ne .name (print $name "-predictor")) }}
      {{- fail (printf "a cluster has one external metrics API, and here it belongs to %s/%s; set predictor.autoscaler to keda or none" .namespace .name) }}
    {{- end }}
  {{- end }}
{{- end }}
