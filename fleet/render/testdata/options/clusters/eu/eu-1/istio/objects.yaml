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
        - "8070"
  selector:
    matchLabels:
      app.kubernetes.io/name: federation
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
