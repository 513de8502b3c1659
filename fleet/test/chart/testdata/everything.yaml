# The options that are off by default. The lab also submits the result to a real API server.
image: {repository: registry.example.com/barrage, tag: 1.0.0}
imagePullSecrets: [{name: registry}]
commonLabels: {team: live}
nodeSelector: {pool: chat}
tolerations: [{key: chat, operator: Exists}]
podSecurityContext: {runAsUser: null}
core:
  replicas: 5
  storageClass: fast
  nodeSelector: {pool: disks}
  affinity: {podAntiAffinity: {}}
  env: [{name: GOMEMLIMIT, value: 1GiB}]
  config: {storage: {snapshot_entries: 2000000}}
edge:
  tlsSecret: chat-tls
  service:
    type: LoadBalancer
    annotations: {example.com/scheme: public}
    loadBalancerClass: example.com/nlb
    loadBalancerSourceRanges: [203.0.113.0/24]
    nodePort: 30443
  quic: {enabled: true}
  ingress: {host: chat.example.com, className: traefik, tlsSecret: chat-tls, labels: {dns: public}}
  api:
    route: {host: api.example.com, parentRefs: [{name: internal}]}
    from: [{podSelector: {matchLabels: {app: shop}}}]
  auth: {jwks: "https://login.example.com:9443/keys", issuer: login, audience: [chat]}
  secrets: [admission]
  envFrom: [{secretRef: {name: variables}}]
  podLabels: {tier: front}
  podAnnotations: {example.com/logs: json}
  egress: [{ports: [{protocol: TCP, port: 3128}]}]
  config:
    filter: {hook: {address: "hook:9000", tls: /etc/barrage/tls}}
    limits: {max_connections: 0}
    admission: {address: "https://shop.shop.svc/admit", secret: /etc/barrage/secrets/admission/secret}
federation:
  config: {oidc: {issuer: "https://id.example.com:8444/staff", client_id: console, roles: {admin: [platform]}}}
  ingress: {host: console.example.com}
  route: {host: console.example.com, parentRefs: [{name: internal}]}
predictor: {enabled: true, mode: publish, autoscaler: keda, prometheus: "http://prometheus.monitoring:9090"}
monitoring:
  podMonitor: {enabled: true, labels: {release: prometheus}}
  rules: {enabled: true, labels: {release: prometheus}}
  dashboards: {enabled: true}
extraObjects:
  - {apiVersion: v1, kind: ConfigMap, metadata: {name: plain}, data: {text: "{{ .untouched }}"}}
  - '{apiVersion: v1, kind: ConfigMap, metadata: {name: templated}, data: {text: {{ .Release.Name }}}}'
