{{/* The predictor's objects outside the release's namespace. */}}
{{- if .Values.predictor.enabled }}
{{- $name := include "barrage.name" . }}
{{- $prefix := print $name "." .Release.Namespace }}
{{- $labels := include "barrage.labels" (dict "root" $ "part" "predictor") }}
{{- $predictor := dict "kind" "ServiceAccount" "name" (print $name "-predictor") "namespace" .Release.Namespace | toJson }}
# The right to patch pods would also let the predictor change their images.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: {{ $prefix }}-predictor, labels: {{ $labels }}}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules: [{operations: [UPDATE], apiGroups: [""], apiVersions: [v1], resources: [pods]}]
  matchConditions:
    - name: predictor
      expression: request.userInfo.username == 'system:serviceaccount:{{ .Release.Namespace }}:{{ $name }}-predictor'
  validations:
    - expression: object.spec == oldObject.spec && object.metadata.labels == oldObject.metadata.labels
      message: the predictor may change a pod's annotations, nothing else
    - expression: oldObject.spec.serviceAccountName == '{{ $name }}-edge'
      message: the predictor may change only the edges of its release
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: {{ $prefix }}-predictor, labels: {{ $labels }}}
spec: {policyName: {{ $prefix }}-predictor, validationActions: [Deny]}

{{- if eq .Values.predictor.autoscaler "adapter" }}
---
apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata: {name: v1beta1.external.metrics.k8s.io, labels: {{ $labels }}}
spec:
  group: external.metrics.k8s.io
  version: v1beta1
  groupPriorityMinimum: 100
  versionPriority: 100
  insecureSkipTLSVerify: true # the predictor creates its certificate at every start; it verifies the API server instead
  service: {name: {{ $name }}-predictor, namespace: {{ quote .Release.Namespace }}, port: 6443}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: {{ $prefix }}-predictor-delegator, labels: {{ $labels }}}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "system:auth-delegator"}
subjects: [{{ $predictor }}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: {{ $prefix }}-predictor-authentication, namespace: kube-system, labels: {{ $labels }}}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: extension-apiserver-authentication-reader}
subjects: [{{ $predictor }}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: {{ $prefix }}-external-metrics, labels: {{ $labels }}}
rules: [{apiGroups: [external.metrics.k8s.io], resources: ["*"], verbs: [get, list]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: {{ $prefix }}-external-metrics, labels: {{ $labels }}}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $prefix }}-external-metrics}
subjects: [{kind: ServiceAccount, name: horizontal-pod-autoscaler, namespace: kube-system}]
{{- end }}
{{- end }}
