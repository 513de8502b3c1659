apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
patches:
- patch: |
    - op: add
      path: /spec/template/spec/containers/0/args/-
      value: --no-cross-namespace-refs=true
    - op: add
      path: /spec/template/spec/containers/0/args/-
      value: --no-remote-bases=true
    - op: add
      path: /spec/template/spec/containers/0/args/-
      value: --requeue-dependency=1s
    - op: add
      path: /spec/template/spec/containers/0/args/-
      value: --feature-gates=CancelHealthCheckOnNewRevision=true,AdditiveCELDependencyCheck=true
  target:
    kind: Deployment
    name: kustomize-controller
- patch: |
    - op: add
      path: /spec/template/spec/containers/0/args/-
      value: --no-cross-namespace-refs=true
  target:
    kind: Deployment
    name: (notification|image-reflector|image-automation)-controller
resources:
- gotk-components.yaml
- gotk-sync.yaml
