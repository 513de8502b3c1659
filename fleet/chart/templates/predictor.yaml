{{- define "barrage.predictor.config" }}
{{- $name := include "barrage.name" . }}
{{- $p := .Values.predictor }}
mode: {{ $p.mode }}
state: /var/lib/barrage/state
demand:
  {{- if $p.prometheus }}
  {{- $edges := printf `namespace="%s",pod=~"%s-edge-.*"` .Release.Namespace $name }}
  {{- if .Values.monitoring.podMonitor.enabled }}{{ $edges = printf `%s,region="%s"` $edges .Values.region }}{{ end }}
  {{- $edges = print "{" $edges "}" }}
  prometheus: {{ quote $p.prometheus }}
  query: sum(barrage_edge_connections{{ $edges }})
  complete: min(up{{ $edges }} and on(pod) last_over_time(barrage_edge_connections{{ $edges }}[5m])) or vector(1)
  {{- else }}
  dns: {{ $name }}-edge-ops.{{ .Release.Namespace }}.svc:8090
  {{- end }}
plan: {lead: 1m30s, per_pod: {{ int .Values.edge.perPod }}, max: {{ mul .Values.edge.perPod .Values.edge.maxReplicas }}}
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
