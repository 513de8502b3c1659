# AKS: with the KEDA add-on, predictive scaling needs autoscaler: keda.
storage_class: managed-csi-premium
services:
  edge:
    annotations:
      service.beta.kubernetes.io/azure-load-balancer-tcp-idle-timeout: "30" # minutes; longer than any heartbeat
