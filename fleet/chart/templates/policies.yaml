{{/*
Each part has one policy, which refuses all that it does not list. No policy selects other pods of the
namespace.
*/}}

{{/*
Rules that let a process reach addresses (URLs or host:port) from a namespace. A policy cannot name
hosts, so only ports are limited. It sees the port behind a Service, which is not known here. So if the
host can be a Service, all TCP ports of its namespace are allowed too.
*/}}
{{- define "barrage.reach" }}
{{- range compact .addresses | uniq }}
{{- $url := ternary . (print "tcp://" .) (contains "://" .) | urlParse }}
{{- if regexMatch `^[a-z0-9-]+(\.[a-z0-9-]+(\.svc(\..*)?)?)?$` $url.hostname }}
- to: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: {{ splitList "." $url.hostname | rest | first | default $.namespace | quote }}}}}]
  ports: [{protocol: TCP}]
{{- end }}
- ports: [{protocol: TCP, port: {{ regexFind ":[0-9]+$" $url.host | trimPrefix ":" | default (ternary 80 443 (eq $url.scheme "http")) }}}]
{{- end }}
{{- end }}

{{- if .Values.networkPolicy.enabled }}
{{- $v := .Values }}
{{- $e := $v.edge }}
{{- $parts := dict "core" true "edge" true "federation" $v.federation.replicas "predictor" $v.predictor.enabled "keys" $v.keys.create "backup" (include "barrage.backup.on" .) "placements" $v.core.placements }}
{{- $pods := dict }}
{{- range keys $parts }}
  {{- $_ := set $pods . (printf "{podSelector: {matchLabels: %s}}" (include "barrage.selector" (dict "root" $ "part" .))) }}
{{- end }}
{{- $labelled := `{namespaceSelector: {matchLabels: {barrage.im/%s: "true"}}}` }}

{{- range $part, $runs := $parts }}
{{- if $runs }}
{{- $this := dict "root" $ "part" $part }}
{{- $values := get $v $part | default dict }}
{{- $server := not (has $part (list "keys" "backup" "placements")) }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "barrage.metadata" $this }}
spec:
  podSelector: {matchLabels: {{ include "barrage.selector" $this }}}
  policyTypes: [Ingress, Egress]
  {{- if $server }}
  ingress:
    - ports: [{protocol: TCP, port: 8090}]
      from:
        - {{ printf $labelled "metrics" }}
        {{- if and $parts.predictor (has $part (list "edge" "federation")) }}
        - {{ $pods.predictor }}
        {{- else if and $parts.federation (eq $part "predictor") }}
        - {{ $pods.federation }}
        {{- end }}
  {{- end }}

    {{- if eq $part "core" }}
    - ports: [{protocol: TCP, port: 7000}]
      from: [{{ $pods.core }}, {{ $pods.edge }}, {{ $pods.federation }}, {{ $pods.backup }}, {{ if $parts.placements }}{{ $pods.placements }}, {{ end }}{{ printf $labelled "operators" }}]
    {{- else if eq $part "edge" }}
    - ports:
        {{- range ternary (list 8080 8081) (list 8443 8444) (empty $e.tlsSecret) }}
        - {protocol: TCP, port: {{ . }}}
        {{- end }}
        {{- if $e.quic.enabled }}
        - {protocol: UDP, port: 8445}
        {{- end }}
    {{- else if and (eq $part "predictor") (ne $values.autoscaler "none") }}
    - ports: [{protocol: TCP, port: {{ ternary 8071 10250 (eq $values.autoscaler "keda") }}}]
    {{- end }}

    {{- if or (eq $part "federation") (and (eq $part "edge") $e.api.enabled) }}
    {{- $api := $values.api | default $values }}
    - ports: [{protocol: TCP, port: 8070}]
      {{- if or (eq $api.service.type "ClusterIP") $api.from }}
      from:
        {{- if eq $part "edge" }}
        - {{ printf $labelled "api" }}
        {{- end }}
        {{- if or (eq $part "federation") $api.ingress $api.route }}
        - {{ printf $labelled "ingress" }}
        {{- end }}
        {{- range $api.from }}
        - {{ toJson . }}
        {{- end }}
      {{- end }}
    {{- end }}
  egress:
    - to:
        - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: kube-system}}
          podSelector: {matchLabels: {k8s-app: kube-dns}}
    - to: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: openshift-dns}}}]
      ports: [{protocol: UDP, port: 5353}, {protocol: TCP, port: 5353}]
    - ports: [{protocol: UDP, port: 53}, {protocol: TCP, port: 53}]
    {{- if has $part (list "predictor" "keys") }}
    - ports: [{{ range $v.networkPolicy.apiServerPorts }}{protocol: TCP, port: {{ . }}}, {{ end }}]
    {{- else }}
    - {to: [{{ $pods.core }}], ports: [{protocol: TCP, port: 7000}]}
    {{- end }}
    {{- if and $parts.predictor (eq $part "federation") }}
    - {to: [{{ $pods.predictor }}], ports: [{protocol: TCP, port: 8090}]}
    {{- end }}
    {{- if eq $part "predictor" }}
    - {to: [{{ $pods.edge }}, {{ $pods.federation }}], ports: [{protocol: TCP, port: 8090}]}
    {{- else if and (eq $part "federation") (ne $values.webhooks "none") }}
    - ports: [{protocol: TCP}] # the process itself limits where webhooks lead
    {{- else if $values.urlSecret }}
    - ports: [{protocol: TCP}] # the URL is not known here
    {{- else if $values.bucket }}
    {{- include "barrage.reach" (dict "addresses" (list ($values.endpoint | default "https://s3.amazonaws.com")) "namespace" $.Release.Namespace) | trim | nindent 4 }}
    {{- if not $values.keysSecret }}
    - ports: [{protocol: TCP, port: 443}] # STS
    - to: [{ipBlock: {cidr: 169.254.170.23/32}}, {ipBlock: {cidr: "fd00:ec2::23/128"}}] # the agent of EKS Pod Identity
      ports: [{protocol: TCP, port: 80}]
    {{- end }}
    {{- end }}

    {{- if $server }}
    {{- $c := include "barrage.config" $this | fromYaml }}
    {{- $urls := list ($c.auth).jwks_url ($c.admission).address (($c.filter).hook).address ($c.demand).prometheus ($c.oidc).issuer ($c.outbound).proxy }}
    {{- range ($c.auth).issuers }}{{ $urls = append $urls .jwks_url }}{{ end }}
    {{- range $values.env }}{{ if regexMatch "^OTEL_.*_ENDPOINT$" .name }}{{ $urls = append $urls .value }}{{ end }}{{ end }}
    {{- with include "barrage.reach" (dict "addresses" $urls "namespace" $.Release.Namespace) }}{{ trim . | nindent 4 }}{{ end }}
    {{- end }}
    {{- range $values.egress }}
    - {{ toJson . }}
    {{- end }}
{{- end }}
{{- end }}
{{- end }}
