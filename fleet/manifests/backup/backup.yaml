apiVersion: v1
kind: ServiceAccount
metadata: {name: backup}
automountServiceAccountToken: false
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: backup}
spec:
  podSelector: {matchLabels: {app.kubernetes.io/name: backup}}
  policyTypes: [Ingress, Egress]
  egress:
    - to:
        - podSelector: {matchLabels: {app.kubernetes.io/name: core}}
      ports: [{protocol: TCP, port: 7000}]
