apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: barrage-secrets
  namespace: flux-system
spec:
  decryption:
    provider: sops
    secretRef:
      name: sops-age
  deletionPolicy: Orphan
  dependsOn:
  - name: barrage-base
  force: false
  interval: 10m0s
  path: ./secrets/eu-1
  prune: true
  retryInterval: 30s
  sourceRef:
    kind: GitRepository
    name: flux-system
  timeout: 5m0s
  wait: true
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: barrage-base
  namespace: flux-system
spec:
  force: false
  interval: 10m0s
  path: ./clusters/eu/eu-1/base
  prune: true
  retryInterval: 30s
  sourceRef:
    kind: GitRepository
    name: flux-system
  timeout: 5m0s
  wait: true
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: barrage-core
  namespace: flux-system
spec:
  dependsOn:
  - name: barrage-base
  - name: barrage-secrets
  force: false
  interval: 10m0s
  path: ./clusters/eu/eu-1/core
  prune: true
  retryInterval: 30s
  sourceRef:
    kind: GitRepository
    name: flux-system
  timeout: 5m0s
  wait: true
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: barrage-edge
  namespace: flux-system
spec:
  dependsOn:
  - name: barrage-core
  force: false
  healthCheckExprs:
  - apiVersion: v1
    current: spec.type != 'LoadBalancer' || has(status.loadBalancer.ingress)
    kind: Service
  interval: 10m0s
  path: ./clusters/eu/eu-1/edge
  prune: true
  retryInterval: 30s
  sourceRef:
    kind: GitRepository
    name: flux-system
  timeout: 5m0s
  wait: true
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: barrage-federation
  namespace: flux-system
spec:
  dependsOn:
  - name: barrage-core
  force: false
  interval: 10m0s
  path: ./clusters/eu/eu-1/federation
  prune: true
  retryInterval: 30s
  sourceRef:
    kind: GitRepository
    name: flux-system
  timeout: 5m0s
  wait: true
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: barrage-predictor
  namespace: flux-system
spec:
  dependsOn:
  - name: barrage-base
  force: false
  interval: 10m0s
  path: ./clusters/eu/eu-1/predictor
  prune: true
  retryInterval: 30s
  sourceRef:
    kind: GitRepository
    name: flux-system
  timeout: 5m0s
  wait: true
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: barrage-monitoring
  namespace: flux-system
spec:
  dependsOn:
  - name: barrage-base
  force: false
  interval: 10m0s
  path: ./clusters/eu/eu-1/monitoring
  prune: true
  retryInterval: 30s
  sourceRef:
    kind: GitRepository
    name: flux-system
  timeout: 5m0s
  wait: true
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: barrage-istio
  namespace: flux-system
spec:
  dependsOn:
  - name: barrage-base
  force: false
  interval: 10m0s
  path: ./clusters/eu/eu-1/istio
  prune: true
  retryInterval: 30s
  sourceRef:
    kind: GitRepository
    name: flux-system
  timeout: 5m0s
  wait: true
