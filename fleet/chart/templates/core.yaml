{{- define "barrage.core.config" }}
data: /var/lib/barrage/core
listen: ":7000"
join: {{ include "barrage.nodes" . }}
bootstrap_node: {{ include "barrage.name" . }}-core-0
shards: {{ .Values.core.shards }}
survive: zone
storage: {cache: {{ div (include "barrage.memory" .Values.core) 4 | max 64 }}MiB, ballast: 256MiB}
{{- if include "barrage.backup.on" . }}
{{- $minutes := include "barrage.backup.minutes" . | fromJson }}
backup: {max_age: {{ mul 2 $minutes.whole }}m{{ with $minutes.settings }}, settings_max_age: {{ mul 2 . }}m{{ end }}}
{{- end }}
{{- end }}

{{- define "barrage.core.pod" }}
{{- $name := include "barrage.name" . }}
automountServiceAccountToken: false
terminationGracePeriodSeconds: 30
securityContext: {fsGroupChangePolicy: OnRootMismatch}
spread: [topology.kubernetes.io/zone]
affinity:
  podAntiAffinity:
    preferredDuringSchedulingIgnoredDuringExecution:
      - weight: 100
        podAffinityTerm:
          topologyKey: kubernetes.io/hostname
          labelSelector: {matchLabels: {{ include "barrage.selector" (dict "root" . "part" "core") }}}
container:
  args:
    - core
    - --node=$(POD_NAME)
    - --tls=/etc/barrage/tls/$(POD_NAME)
    - --ops-listen=:8090
    - --config=/etc/barrage/core/core.yaml
    - --advertise=$(POD_NAME).{{ $name }}-core.{{ .Release.Namespace }}.svc:7000
  env:
    - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
    - {{ include "barrage.goMemory" .Values.core }}
  ports: [{name: core, containerPort: 7000}, {name: ops, containerPort: 8090}]
  startupProbe: {httpGet: {path: /healthz, port: ops}, periodSeconds: 1, failureThreshold: 120}
  readinessProbe: {httpGet: {path: /readyz, port: ops}, periodSeconds: 2}
  volumeMounts:
    - {name: data, mountPath: /var/lib/barrage}
    - {name: tls, mountPath: /etc/barrage/tls, readOnly: true}
volumes:
  - name: tls
    projected:
      defaultMode: 0440
      sources: # of all possible nodes, so that more nodes restart nothing
        {{- range $i := until 7 }}
        - secret:
            name: {{ $name }}-core-{{ $i }}-tls
            {{- if $i }}
            optional: true
            {{- end }}
            items:
              {{- range list "ca.crt" "tls.crt" "tls.key" }}
              - {key: {{ . }}, path: {{ $name }}-core-{{ $i }}/{{ . }}}
              {{- end }}
        {{- end }}
{{- end }}

{{- $part := dict "root" $ "part" "core" }}
{{ include "barrage.serviceAccount" $part }}
---
{{ include "barrage.configMap" $part }}
---
{{ include "barrage.budget" $part }}
---
apiVersion: v1
kind: Service
{{ include "barrage.metadata" $part }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # nodes must find each other to become ready
  selector: {{ include "barrage.selector" $part }}
  ports: [{name: tls-core, port: 7000, targetPort: core}]
---
apiVersion: apps/v1
kind: StatefulSet
{{ include "barrage.metadata" (dict "root" $ "part" "core" "annotations" (dict "barrage.im/values" (include "barrage.valuesHash" .))) }}
spec:
  serviceName: {{ include "barrage.name" . }}-core
  replicas: {{ .Values.core.replicas }}
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector: {matchLabels: {{ include "barrage.selector" $part }}}
  template:
    {{- include "barrage.pod" (dict "root" $ "part" "core" "annotations" (dict "barrage.im/template" (include "barrage.core.templateHash" .))) | nindent 4 }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        # A cluster keeps its first number of shards. With this, Kubernetes refuses another one.
        annotations: {barrage.im/shards: {{ quote .Values.core.shards }}}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: {{ .Values.core.storage }}}}
        {{- with .Values.core.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
