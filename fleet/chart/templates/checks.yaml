{{/* Refuses values that cannot work together. values.schema.json checks single values. */}}
{{- $v := .Values }}
{{- $e := $v.edge }}
{{- $p := $v.predictor }}
{{- $name := include "barrage.name" . }}

{{- if not $v.image.repository }}
  {{- fail "image.repository is empty; push the image to your registry, and pass --set image.repository=registry.example.com/barrage" }}
{{- else if and (eq .Chart.AppVersion "0.0.0") (not $v.image.tag) (not $v.image.digest) }}
  {{- fail "a chart from a clone has no version; set image.tag or image.digest" }}
{{- else if regexMatch "[:@][^/]*$" $v.image.repository }}
  {{- fail "image.repository ends in a tag or a digest; move that to image.tag or image.digest" }}
{{- else if not (regexMatch "^[a-z]([a-z0-9-]{0,33}[a-z0-9])?$" $name) }}
  {{- fail (printf "names would begin with %q; set fullnameOverride to at most 35 lower-case letters, digits and hyphens, with a letter first" $name) }}
{{- else if and $e.autoscaling (gt (int $e.minReplicas) (int $e.maxReplicas)) }}
  {{- fail "edge.minReplicas is above edge.maxReplicas; raise edge.maxReplicas" }}
{{- else if and $e.autoscaling $e.externalAutoscaler }}
  {{- fail "two autoscalers would scale the edges; set edge.autoscaling to false, or remove edge.externalAutoscaler" }}
{{- else if and $e.quic.enabled (not $e.tlsSecret) }}
  {{- fail "QUIC needs a certificate; set edge.tlsSecret" }}
{{- else if and (not $e.quic.enabled) (regexMatch `"(quic|https):` (toJson $e.endpoints)) }}
  {{- fail "edge.endpoints has a URL of QUIC or WebTransport; set edge.quic.enabled, or use wss: for WebSocket" }}
{{- else if and (ne $e.api.service.type "ClusterIP") (not $e.tlsSecret) }}
  {{- fail "the server API would leave the cluster without TLS; set edge.tlsSecret, or use edge.api.ingress instead of edge.api.service.type" }}
{{- else if and (ne $v.federation.service.type "ClusterIP") (not $v.federation.service.annotations) (not ($v.federation.config).cert) }}
  {{- fail "the console would leave the cluster without TLS; use federation.ingress, or give federation.service the annotations with which your balancer terminates TLS or stays private" }}
{{- else if and $e.tlsSecret $e.ingress (not ($e.ingress).annotations) (not $e.service.annotations) }}
  {{- fail "the ingress would send plain HTTP to the edges' TLS port; empty edge.tlsSecret, or add your controller's annotation for a TLS back end" }}
{{- else if and (regexMatch `^https://([^/]*\.svc([:/]|\.cluster\.local)|(10\.\d+|192\.168|172\.(1[6-9]|2\d|3[01]))\.\d+\.\d+)` ($e.auth.jwks | default "")) (not $e.auth.jwksAllow) (not (($e.config).auth).jwks_allow) }}
  {{- fail "edges fetch no keys from private addresses; put the network of edge.auth.jwks into edge.auth.jwksAllow" }}
{{- else if and $e.autoscaling (not ($e.resources.requests).cpu) (not $e.resources.limits.cpu) }}
  {{- fail "the autoscaler needs a CPU request; set edge.resources.requests.cpu" }}
{{- else if and (not $e.api.enabled) (or $e.api.ingress $e.api.route) }}
  {{- fail "edge.api has an ingress or a route, but is off; set edge.api.enabled" }}
{{- else if and (not $v.federation.replicas) (or $v.federation.ingress $v.federation.route) }}
  {{- fail "federation has an ingress or a route, but no pods; raise federation.replicas" }}
{{- else if and (not $p.enabled) (or (eq $p.mode "publish") (ne $p.autoscaler "none") $p.events $p.prometheus $p.config) }}
  {{- fail "the predictor has settings, but is off; set predictor.enabled, or remove its other values" }}
{{- else if and (eq $p.mode "publish") (eq $p.autoscaler "none") }}
  {{- fail "no autoscaler would read the forecast; set predictor.autoscaler to adapter or keda" }}
{{- else if and (ne $p.autoscaler "none") (not $e.autoscaling) }}
  {{- fail "predictor.autoscaler has no effect on a fixed number of edges; set edge.autoscaling" }}
{{- else if and (eq $p.autoscaler "adapter") (.Capabilities.APIVersions.Has "keda.sh/v1alpha1") }}
  {{- fail "this cluster has KEDA, which owns the external metrics API; set predictor.autoscaler to keda" }}
{{- end }}

{{- with $v.backup }}
  {{- $targets := list .bucket .storage .claim .urlSecret | compact | len }}
  {{- if or (gt $targets 1) (and (not $targets) (omit . "resources" | values | compact)) }}
    {{- fail "say where the backups go: set exactly one of backup.bucket, backup.storage, backup.claim and backup.urlSecret" }}
  {{- else if and (not .bucket) (or .endpoint .region .keysSecret) }}
    {{- fail "backup.endpoint, backup.region and backup.keysSecret are for a bucket; set backup.bucket, or remove them" }}
  {{- else if and .bucket (or (not (regexMatch `^s3://[\w.-]{3,63}(/[^/?,]+)*/?$` .bucket)) (regexMatch `\.backup$|/\.\.?(/|$)` .bucket)) }}
    {{- fail "backup.bucket is not a bucket and a prefix; write it as s3://BUCKET/PREFIX/" }}
  {{- else if and .urlSecret .keep }}
    {{- fail "nothing is deleted at a URL; remove backup.keep, and let the storage expire old backups" }}
  {{- else if and .storageClass (not .storage) }}
    {{- fail "backup.storageClass is for the volume of backup.storage; remove it" }}
  {{- else if and .settingsEvery (ne .settingsEvery "0s") (not (include "barrage.backup.minutes" $ | fromJson).settings) }}
    {{- fail "whole backups have the settings too; set backup.settingsEvery to less than backup.every, or to 0s" }}
  {{- end }}
{{- end }}

{{- range $key, $s := dict "edge" $e.service "edge.quic" $e.quic.service "edge.api" $e.api.service "federation" $v.federation.service }}
  {{- if or (and (or $s.nodePort $s.externalTrafficPolicy) (eq $s.type "ClusterIP")) (and (or $s.loadBalancerClass $s.loadBalancerIP $s.loadBalancerSourceRanges (hasKey $s "allocateLoadBalancerNodePorts")) (ne $s.type "LoadBalancer")) }}
    {{- fail (printf "%s.service has settings that the type %s does not take; set its type to LoadBalancer, or remove them" $key $s.type) }}
  {{- end }}
{{- end }}

{{- range $part := list "core" "edge" }}
  {{- $values := get $v $part }}
  {{- if regexMatch "^[0-9]+[MG]i$" (toString ($values.resources.requests).memory) }}
    {{- $request := include "barrage.memory" (dict "resources" (dict "limits" $values.resources.requests)) }}
    {{- if gt (int $request) (include "barrage.memory" $values | int) }}
      {{- fail (printf "the request for memory is above the limit; raise %s.resources.limits.memory" $part) }}
    {{- end }}
  {{- end }}
{{- end }}

{{- range $part, $keys := dict
  "core" "node data listen advertise join tls shards bootstrap"
  "edge" "name tls drain listen.http listen.https listen.tcp listen.tcps listen.quic listen.api"
  "federation" "name tls listen"
  "predictor" "mode demand.prometheus keda.listen adapter.listen lease.name" }}
  {{- range $key := print $keys " region ops.listen" | splitList " " }}
    {{- $at := (get $v $part).config }}
    {{- range splitList "." $key }}{{ if kindIs "map" $at }}{{ $at = index $at . }}{{ end }}{{ end }}
    {{- if not (kindIs "invalid" $at) }}
      {{- fail (printf "%s.config.%s must match the chart's pods and Services; remove it, and see helm show values for the chart's own settings" $part $key) }}
    {{- end }}
  {{- end }}
{{- end }}

{{- if contains "PRIVATE KEY" (list $e.auth $e.filterKeys $v.federation.auth | toJson) }}
  {{- fail "auth.keys or filterKeys has a private key, which would be stored in a ConfigMap; give the public key" }}
{{- end }}
