# All connections are refused, in both directions, unless another policy here allows
# them.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: deny-all, namespace: barrage}
spec:
  podSelector: {}
  policyTypes: [Ingress, Egress]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: names, namespace: barrage}
spec:
  podSelector: {}
  policyTypes: [Egress]
  egress:
    - to: # a policy applies to the port behind the Service, which is not always 53
        - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: kube-system}}
          podSelector: {matchLabels: {k8s-app: kube-dns}}
    - to: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: openshift-dns}}}]
      ports: [{protocol: UDP, port: 5353}, {protocol: TCP, port: 5353}]
    - ports: # DNS caches on the nodes have their own addresses
        - {protocol: UDP, port: 53}
        - {protocol: TCP, port: 53}
---
# The collector of metrics runs in a namespace with this label.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: metrics, namespace: barrage}
spec:
  podSelector: {}
  policyTypes: [Ingress]
  ingress:
    - from:
        - namespaceSelector: {matchLabels: {barrage.im/metrics: "true"}}
      ports: [{protocol: TCP, port: 8090}]
