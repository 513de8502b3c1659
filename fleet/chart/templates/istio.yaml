{{/* docs/reference/kubernetes.md gives the reasons for these objects. They select only the release's pods. */}}

{{/* The ports of a part that do not use the mesh's TLS. */}}
{{- define "barrage.istio.direct" -}}
{{- $v := .root.Values }}
{{- if eq .part "edge" }}
  {{- ternary "8080,8081," "8443,8444," (empty $v.edge.tlsSecret) }}
  {{- if and $v.edge.api.enabled (ne $v.edge.api.service.type "ClusterIP") }}8070,{{ end }}
{{- else if and (eq .part "federation") (ne $v.federation.service.type "ClusterIP") }}8070,
{{- end }}8090
{{- if and (eq .part "predictor") (eq $v.predictor.autoscaler "adapter") }},10250{{ end }}
{{- end }}

{{/* The labels and annotations of a part's pods. Also takes server, which is false for Jobs. */}}
{{- define "barrage.istio.metadata" }}
{{- $mode := (.root.Values.istio).mode | default "" }}
{{- if or (not .server) (and (eq $mode "ambient") (eq .part "core")) }}
labels: {sidecar.istio.io/inject: "false", istio.io/dataplane-mode: none}
{{- else if eq $mode "ambient" }}
labels: {sidecar.istio.io/inject: "false", istio.io/dataplane-mode: ambient}
{{- else if $mode }}
labels: {sidecar.istio.io/inject: "true"}
annotations:
  traffic.sidecar.istio.io/excludeInboundPorts: {{ include "barrage.istio.direct" . | quote }}
  sidecar.istio.io/nativeSidecar: "true"
  sidecar.istio.io/rewriteAppHTTPProbers: "false"
  prometheus.istio.io/merge-metrics: "false"
{{- end }}
{{- end }}

{{- if (.Values.istio).mode }}
{{- $v := .Values }}
{{- $name := include "barrage.name" . }}
{{- $apiInMesh := eq $v.edge.api.service.type "ClusterIP" }}
{{- $consoleInMesh := eq $v.federation.service.type "ClusterIP" }}
{{- range $part, $runs := dict "core" true "edge" true "federation" $v.federation.replicas "predictor" $v.predictor.enabled }}
{{- if $runs }}
{{- $this := dict "root" $ "part" $part }}
{{- $open := ternary "7000" (include "barrage.istio.direct" $this) (eq $part "core") | splitList "," }}
---
apiVersion: security.istio.io/v1
kind: PeerAuthentication
{{ include "barrage.metadata" $this }}
spec:
  selector: {matchLabels: {{ include "barrage.selector" $this }}}
  mtls: {mode: STRICT}
  portLevelMtls:
    {{- range $open }}
    {{ quote . }}: {mode: {{ ternary "PERMISSIVE" "DISABLE" (and (eq $v.istio.mode "ambient") (ne $part "core")) }}}
    {{- end }}
---
apiVersion: security.istio.io/v1
kind: AuthorizationPolicy
{{ include "barrage.metadata" $this }}
spec:
  selector: {matchLabels: {{ include "barrage.selector" $this }}}
  action: ALLOW
  rules:
    - to: [{operation: {ports: {{ toJson $open }}}}]
    {{- if or (and (eq $part "federation") $consoleInMesh) (and (eq $part "edge") $v.edge.api.enabled $apiInMesh) }}
    - to: [{operation: {ports: ["8070"]}}]
    {{- else if and (eq $part "predictor") (eq $v.predictor.autoscaler "keda") }}
    - to: [{operation: {ports: ["8071"]}}]
      from: [{source: {principals: ["*/sa/keda-operator"]}}]
    {{- end }}
{{- if $v.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "barrage.metadata" (dict "root" $ "part" $part "name" (print $part "-mesh")) }}
spec:
  podSelector: {matchLabels: {{ include "barrage.selector" $this }}}
  policyTypes: [Ingress, Egress]
  ingress:
    - ports: [{protocol: TCP, port: 15008}] # the tunnel of an ambient mesh
      from:
        - podSelector: {matchLabels: {app.kubernetes.io/part-of: barrage, barrage.im/release: {{ quote $name }}}}
        {{- range list "api" "ingress" "metrics" "operators" }}
        - namespaceSelector: {matchLabels: {barrage.im/{{ . }}: "true"}}
        {{- end }}
        {{- range ((get $v $part).api | default (get $v $part)).from }}
        - {{ toJson . }}
        {{- end }}
    - ports: [{protocol: TCP, port: 8090}] # the kubelet's probes in an ambient mesh
      from: [{ipBlock: {cidr: 169.254.7.127/32}}, {ipBlock: {cidr: "fd16:9254:7127:1337:ffff:ffff:ffff:ffff/128"}}]
  egress:
    - ports: [{protocol: TCP, port: 15008}]
    - to: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: istio-system}}}]
      ports: [{protocol: TCP, port: 15012}]
{{- end }}
{{- end }}
{{- end }}

{{- $forecasts := and $v.predictor.enabled $v.federation.replicas }}
{{- range $service, $direct := dict "core" true "edge" true "edge-ops" true "edge-api" (and $v.edge.api.enabled (not $apiInMesh)) "federation" (and $v.federation.replicas (not $consoleInMesh)) "federation-ops" $forecasts "predictor-ops" $forecasts }}
{{- if $direct }}
---
apiVersion: networking.istio.io/v1
kind: DestinationRule
{{ include "barrage.metadata" (dict "root" $ "part" (splitList "-" $service | first) "name" $service) }}
spec:
  host: {{ $name }}-{{ $service }}
  trafficPolicy: {tls: {mode: DISABLE}}
{{- end }}
{{- end }}
{{- end }}
