apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata:
  name: flux-system
  namespace: flux-system
spec:
  interval: 1m0s
  ref:
    branch: main
  timeout: 60s
  url: https://git.example.com/live/fleet.git
  verify:
    mode: HEAD
    secretRef:
      name: fleet-signers
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: flux-system
  namespace: flux-system
spec:
  force: false
  interval: 10m0s
  path: ./clusters/eu/eu-1
  prune: true
  retryInterval: 30s
  sourceRef:
    kind: GitRepository
    name: flux-system
  timeout: 5m0s
  wait: false
---
apiVersion: notification.toolkit.fluxcd.io/v1
kind: Receiver
metadata:
  name: fleet
  namespace: flux-system
spec:
  resources:
  - apiVersion: source.toolkit.fluxcd.io/v1
    kind: GitRepository
    name: flux-system
  - apiVersion: image.toolkit.fluxcd.io/v1
    kind: ImageRepository
    name: barrage
  secretRef:
    name: hook
  type: generic
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: fleet-webhook
  namespace: flux-system
spec:
  ingress:
  - ports:
    - port: 9292
      protocol: TCP
  podSelector:
    matchLabels:
      app: notification-controller
  policyTypes:
  - Ingress
---
apiVersion: notification.toolkit.fluxcd.io/v1beta3
kind: Provider
metadata:
  name: fleet
  namespace: flux-system
spec:
  address: https://alerts.example.com/flux
  secretRef:
    name: alerts
  type: generic-hmac
---
apiVersion: notification.toolkit.fluxcd.io/v1beta3
kind: Alert
metadata:
  name: fleet
  namespace: flux-system
spec:
  eventMetadata:
    cluster: eu-1
    fleet: live
    region: eu
  eventSeverity: info
  eventSources:
  - kind: Kustomization
    matchLabels:
      kustomize.toolkit.fluxcd.io/name: flux-system
    name: '*'
  - kind: GitRepository
    matchLabels:
      kustomize.toolkit.fluxcd.io/name: flux-system
    name: '*'
  providerRef:
    name: fleet
---
apiVersion: image.toolkit.fluxcd.io/v1
kind: ImageRepository
metadata:
  name: barrage
  namespace: flux-system
spec:
  image: registry.example.com/barrage
  interval: 1m0s
  secretRef:
    name: registry
---
apiVersion: image.toolkit.fluxcd.io/v1
kind: ImagePolicy
metadata:
  name: barrage
  namespace: flux-system
spec:
  digestReflectionPolicy: Always
  imageRepositoryRef:
    name: barrage
  interval: 1m0s
  policy:
    semver:
      range: 1.x
---
apiVersion: image.toolkit.fluxcd.io/v1
kind: ImageUpdateAutomation
metadata:
  name: barrage
  namespace: flux-system
spec:
  git:
    checkout:
      ref:
        branch: main
    commit:
      author:
        email: fleet@live.invalid
        name: barrage fleet
      messageTemplate: |-
        fleet: a new image

        {{ range .Changed.Changes }}{{ .OldValue }} -> {{ .NewValue }}
        {{ end }}
    push:
      branch: main
  interval: 1m0s
  sourceRef:
    kind: GitRepository
    name: flux-system
  update:
    path: ./fleet
    strategy: Setters
