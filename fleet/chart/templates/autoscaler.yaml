{{/* The share of its CPU request that an edge should use, in percent. */}}
{{- define "barrage.cpuTarget" }}70{{ end }}

{{- /* Edges are added at once and removed slowly, because the clients of a removed edge must reconnect. */}}
{{- define "barrage.behavior" -}}
{{- $publish := eq .Values.predictor.mode "publish" -}}
behavior:
  scaleUp:
    stabilizationWindowSeconds: 0
    selectPolicy: Max
    policies:
      - {type: Percent, value: 100, periodSeconds: {{ ternary 15 30 $publish }}}
      - {type: Pods, value: {{ ternary .Values.edge.maxReplicas 4 $publish }}, periodSeconds: {{ ternary 15 30 $publish }}}
  scaleDown:
    stabilizationWindowSeconds: 300
    selectPolicy: Min
    policies: [{type: Percent, value: 10, periodSeconds: 60}, {type: Pods, value: 5, periodSeconds: 60}]
{{- end }}

{{- $name := include "barrage.name" . }}
{{- $e := .Values.edge }}
{{- if eq .Values.predictor.autoscaler "keda" }}
{{- $scaler := dict "scalerAddress" (printf "%s-predictor.%s:8071" $name .Release.Namespace) "targetSize" (int $e.perPod | toString) "region" .Values.region }}
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
{{ include "barrage.metadata" (dict "root" $ "part" "edge") }}
spec:
  scaleTargetRef: {name: {{ $name }}-edge}
  minReplicaCount: {{ $e.minReplicas }}
  maxReplicaCount: {{ $e.maxReplicas }}
  triggers:
    - {type: cpu, metricType: Utilization, metadata: {value: {{ include "barrage.cpuTarget" . | quote }}}}
    {{- $demand := (include "barrage.config" (dict "root" $ "part" "predictor") | fromYaml).demand }}
    {{- if and $demand.prometheus (not (omit $demand "prometheus" "query" "complete" "timeout")) }}{{/* KEDA has no credentials */}}
    - type: prometheus
      metadata: {{ dict "serverAddress" $demand.prometheus "query" $demand.query "threshold" $scaler.targetSize "ignoreNullValues" "false" | toJson }}
    {{- else }}
    - {type: external, metadata: {{ merge (dict "metric" "load") $scaler | toJson }}}
    {{- end }}
    - {type: external, metadata: {{ toJson $scaler }}}
  advanced:
    horizontalPodAutoscalerConfig:
      {{- include "barrage.behavior" . | nindent 6 }}
{{- else if not (include "barrage.edge.scaledExternally" .) }}
{{- /* It also sets a fixed number: Kubernetes would reset the replicas to 1 when they leave the Deployment. */}}
{{- /* Without the annotation, KEDA would refuse the ScaledObject that replaces this object. */}}
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
{{ include "barrage.metadata" (dict "root" $ "part" "edge" "annotations" (dict "validations.keda.sh/hpa-ownership" "false")) }}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: {{ $name }}-edge}
  minReplicas: {{ $e.minReplicas }}
  maxReplicas: {{ ternary $e.minReplicas $e.maxReplicas (not $e.autoscaling) }}
  metrics:
    - {type: Resource, resource: {name: cpu, target: {type: Utilization, averageUtilization: {{ include "barrage.cpuTarget" . }}}}}
    {{- if eq .Values.predictor.autoscaler "adapter" }}
    {{- range list "barrage_load" "barrage_predicted_load" }}
    - type: External
      external:
        metric: {name: {{ . }}, selector: {matchLabels: {region: {{ quote $.Values.region }}}}}
        target: {type: AverageValue, averageValue: {{ regexReplaceAll "000$" (int $e.perPod | toString) "k" | quote }}}
    {{- end }}
    {{- end }}
  {{- include "barrage.behavior" . | nindent 2 }}
{{- end }}
