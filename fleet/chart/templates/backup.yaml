{{/* Not empty if backups are taken. */}}
{{- define "barrage.backup.on" }}
{{- with .Values.backup }}{{ if or .bucket .storage .claim .urlSecret }}true{{ end }}{{ end }}
{{- end }}

{{/* The minutes between backups, as JSON: whole and, if they are saved in between, settings. */}}
{{- define "barrage.backup.minutes" }}
{{- $minutes := dict }}
{{- range $kind, $every := dict "whole" (.Values.backup.every | default "24h") "settings" (.Values.backup.settingsEvery | default "1h") }}
  {{- $_ := set $minutes $kind (mul (regexFind "^[0-9]+" $every) (ternary 60 1 (hasSuffix "h" $every))) }}
{{- end }}
{{- if or (not $minutes.settings) (ge $minutes.settings $minutes.whole) }}{{ $_ := unset $minutes "settings" }}{{ end }}
{{- toJson $minutes }}
{{- end }}

{{- define "barrage.backup.pod" }}
{{- $b := .Values.backup }}
{{- $name := include "barrage.name" . }}
automountServiceAccountToken: false
restartPolicy: Never
affinity:
  podAffinity: # most volumes attach to one machine at a time
    preferredDuringSchedulingIgnoredDuringExecution:
      - weight: 100
        podAffinityTerm:
          topologyKey: kubernetes.io/hostname
          labelSelector: {matchLabels: {{ include "barrage.selector" (dict "root" . "part" "backup") }}}
container:
  terminationMessagePolicy: FallbackToLogsOnError
  env:
    {{- range $variable := ternary (list) (list "AWS_ACCESS_KEY_ID" "AWS_SECRET_ACCESS_KEY") (empty $b.keysSecret) }}
    - {name: {{ $variable }}, valueFrom: {secretKeyRef: {name: {{ quote $b.keysSecret }}, key: {{ $variable }}}}}
    {{- end }}
    {{- with $b.endpoint }}
    - {name: AWS_ENDPOINT_URL_S3, value: {{ quote . }}}
    {{- end }}
    {{- with $b.region }}
    - {name: AWS_REGION, value: {{ quote . }}}
    {{- end }}
  volumeMounts:
    - {name: tls, mountPath: /etc/barrage/tls, readOnly: true}
    {{- if $b.urlSecret }}
    - {name: target, mountPath: /etc/barrage/target, readOnly: true}
    {{- end }}
    {{- if or $b.bucket $b.urlSecret }}
    - {name: tmp, mountPath: /tmp}
    {{- else }}
    - {name: backups, mountPath: /backups}
    {{- end }}
volumes:
  - {name: tls, secret: {secretName: {{ $name }}-backup-tls, defaultMode: 0440}}
  {{- if $b.urlSecret }}
  - {name: target, secret: {secretName: {{ quote $b.urlSecret }}, defaultMode: 0440}}
  {{- end }}
  {{- if or $b.bucket $b.urlSecret }}
  - {name: tmp, emptyDir: {}}
  {{- else }}
  - {name: backups, persistentVolumeClaim: {claimName: {{ $b.claim | default (print $name "-backups") | quote }}}}
  {{- end }}
{{- end }}

{{- if include "barrage.backup.on" . }}
{{- $b := .Values.backup }}
{{- $args := list "core" "backup" (include "barrage.nodes" . | fromYamlArray | join "," | print "--server=") "--tls=/etc/barrage/tls" }}
{{- $settings := list "--only=settings" }}
{{- if $b.urlSecret }}
  {{- /* Only the job can see whether the URL names a single object. */}}
  {{- $settings = append $settings "--shared-target" }}
  {{- $args = append $args "--out-from=/etc/barrage/target/url" }}
{{- else }}
  {{- $args = concat $args (list (print "--out=" ($b.bucket | default "/backups/")) (print "--keep=" ($b.keep | default 7 | int))) }}
{{- end }}
{{- with $b.encryptTo }}{{ $args = append $args (join "," . | print "--encrypt-to=") }}{{ end }}
{{ include "barrage.serviceAccount" (dict "root" $ "part" "backup" "annotations" $b.serviceAccountAnnotations) }}

{{- range $kind, $minutes := include "barrage.backup.minutes" . | fromJson }}
{{- $every := int $minutes }}
{{- $whole := eq $kind "whole" }}
{{- $minute := ternary 7 50 $whole }}
---
apiVersion: batch/v1
kind: CronJob
{{ include "barrage.metadata" (dict "root" $ "part" "backup" "name" (ternary "backup" "backup-settings" $whole)) }}
spec:
  {{- if lt $every 60 }}
  schedule: "{{ mod $minute $every }}-59/{{ $every }} * * * *"
  {{- else if lt $every 1440 }}
  schedule: "{{ $minute }} */{{ div $every 60 }} * * *"
  {{- else }}
  schedule: "{{ $minute }} 3 * * {{ ternary "*" "0" (eq $every 1440) }}"
  {{- end }}
  timeZone: UTC
  concurrencyPolicy: Forbid
  successfulJobsHistoryLimit: 1
  jobTemplate:
    spec:
      backoffLimit: 3
      activeDeadlineSeconds: {{ max $every 60 | mul 60 }} # a run that hangs must not block later ones
      template:
        {{- include "barrage.pod" (dict "root" $ "part" "backup" "args" (ternary $args (concat $args $settings) $whole)) | nindent 8 }}
{{- end }}

{{- if $b.storage }}
{{- $keep := dict "helm.sh/resource-policy" "keep" "argocd.argoproj.io/sync-options" "Prune=false,Delete=false" "kustomize.toolkit.fluxcd.io/prune" "disabled" }}
{{- $pod := include "barrage.pod" (dict "root" $ "part" "backup" "args" (list "version")) }}
---
apiVersion: v1
kind: PersistentVolumeClaim
{{ include "barrage.metadata" (dict "root" $ "part" "backup" "name" "backups" "annotations" $keep) }}
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: {{ $b.storage }}}}
  {{- with $b.storageClass | default .Values.core.storageClass }}
  storageClassName: {{ quote . }}
  {{- end }}
---
# Most claims are bound only when a pod uses them, and helm --wait and Argo CD wait until they are.
apiVersion: batch/v1
kind: Job
{{ include "barrage.metadata" (dict "root" $ "part" "backup" "name" (print "backup-volume-" (sha256sum $pod | trunc 10))) }}
spec:
  template:
    {{- $pod | nindent 4 }}
{{- end }}
{{- end }}
