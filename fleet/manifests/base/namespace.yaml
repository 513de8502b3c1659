apiVersion: v1
kind: Namespace
metadata:
  name: barrage
  annotations:
    kustomize.toolkit.fluxcd.io/prune: disabled # deleting it deletes the volumes
  labels:
    pod-security.kubernetes.io/enforce: restricted
    pod-security.kubernetes.io/warn: restricted
    pod-security.kubernetes.io/audit: restricted
