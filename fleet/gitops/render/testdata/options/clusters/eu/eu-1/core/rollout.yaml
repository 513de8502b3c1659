apiVersion: v1
data:
  hold: ""
kind: ConfigMap
metadata:
  name: core-rollout
  namespace: barrage
