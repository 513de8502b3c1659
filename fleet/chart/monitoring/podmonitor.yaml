# Every process serves its metrics on the port ops. The parts of a fleet have the
# label barrage.im/region, which alerts and dashboards use as region.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: barrage
  labels: {app.kubernetes.io/part-of: barrage}
spec:
  selector: {matchLabels: {app.kubernetes.io/part-of: barrage}}
  podMetricsEndpoints:
    - port: ops
      path: /metrics
      interval: 15s
      relabelings:
        - {action: replace, sourceLabels: [__meta_kubernetes_pod_label_barrage_im_region], targetLabel: region}
        - {action: replace, sourceLabels: [__meta_kubernetes_pod_label_barrage_im_cluster], targetLabel: barrage_cluster}
