# GKE: passthrough load balancers, which keep clients' addresses.
storage_class: premium-rwo
services:
  edge:
    annotations:
      cloud.google.com/l4-rbs: enabled
  edge-quic:
    annotations:
      cloud.google.com/l4-rbs: enabled
  core:
    annotations:
      cloud.google.com/l4-rbs: enabled
