{{/*
One Job for each placement tells core about it, and core then moves the replicas. A Job cannot be
changed, so its name has a hash of its content. It is repeated until core runs and accepts it.
*/}}
{{- define "barrage.placements.pod" }}
automountServiceAccountToken: false
restartPolicy: OnFailure
container:
  terminationMessagePolicy: FallbackToLogsOnError
  volumeMounts:
    - {name: tls, mountPath: /etc/barrage/tls, readOnly: true}
volumes:
  - {name: tls, secret: {secretName: {{ include "barrage.name" . }}-operator-tls, defaultMode: 0440}}
{{- end }}

{{- with .Values.core.placements }}
{{- $part := dict "root" $ "part" "placements" }}
{{- $values := pick $.Values.keys "resources" "nodeSelector" "tolerations" "priorityClassName" "podLabels" "podAnnotations" }}
{{ include "barrage.serviceAccount" $part }}
{{- range $name, $p := . }}
{{- $voters := $p.voters | default 3 | int }}
{{- if gt $voters (int $.Values.core.replicas) }}
  {{- fail (printf "core.placements.%s needs %d core nodes for its voters; raise core.replicas, or remove the placement" $name $voters) }}
{{- end }}
{{- $args := list "placement" "set" $name "--create" "--no-wait" "--survive=zone" (print "--voters=" $voters) (print "--shards=" ($p.shards | default 0 | int)) }}
{{- $args = concat $args (list (include "barrage.nodes" $ | fromYamlArray | first | print "--server=") "--tls=/etc/barrage/tls" "--timeout=30s") }}
{{- $pod := include "barrage.pod" (dict "root" $ "part" "placements" "args" $args "values" $values) }}
---
apiVersion: batch/v1
kind: Job
{{ include "barrage.metadata" (dict "root" $ "part" "placements" "name" (print "placement-" (sha256sum $pod | trunc 10))) }}
spec:
  backoffLimit: 100 # after an upgrade, the cluster's level takes a while to rise
  template:
    {{- $pod | nindent 4 }}
{{- end }}
{{- end }}
