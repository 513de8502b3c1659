{{/*
The template of a part's pods: what all parts share, the part's own "barrage.PART.pod", and the user's
values. The part's template is a pod's spec, with one "container" instead of "containers", and with
"spread", the topology keys over which its pods are spread. Optional: annotations, args, for the container, and
values, for a part that has none of its own.
*/}}
{{- define "barrage.pod" -}}
{{- $v := .root.Values }}
{{- $values := .values | default (get $v .part) }}
{{- $name := print (include "barrage.name" .root) "-" .part }}
{{- $own := include (print "barrage." .part ".pod") .root | fromYaml }}
{{- with $own.Error }}{{ fail . }}{{ end }}
{{- with .args }}{{ $_ := set $own.container "args" . }}{{ end }}
{{- $server := not (has .part (list "keys" "backup" "placements")) }}

{{- $annotations := .annotations | default dict }}
{{- if $server }}
  {{- if not $v.monitoring.podMonitor.enabled }}
    {{- $_ := merge $annotations (dict "prometheus.io/scrape" "true" "prometheus.io/port" "8090" "prometheus.io/path" "/metrics") }}
  {{- end }}
{{- else }}
  {{- /* A Job with a mesh's proxy would never end. */}}
  {{- $annotations = dict "linkerd.io/inject" "disabled" }}
{{- end }}
{{- if has .part (list "edge" "predictor") }}
  {{- $_ := set $annotations "cluster-autoscaler.kubernetes.io/safe-to-evict" "true" }}
{{- end }}

{{- $mesh := include "barrage.istio.metadata" (dict "root" .root "part" .part "server" $server) | fromYaml }}
{{- $_ := merge $annotations ($mesh.annotations | default dict) }}

{{- $spec := omit $own "container" "spread" "volumes" }}
{{- $spread := list }}
{{- range $own.spread }}
  {{- $one := dict "maxSkew" 1 "topologyKey" . "whenUnsatisfiable" "ScheduleAnyway" "labelSelector" (dict "matchLabels" (include "barrage.selector" $ | fromJson)) }}
  {{- if ne $.part "core" }}{{ $_ := set $one "matchLabelKeys" (list "pod-template-hash") }}{{ end }}
  {{- $spread = append $spread $one }}
  {{- $_ := set $spec "topologySpreadConstraints" $spread }}
{{- end }}
{{- range $from := list $v $values }}
  {{- range $key, $value := pick $from "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" "topologySpreadConstraints" }}
    {{- if $value }}{{ $_ := set $spec $key $value }}{{ else }}{{ $_ := unset $spec $key }}{{ end }}
  {{- end }}
{{- end }}
{{- range $key, $value := $values.affinity }}
  {{- $_ := set $spec "affinity" (set ($spec.affinity | default dict) $key $value) }}
{{- end }}
{{- $_ := set $spec "securityContext" (mergeOverwrite ($own.securityContext | default dict) ($v.podSecurityContext | default dict)) }}

{{- /* A variable of the user replaces the chart's, because server-side apply refuses duplicates. */}}
{{- $env := list }}
{{- $given := list }}
{{- range $values.env }}{{ $given = append $given .name }}{{ end }}
{{- range $own.container.env }}{{ if not (has .name $given) }}{{ $env = append $env . }}{{ end }}{{ end -}}

metadata:
  labels: {{ include "barrage.labels" (dict "root" .root "part" .part "labels" (merge (dict) ($values.podLabels | default dict) ($mesh.labels | default dict))) }}
  annotations: {{ mergeOverwrite $annotations ($values.podAnnotations | default dict) | toJson }}
spec:
  serviceAccountName: {{ $name }}
  enableServiceLinks: false
  {{- toYaml $spec | nindent 2 }}
  containers:
    - name: {{ .part }}
      {{- if $v.image.digest }}
      image: {{ print $v.image.repository "@" $v.image.digest | quote }}
      {{- else }}
      image: {{ print $v.image.repository ":" ($v.image.tag | default .root.Chart.AppVersion) | quote }}
      {{- end }}
      imagePullPolicy: {{ $v.image.pullPolicy }}
      {{- omit $own.container "env" "volumeMounts" | toYaml | nindent 6 }}
      {{- with concat $env ($values.env | default list) }}
      env: {{ toJson . }}
      {{- end }}
      {{- with $values.envFrom }}
      envFrom: {{ toJson . }}
      {{- end }}
      resources: {{ toJson $values.resources }}
      securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
  {{- if $server }}
      livenessProbe: {httpGet: {path: /healthz, port: ops}, periodSeconds: 10, failureThreshold: 6}
  {{- end }}
  {{- if $own.volumes }}
      volumeMounts:
        {{- if $server }}
        - {name: config, mountPath: /etc/barrage/{{ .part }}, readOnly: true}
        {{- end }}
        {{- toYaml $own.container.volumeMounts | nindent 8 }}
        {{- range $i, $secret := $values.secrets }}
        - {name: secret-{{ $i }}, mountPath: /etc/barrage/secrets/{{ $secret }}, readOnly: true}
        {{- end }}
  volumes:
    {{- if $server }}
    - {name: config, configMap: {name: {{ include "barrage.configName" . }}}}
    {{- end }}
    {{- toYaml $own.volumes | nindent 4 }}
    {{- range $i, $secret := $values.secrets }}
    - {name: secret-{{ $i }}, secret: {secretName: {{ quote $secret }}, defaultMode: 288}}
    {{- end }}
  {{- end }}
{{- end }}

{{/* 90 % of the limit in a part's values: the kernel's socket buffers count towards it too. */}}
{{- define "barrage.goMemory" -}}
{name: GOMEMLIMIT, value: {{ div (mul (include "barrage.memory" .) 9) 10 }}MiB}
{{- end }}
