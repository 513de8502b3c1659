{{/*
Admission policies that hold for every tool, and at the moment of each restart. The API server evaluates
them once for each core pod, as params.
*/}}
{{- define "barrage.celReady" -}}
!has({{ . }}.metadata.deletionTimestamp) && {{ . }}.?status.?conditions.orValue([]).exists(c, c.type == 'Ready' && c.status == 'True')
{{- end }}

{{- if and .Values.quorumGuard (not .Values.core.ignoreQuorum) }}
{{- $part := dict "root" $ "part" "core" }}
{{- $pod := print (include "barrage.name" .) "-core-" }}
{{- range ternary (list "replicas" "restarts") (list "replicas") (gt (int .Values.core.replicas) 1) }}
{{- $name := printf "%s.%s-core-%s" (include "barrage.name" $) $.Release.Namespace . }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: {{ $name }}, labels: {{ include "barrage.labels" $part }}}
spec:
  failurePolicy: Fail
  paramKind: {apiVersion: v1, kind: Pod}
  matchConstraints:
    namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: {{ quote $.Release.Namespace }}}}
    objectSelector: {matchLabels: {{ include "barrage.selector" $part }}}
  {{- if eq . "restarts" }}
    resourceRules: [{operations: [DELETE], apiGroups: [""], apiVersions: [v1], resources: [pods]}]
  matchConditions:
    - name: controller
      expression: request.userInfo.username in ['system:serviceaccount:kube-system:statefulset-controller', 'system:kube-controller-manager']
    - name: ready-voter
      expression: oldObject.metadata.name.startsWith('{{ $pod }}') && {{ include "barrage.celReady" "oldObject" }}
  validations:
    - expression: "!params.metadata.name.startsWith('{{ $pod }}') || {{ include "barrage.celReady" "params" }}"
      messageExpression: params.metadata.name + ' is not ready, so this restart could cost a shard its majority; repair or delete that pod'
  {{- else }}
    resourceRules: [{operations: [UPDATE], apiGroups: [apps], apiVersions: [v1], resources: [statefulsets]}]
  matchConditions:
    - name: fewer # a restore stops all nodes
      expression: object.spec.replicas > 0 && object.spec.replicas < oldObject.spec.replicas
  validations:
    - expression: "int(params.metadata.name.substring({{ len $pod }})) < object.spec.replicas || !({{ include "barrage.celReady" "params" }})"
      messageExpression: params.metadata.name + ' still votes; keep core.replicas, or first run barrage core remove'
  {{- end }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: {{ $name }}, labels: {{ include "barrage.labels" $part }}}
spec:
  policyName: {{ $name }}
  validationActions: [Deny]
  paramRef:
    namespace: {{ quote $.Release.Namespace }}
    selector: {matchLabels: {{ include "barrage.selector" $part }}}
    parameterNotFoundAction: Allow
{{- end }}
{{- end }}
