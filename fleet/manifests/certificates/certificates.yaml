apiVersion: v1
kind: ServiceAccount
metadata: {name: certificates}
automountServiceAccountToken: false # the pod template asks for one
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: certificates}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: certificates}
subjects: [{kind: ServiceAccount, name: certificates}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: certificates}
spec:
  podSelector: {matchLabels: {app.kubernetes.io/name: certificates}}
  policyTypes: [Egress]
  egress:
    - ports: [{protocol: TCP, port: 443}, {protocol: TCP, port: 6443}, {protocol: TCP, port: 8443}] # the API server
