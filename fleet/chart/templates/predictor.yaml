{{- define "barrage.hpa" }}{{ if eq .Values.predictor.autoscaler "keda" }}keda-hpa-{{ end }}{{ include "barrage.name" . }}-edge{{ end }}

{{- define "barrage.edgeMatchers" }}
{{- $edges := printf `namespace="%s",pod=~"%s-edge-.*"` .Release.Namespace (include "barrage.name" .) }}
{{- if .Values.monitoring.podMonitor.enabled }}{{ $edges = printf `%s,region="%s"` $edges .Values.region }}{{ end }}
{{- print "{" $edges "}" }}
{{- end }}

{{- /* Not empty if the user defines the load, so that its unit and its labels are not known. */}}
{{- define "barrage.predictor.customLoad" }}
{{- if ((.Values.predictor.config).demand).query }}true{{ end }}
{{- range .Values.predictor.env }}
{{- if has .name (list "BARRAGE_DEMAND_QUERY" "BARRAGE_DEMAND_PROMETHEUS" "BARRAGE_PLAN_PER_POD") }}true{{ end }}
{{- end }}
{{- end }}

{{- /* These are variables, because an older image refuses unknown keys. The user's keys replace them. */}}
{{- define "barrage.predictor.env" }}
{{- $p := .Values.predictor }}
{{- $own := $p.config | default dict }}
{{- if not (hasKey $own "state_config_map") }}
- {name: BARRAGE_STATE_CONFIG_MAP, value: {{ include "barrage.name" . }}-predictor-history}
{{- end }}
{{- if and (eq $p.mode "publish") (not $own.scale) }}
- {name: BARRAGE_SCALE_HPA, value: {{ include "barrage.hpa" . }}}
{{- end }}
{{- /* With the user's own query or without a load per pod, CPU time cannot be converted to the load. */}}
{{- $request := (.Values.edge.resources.requests).cpu | default .Values.edge.resources.limits.cpu }}
{{- if and $request (not (include "barrage.predictor.customLoad" .)) (ne (toString ($own.plan).per_pod) "0") }}
{{- if not (hasKey ($own.cpu | default dict) "per_pod") }}
{{- $cores := divf (toString $request | trimSuffix "m") (ternary 1000 1 (toString $request | hasSuffix "m")) }}
- {name: BARRAGE_CPU_PER_POD, value: {{ mulf $cores (include "barrage.cpuTarget" .) 0.01 | quote }}}
{{- end }}
{{- if and $p.prometheus (not ($own.cpu).query) }}
- {name: BARRAGE_CPU_QUERY, value: 'sum(rate(process_cpu_seconds_total{{ include "barrage.edgeMatchers" . }}[2m]))'}
{{- end }}
{{- end }}
{{- end }}

{{- define "barrage.predictor.config" }}
{{- $name := include "barrage.name" . }}
{{- $p := .Values.predictor }}
{{- $edges := include "barrage.edgeMatchers" . }}
mode: {{ $p.mode }}
state: /var/lib/barrage/state
demand:
  {{- if $p.prometheus }}
  prometheus: {{ quote $p.prometheus }}
  query: sum(barrage_edge_connections{{ $edges }})
  complete: min(up{{ $edges }} and on(pod) last_over_time(barrage_edge_connections{{ $edges }}[5m])) or vector(1)
  {{- else }}
  dns: {{ $name }}-edge-ops.{{ .Release.Namespace }}.svc:8090
  {{- end }}
plan:
  lead: 1m30s
  per_pod: {{ int .Values.edge.perPod }}
  max: {{ mul .Values.edge.perPod .Values.edge.maxReplicas }}
  {{- if and $p.prometheus (not (include "barrage.predictor.customLoad" .)) }}
  ready: count(barrage_edge_connections{{ $edges }})
  {{- end }}
lease: {name: {{ $name }}-predictor}
deletion_cost: {pods: "app.kubernetes.io/name=edge,barrage.im/release={{ $name }}", port: 8090}
events: /etc/barrage/predictor/events.yaml
{{- if .Values.federation.replicas }}
events_url: http://{{ $name }}-federation-ops.{{ .Release.Namespace }}.svc:8090/events
{{- end }}
{{- if eq $p.autoscaler "keda" }}
keda: {listen: ":8071"}
{{- else if eq $p.autoscaler "adapter" }}
adapter: {listen: ":10250"}
{{- end }}
{{- end }}

{{- define "barrage.predictor.pod" }}
automountServiceAccountToken: true
spread: [kubernetes.io/hostname]
container:
  args: [predictor, --config=/etc/barrage/predictor/predictor.yaml, "--ops-listen=:8090"]
  env:
    {{- include "barrage.predictor.env" . | nindent 4 }}
  ports:
    - {name: ops, containerPort: 8090}
    {{- if eq .Values.predictor.autoscaler "keda" }}
    - {name: grpc-keda, containerPort: 8071}
    {{- else if eq .Values.predictor.autoscaler "adapter" }}
    - {name: https-metrics, containerPort: 10250}
    {{- end }}
  readinessProbe: {httpGet: {path: /readyz, port: ops}, periodSeconds: 5}
  volumeMounts: [{name: state, mountPath: /var/lib/barrage}]
volumes: [{name: state, emptyDir: {sizeLimit: 64Mi}}]
{{- end }}

{{- if .Values.predictor.enabled }}
{{- $part := dict "root" $ "part" "predictor" }}
{{- $p := .Values.predictor }}
{{ include "barrage.serviceAccount" $part }}
---
{{ include "barrage.configMap" $part }}
  events.yaml: | # a change needs no restart
    {{- dict "events" $p.events | toYaml | nindent 4 }}
---
{{ include "barrage.budget" $part }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
{{ include "barrage.metadata" $part }}
rules:
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [create]}
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, update], resourceNames: [{{ include "barrage.name" . }}-predictor]}
  - {apiGroups: [""], resources: [pods], verbs: [list, patch]} # to set the deletion cost of edges
  - {apiGroups: [""], resources: [configmaps], verbs: [get, update], resourceNames: [{{ include "barrage.name" . }}-predictor-history]}
---
{{/* The predictor writes the data. Helm leaves alone the fields that a manifest does not have. */ -}}
apiVersion: v1
kind: ConfigMap
{{ include "barrage.metadata" (dict "root" $ "part" "predictor" "name" "predictor-history") }}
{{- if eq $p.mode "publish" }}
{{- $scale := dict "root" $ "part" "predictor" "name" "predictor-scale" }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
{{ include "barrage.metadata" $scale }}
rules:
  - {apiGroups: [autoscaling], resources: [horizontalpodautoscalers], verbs: [get], resourceNames: [{{ include "barrage.hpa" . }}]}
  - {apiGroups: [apps], resources: [deployments/scale], verbs: [get, update], resourceNames: [{{ include "barrage.name" . }}-edge]}
---
{{ include "barrage.roleBinding" $scale }}
{{- end }}
{{- if .Values.federation.replicas }}
---
{{/* Federation processes read the forecasts here. */ -}}
apiVersion: v1
kind: Service
{{ include "barrage.metadata" (dict "root" $ "part" "predictor" "name" "predictor-ops") }}
spec:
  clusterIP: None
  selector: {{ include "barrage.selector" $part }}
  ports: [{name: http-ops, port: 8090, targetPort: ops, protocol: TCP}]
{{- end }}
---
{{ include "barrage.roleBinding" $part }}
{{- if ne $p.autoscaler "none" }}
---
{{- $ports := ternary (dict "grpc-keda" 8071) (dict "https-metrics" 6443) (eq $p.autoscaler "keda") }}
{{ include "barrage.service" (dict "root" $ "part" "predictor" "service" (dict "type" "ClusterIP") "ports" $ports) }}
{{- end }}
---
apiVersion: apps/v1
kind: Deployment
{{ include "barrage.metadata" $part }}
spec:
  replicas: 2
  strategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 1, maxUnavailable: 0}}
  selector: {matchLabels: {{ include "barrage.selector" $part }}}
  template:
    {{- include "barrage.pod" $part | nindent 4 }}
{{- end }}
