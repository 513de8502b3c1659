apiVersion: security.istio.io/v1
kind: PeerAuthentication
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: default
  namespace: barrage
spec:
  mtls:
    mode: STRICT
---
apiVersion: security.istio.io/v1
kind: AuthorizationPolicy
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: nothing
  namespace: barrage
spec: {}
---
apiVersion: security.istio.io/v1
kind: PeerAuthentication
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: core
  namespace: barrage
spec:
  mtls:
    mode: STRICT
  portLevelMtls:
    "7000":
      mode: DISABLE
  selector:
    matchLabels:
      app.kubernetes.io/name: core
---
apiVersion: security.istio.io/v1
kind: AuthorizationPolicy
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: core
  namespace: barrage
spec:
  action: ALLOW
  rules:
  - to:
    - operation:
        ports:
        - "7000"
  selector:
    matchLabels:
      app.kubernetes.io/name: core
---
apiVersion: networking.istio.io/v1
kind: DestinationRule
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: core
  namespace: barrage
spec:
  host: core
  trafficPolicy:
    loadBalancer:
      localityLbSetting:
        enabled: true
        failoverPriority:
        - topology.kubernetes.io/region
        - topology.kubernetes.io/zone
    outlierDetection:
      baseEjectionTime: 15s
      consecutiveLocalOriginFailures: 3
      interval: 5s
      maxEjectionPercent: 50
      splitExternalLocalOriginErrors: true
    tls:
      mode: DISABLE
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: mesh
  namespace: barrage
spec:
  egress:
  - ports:
    - port: 15012
      protocol: TCP
    to:
    - namespaceSelector:
        matchLabels:
          kubernetes.io/metadata.name: istio-system
  podSelector: {}
  policyTypes:
  - Egress
---
apiVersion: networking.istio.io/v1
kind: ServiceEntry
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: other-cores-7000
  namespace: barrage
spec:
  exportTo:
  - .
  hosts:
  - core-us-1-0.core.barrage.svc.us-1.example.com
  location: MESH_EXTERNAL
  ports:
  - name: tls-core
    number: 7000
    protocol: TLS
  resolution: DNS
---
apiVersion: networking.istio.io/v1
kind: ServiceEntry
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: other-core-addresses-7000
  namespace: barrage
spec:
  addresses:
  - 192.0.2.7
  exportTo:
  - .
  hosts:
  - core-addresses.barrage.invalid
  location: MESH_EXTERNAL
  ports:
  - name: tls-core
    number: 7000
    protocol: TLS
  resolution: NONE
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: core-mesh
  namespace: barrage
spec:
  egress:
  - ports:
    - port: 15008
      protocol: TCP
  ingress:
  - from:
    - podSelector:
        matchLabels:
          app.kubernetes.io/part-of: barrage
    - namespaceSelector:
        matchLabels:
          barrage.im/api: "true"
    - namespaceSelector:
        matchLabels:
          barrage.im/ingress: "true"
    - namespaceSelector:
        matchLabels:
          barrage.im/metrics: "true"
    - namespaceSelector:
        matchLabels:
          barrage.im/operators: "true"
    ports:
    - port: 15008
      protocol: TCP
  - from:
    - ipBlock:
        cidr: 169.254.7.127/32
    - ipBlock:
        cidr: fd16:9254:7127:1337:ffff:ffff:ffff:ffff/128
    ports:
    - port: 8090
      protocol: TCP
  podSelector:
    matchLabels:
      app.kubernetes.io/name: core
  policyTypes:
  - Egress
  - Ingress
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: edge-mesh
  namespace: barrage
spec:
  egress:
  - ports:
    - port: 15008
      protocol: TCP
  ingress:
  - from:
    - podSelector:
        matchLabels:
          app.kubernetes.io/part-of: barrage
    - namespaceSelector:
        matchLabels:
          barrage.im/api: "true"
    - namespaceSelector:
        matchLabels:
          barrage.im/ingress: "true"
    - namespaceSelector:
        matchLabels:
          barrage.im/metrics: "true"
    - namespaceSelector:
        matchLabels:
          barrage.im/operators: "true"
    ports:
    - port: 15008
      protocol: TCP
  - from:
    - ipBlock:
        cidr: 169.254.7.127/32
    - ipBlock:
        cidr: fd16:9254:7127:1337:ffff:ffff:ffff:ffff/128
    ports:
    - port: 8090
      protocol: TCP
  podSelector:
    matchLabels:
      app.kubernetes.io/name: edge
  policyTypes:
  - Egress
  - Ingress
---
apiVersion: security.istio.io/v1
kind: PeerAuthentication
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: edge
  namespace: barrage
spec:
  mtls:
    mode: STRICT
  portLevelMtls:
    "8090":
      mode: DISABLE
    "8443":
      mode: DISABLE
    "8444":
      mode: DISABLE
  selector:
    matchLabels:
      app.kubernetes.io/name: edge
---
apiVersion: security.istio.io/v1
kind: AuthorizationPolicy
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: edge
  namespace: barrage
spec:
  action: ALLOW
  rules:
  - to:
    - operation:
        ports:
        - "8443"
        - "8444"
        - "8090"
  selector:
    matchLabels:
      app.kubernetes.io/name: edge
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: federation-mesh
  namespace: barrage
spec:
  egress:
  - ports:
    - port: 15008
      protocol: TCP
  ingress:
  - from:
    - podSelector:
        matchLabels:
          app.kubernetes.io/part-of: barrage
    - namespaceSelector:
        matchLabels:
          barrage.im/api: "true"
    - namespaceSelector:
        matchLabels:
          barrage.im/ingress: "true"
    - namespaceSelector:
        matchLabels:
          barrage.im/metrics: "true"
    - namespaceSelector:
        matchLabels:
          barrage.im/operators: "true"
    ports:
    - port: 15008
      protocol: TCP
  - from:
    - ipBlock:
        cidr: 169.254.7.127/32
    - ipBlock:
        cidr: fd16:9254:7127:1337:ffff:ffff:ffff:ffff/128
    ports:
    - port: 8090
      protocol: TCP
  podSelector:
    matchLabels:
      app.kubernetes.io/name: federation
  policyTypes:
  - Egress
  - Ingress
---
apiVersion: security.istio.io/v1
kind: PeerAuthentication
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: federation
  namespace: barrage
spec:
  mtls:
    mode: STRICT
  portLevelMtls:
    "8090":
      mode: DISABLE
  selector:
    matchLabels:
      app.kubernetes.io/name: federation
---
apiVersion: security.istio.io/v1
kind: AuthorizationPolicy
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: federation
  namespace: barrage
spec:
  action: ALLOW
  rules:
  - to:
    - operation:
        ports:
        - "8090"
  - to:
    - operation:
        ports:
        - "8070"
  selector:
    matchLabels:
      app.kubernetes.io/name: federation
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: predictor-mesh
  namespace: barrage
spec:
  egress:
  - ports:
    - port: 15008
      protocol: TCP
  ingress:
  - from:
    - podSelector:
        matchLabels:
          app.kubernetes.io/part-of: barrage
    - namespaceSelector:
        matchLabels:
          barrage.im/api: "true"
    - namespaceSelector:
        matchLabels:
          barrage.im/ingress: "true"
    - namespaceSelector:
        matchLabels:
          barrage.im/metrics: "true"
    - namespaceSelector:
        matchLabels:
          barrage.im/operators: "true"
    ports:
    - port: 15008
      protocol: TCP
  - from:
    - ipBlock:
        cidr: 169.254.7.127/32
    - ipBlock:
        cidr: fd16:9254:7127:1337:ffff:ffff:ffff:ffff/128
    ports:
    - port: 8090
      protocol: TCP
  podSelector:
    matchLabels:
      app.kubernetes.io/name: predictor
  policyTypes:
  - Egress
  - Ingress
---
apiVersion: security.istio.io/v1
kind: PeerAuthentication
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: predictor
  namespace: barrage
spec:
  mtls:
    mode: STRICT
  portLevelMtls:
    "8090":
      mode: DISABLE
  selector:
    matchLabels:
      app.kubernetes.io/name: predictor
---
apiVersion: security.istio.io/v1
kind: AuthorizationPolicy
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: predictor
  namespace: barrage
spec:
  action: ALLOW
  rules:
  - to:
    - operation:
        ports:
        - "8090"
  - from:
    - source:
        principals:
        - '*/sa/keda-operator'
    to:
    - operation:
        ports:
        - "8071"
  selector:
    matchLabels:
      app.kubernetes.io/name: predictor
---
apiVersion: networking.istio.io/v1
kind: DestinationRule
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: edge
  namespace: barrage
spec:
  host: edge
  trafficPolicy:
    tls:
      mode: DISABLE
---
apiVersion: networking.istio.io/v1
kind: DestinationRule
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: edge-ops
  namespace: barrage
spec:
  host: edge-ops
  trafficPolicy:
    tls:
      mode: DISABLE
---
apiVersion: networking.istio.io/v1
kind: DestinationRule
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: federation-ops
  namespace: barrage
spec:
  host: federation-ops
  trafficPolicy:
    tls:
      mode: DISABLE
---
apiVersion: networking.istio.io/v1
kind: DestinationRule
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: predictor-ops
  namespace: barrage
spec:
  host: predictor-ops
  trafficPolicy:
    tls:
      mode: DISABLE
