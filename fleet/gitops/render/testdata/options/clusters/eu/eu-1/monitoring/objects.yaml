apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  labels:
    app.kubernetes.io/part-of: barrage
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: barrage
  namespace: barrage
spec:
  podMetricsEndpoints:
  - interval: 15s
    path: /metrics
    port: ops
    relabelings:
    - action: replace
      sourceLabels:
      - __meta_kubernetes_pod_label_barrage_im_region
      targetLabel: region
    - action: replace
      sourceLabels:
      - __meta_kubernetes_pod_label_barrage_im_cluster
      targetLabel: barrage_cluster
  selector:
    matchLabels:
      app.kubernetes.io/part-of: barrage
---
apiVersion: v1
data:
  core.json: |
    {
      "uid": "barrage-core",
      "title": "Barrage: core",
      "tags": ["barrage"],
      "schemaVersion": 39,
      "refresh": "30s",
      "time": {"from": "now-3h", "to": "now"},
      "graphTooltip": 1,
      "templating": {"list": [
        {"name": "datasource", "type": "datasource", "query": "prometheus"},
        {"name": "region", "type": "query", "datasource": {"type": "prometheus", "uid": "${datasource}"}, "query": "label_values(barrage_replica_leader, region)", "refresh": 2, "multi": true, "includeAll": true, "allValue": ".*", "current": {"text": "All", "value": "$__all"}}
      ]},
      "panels": [
        {"id": 1, "type": "timeseries", "title": "Shards led", "gridPos": {"x": 0, "y": 0, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "short", "min": 0}}, "targets": [
          {"refId": "A", "expr": "sum by (pod) (barrage_replica_leader{region=~\"$region\"})", "legendFormat": "{{pod}}"}
        ]},
        {"id": 2, "type": "timeseries", "title": "Shards without a known leader", "gridPos": {"x": 8, "y": 0, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "short", "min": 0}}, "targets": [
          {"refId": "A", "expr": "count by (region) (max by (region, shard) (barrage_replica_leader_known{region=~\"$region\"}) == 0) or 0 * max by (region) (barrage_replica_leader_known{region=~\"$region\"})", "legendFormat": "{{region}}"}
        ]},
        {"id": 3, "type": "timeseries", "title": "Replicas that leaders cannot reach", "gridPos": {"x": 16, "y": 0, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "short", "min": 0}}, "targets": [
          {"refId": "A", "expr": "max by (region) (barrage_replica_unreachable_peers{region=~\"$region\"})", "legendFormat": "{{region}}"}
        ]},
        {"id": 4, "type": "timeseries", "title": "Commit, 99 %", "gridPos": {"x": 0, "y": 8, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "s", "min": 0}}, "targets": [
          {"refId": "A", "expr": "histogram_quantile(0.99, sum by (le, shard) (rate(barrage_replica_commit_seconds_bucket{region=~\"$region\"}[$__rate_interval])))", "legendFormat": "shard {{shard}}"}
        ]},
        {"id": 5, "type": "timeseries", "title": "Writing the log, 99 %", "gridPos": {"x": 8, "y": 8, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "s", "min": 0}}, "targets": [
          {"refId": "A", "expr": "histogram_quantile(0.99, sum by (le, pod) (rate(barrage_replica_log_write_seconds_bucket{region=~\"$region\"}[$__rate_interval])))", "legendFormat": "{{pod}}"}
        ]},
        {"id": 6, "type": "timeseries", "title": "Disk free", "gridPos": {"x": 16, "y": 8, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "percentunit", "min": 0}}, "targets": [
          {"refId": "A", "expr": "barrage_replica_disk_free_bytes{region=~\"$region\"} / barrage_replica_disk_total_bytes", "legendFormat": "{{pod}}"}
        ]},
        {"id": 7, "type": "timeseries", "title": "Commands in a log entry", "gridPos": {"x": 0, "y": 16, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "short", "min": 0}}, "targets": [
          {"refId": "A", "expr": "sum by (pod) (rate(barrage_replica_sections_total{region=~\"$region\"}[$__rate_interval])) / sum by (pod) (rate(barrage_replica_entries_total{region=~\"$region\"}[$__rate_interval]))", "legendFormat": "{{pod}}"}
        ]},
        {"id": 8, "type": "timeseries", "title": "Waiting to be proposed", "gridPos": {"x": 8, "y": 16, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "bytes", "min": 0}}, "targets": [
          {"refId": "A", "expr": "max by (shard) (barrage_replica_pending_bytes{region=~\"$region\"})", "legendFormat": "shard {{shard}}"}
        ]},
        {"id": 9, "type": "timeseries", "title": "Not proposed, by reason", "gridPos": {"x": 16, "y": 16, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "ops", "min": 0}}, "targets": [
          {"refId": "A", "expr": "sum by (reason) (rate(barrage_replica_refused_total{region=~\"$region\"}[$__rate_interval]))", "legendFormat": "{{reason}}"}
        ]},
        {"id": 10, "type": "timeseries", "title": "Share of messages to edges that were read from disk", "gridPos": {"x": 0, "y": 24, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "percentunit", "min": 0}}, "targets": [
          {"refId": "A", "expr": "sum by (pod) (rate(barrage_core_fed_from_store_total{region=~\"$region\"}[$__rate_interval])) / sum by (pod) (rate(barrage_core_fed_messages_total{region=~\"$region\"}[$__rate_interval]))", "legendFormat": "{{pod}}"}
        ]},
        {"id": 11, "type": "timeseries", "title": "Snapshots between nodes", "gridPos": {"x": 8, "y": 24, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "Bps", "min": 0}}, "targets": [
          {"refId": "A", "expr": "sum by (direction) (rate(barrage_replica_snapshot_bytes_total{region=~\"$region\"}[$__rate_interval]))", "legendFormat": "{{direction}}"}
        ]},
        {"id": 12, "type": "timeseries", "title": "Certificates expire in", "gridPos": {"x": 16, "y": 24, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "s", "min": 0}}, "targets": [
          {"refId": "A", "expr": "min by (region) (barrage_certificate_expires_timestamp_seconds{region=~\"$region\"}) - time()", "legendFormat": "{{region}}"}
        ]}
      ]
    }
  predictor.json: |
    {
      "uid": "barrage-predictor",
      "title": "Barrage: predictor",
      "tags": ["barrage"],
      "schemaVersion": 39,
      "refresh": "30s",
      "time": {"from": "now-3h", "to": "now"},
      "graphTooltip": 1,
      "templating": {"list": [
        {"name": "datasource", "type": "datasource", "query": "prometheus"},
        {"name": "region", "type": "query", "datasource": {"type": "prometheus", "uid": "${datasource}"}, "query": "label_values(barrage_predictor_load, region)", "refresh": 2, "multi": true, "includeAll": true, "allValue": ".*", "current": {"text": "All", "value": "$__all"}}
      ]},
      "panels": [
        {"id": 1, "type": "timeseries", "title": "Load, and the load that the autoscaler gets", "gridPos": {"x": 0, "y": 0, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "short", "min": 0}}, "targets": [
          {"refId": "A", "expr": "max by (region) (barrage_predictor_load{region=~\"$region\"})", "legendFormat": "{{region}} load"},
          {"refId": "B", "expr": "max by (region) (barrage_predictor_wanted_load{region=~\"$region\"})", "legendFormat": "{{region}} wanted"},
          {"refId": "C", "expr": "max by (region) (barrage_predictor_published_load{region=~\"$region\"})", "legendFormat": "{{region}} told"}
        ]},
        {"id": 2, "type": "timeseries", "title": "Edges", "gridPos": {"x": 8, "y": 0, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "short", "min": 0}}, "targets": [
          {"refId": "A", "expr": "count by (region) (barrage_edge_connections{region=~\"$region\"})", "legendFormat": "{{region}}"}
        ]},
        {"id": 3, "type": "timeseries", "title": "Connections of an edge", "gridPos": {"x": 16, "y": 0, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "short", "min": 0}}, "targets": [
          {"refId": "A", "expr": "avg by (region) (barrage_edge_connections{region=~\"$region\"})", "legendFormat": "{{region}} mean"},
          {"refId": "B", "expr": "max by (region) (barrage_edge_connections{region=~\"$region\"})", "legendFormat": "{{region}} most"},
          {"refId": "C", "expr": "max by (region) (barrage_predictor_pod_load{region=~\"$region\"})", "legendFormat": "{{region}} meant"}
        ]},
        {"id": 4, "type": "timeseries", "title": "Share of the forecast that counts", "gridPos": {"x": 0, "y": 8, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "percentunit", "min": 0}}, "targets": [
          {"refId": "A", "expr": "max by (region) (barrage_predictor_fresh_ratio{region=~\"$region\"})", "legendFormat": "{{region}}"}
        ]},
        {"id": 5, "type": "timeseries", "title": "Failed reads and writes, by kind", "gridPos": {"x": 8, "y": 8, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "ops", "min": 0}}, "targets": [
          {"refId": "A", "expr": "sum by (kind) (rate(barrage_predictor_errors_total{region=~\"$region\"}[$__rate_interval]))", "legendFormat": "{{kind}}"}
        ]},
        {"id": 6, "type": "timeseries", "title": "Load inside the 80 % interval (0.8 is right)", "gridPos": {"x": 16, "y": 8, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "percentunit", "min": 0}}, "targets": [
          {"refId": "A", "expr": "avg by (region) (barrage_predictor_forecast_coverage_ratio{region=~\"$region\", interval=\"0.8\"})", "legendFormat": "{{region}}"}
        ]}
      ]
    }
  service.json: |
    {
      "uid": "barrage-service",
      "title": "Barrage: service",
      "tags": ["barrage"],
      "schemaVersion": 39,
      "refresh": "30s",
      "time": {"from": "now-3h", "to": "now"},
      "graphTooltip": 1,
      "templating": {"list": [
        {"name": "datasource", "type": "datasource", "query": "prometheus"},
        {"name": "region", "type": "query", "datasource": {"type": "prometheus", "uid": "${datasource}"}, "query": "label_values(barrage_edge_connections, region)", "refresh": 2, "multi": true, "includeAll": true, "allValue": ".*", "current": {"text": "All", "value": "$__all"}}
      ]},
      "panels": [
        {"id": 1, "type": "timeseries", "title": "Edges whose users suffer", "gridPos": {"x": 0, "y": 0, "w": 6, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "short", "min": 0}}, "targets": [
          {"refId": "A", "expr": "sum by (region, symptom) (barrage_edge_symptom{region=~\"$region\"})", "legendFormat": "{{region}} {{symptom}}"},
          {"refId": "B", "expr": "count by (region) (barrage_edge_connections{region=~\"$region\"} unless on (instance) barrage_edge_symptom)", "legendFormat": "{{region}} unknown"}
        ]},
        {"id": 2, "type": "timeseries", "title": "Attempts to get in, in 15 s", "gridPos": {"x": 6, "y": 0, "w": 6, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "short", "min": 0}}, "targets": [
          {"refId": "A", "expr": "sum by (region, outcome) (barrage_edge_service_outcomes{region=~\"$region\", outcome=~\"entered|refused|shed\"})", "legendFormat": "{{region}} {{outcome}}"}
        ]},
        {"id": 3, "type": "timeseries", "title": "Messages accepted", "gridPos": {"x": 12, "y": 0, "w": 6, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "percentunit", "min": 0}}, "targets": [
          {"refId": "A", "expr": "sum by (region) (barrage_edge_service_outcomes{region=~\"$region\", outcome=\"accepted\"}) / sum by (region) (barrage_edge_service_outcomes{region=~\"$region\", outcome=~\"accepted|failed\"})", "legendFormat": "{{region}}"}
        ]},
        {"id": 4, "type": "timeseries", "title": "Age of chat on the slowest edge, p90", "gridPos": {"x": 18, "y": 0, "w": 6, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "s", "min": 0}}, "targets": [
          {"refId": "A", "expr": "max by (region, step) (barrage_edge_service_p90_seconds{region=~\"$region\"})", "legendFormat": "{{region}} {{step}}"}
        ]},
        {"id": 5, "type": "timeseries", "title": "Connections", "gridPos": {"x": 0, "y": 8, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "short", "min": 0}}, "targets": [
          {"refId": "A", "expr": "sum by (region) (barrage_edge_connections{region=~\"$region\"})", "legendFormat": "{{region}}"}
        ]},
        {"id": 6, "type": "timeseries", "title": "Messages acknowledged", "gridPos": {"x": 8, "y": 8, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "ops", "min": 0}}, "targets": [
          {"refId": "A", "expr": "sum by (region) (rate(barrage_edge_published_total{region=~\"$region\"}[$__rate_interval]))", "legendFormat": "{{region}}"}
        ]},
        {"id": 7, "type": "timeseries", "title": "Messages delivered", "gridPos": {"x": 16, "y": 8, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "ops", "min": 0}}, "targets": [
          {"refId": "A", "expr": "sum by (region) (rate(barrage_edge_deliveries_total{region=~\"$region\"}[$__rate_interval]))", "legendFormat": "{{region}}"}
        ]},
        {"id": 8, "type": "timeseries", "title": "From publish to acknowledgement", "gridPos": {"x": 0, "y": 16, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "s", "min": 0}}, "targets": [
          {"refId": "A", "expr": "histogram_quantile(0.5, sum by (le, region) (rate(barrage_edge_publish_seconds_bucket{region=~\"$region\"}[$__rate_interval])))", "legendFormat": "{{region}} 50 %"},
          {"refId": "B", "expr": "histogram_quantile(0.99, sum by (le, region) (rate(barrage_edge_publish_seconds_bucket{region=~\"$region\"}[$__rate_interval])))", "legendFormat": "{{region}} 99 %"}
        ]},
        {"id": 9, "type": "timeseries", "title": "Refused commands, by reason", "gridPos": {"x": 8, "y": 16, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "ops", "min": 0}}, "targets": [
          {"refId": "A", "expr": "sum by (reason) (rate(barrage_edge_refused_total{region=~\"$region\"}[$__rate_interval]))", "legendFormat": "{{reason}}"}
        ]},
        {"id": 10, "type": "timeseries", "title": "Publishes refused through no fault of the sender", "gridPos": {"x": 16, "y": 16, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "percentunit", "min": 0}}, "targets": [
          {"refId": "A", "expr": "sum by (region) (rate(barrage_edge_refused_total{region=~\"$region\", reason=~\"overloaded|unavailable|timeout|corrupt|disk_full|keys_full\"}[$__rate_interval])) / (sum by (region) (rate(barrage_edge_refused_total{region=~\"$region\", reason=~\"overloaded|unavailable|timeout|corrupt|disk_full|keys_full\"}[$__rate_interval])) + sum by (region) (rate(barrage_edge_published_total{region=~\"$region\"}[$__rate_interval])))", "legendFormat": "{{region}}"}
        ]},
        {"id": 11, "type": "timeseries", "title": "Connections that ended, by reason", "gridPos": {"x": 0, "y": 24, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "ops", "min": 0}}, "targets": [
          {"refId": "A", "expr": "sum by (reason) (rate(barrage_edge_closed_total{region=~\"$region\"}[$__rate_interval]))", "legendFormat": "{{reason}}"}
        ]},
        {"id": 12, "type": "timeseries", "title": "Gaps reported to clients, by reason", "gridPos": {"x": 8, "y": 24, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "ops", "min": 0}}, "targets": [
          {"refId": "A", "expr": "sum by (reason) (rate(barrage_edge_gaps_total{region=~\"$region\"}[$__rate_interval]))", "legendFormat": "{{reason}}"}
        ]},
        {"id": 13, "type": "timeseries", "title": "Bytes sent by rooms", "gridPos": {"x": 16, "y": 24, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "Bps", "min": 0}}, "targets": [
          {"refId": "A", "expr": "sum by (region) (rate(barrage_edge_sent_bytes_total{region=~\"$region\"}[$__rate_interval]))", "legendFormat": "{{region}}"}
        ]},
        {"id": 14, "type": "timeseries", "title": "Edges, and edges without core", "gridPos": {"x": 0, "y": 32, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "short", "min": 0}}, "targets": [
          {"refId": "A", "expr": "count by (region) (barrage_edge_core_connected{region=~\"$region\"})", "legendFormat": "{{region}}"},
          {"refId": "B", "expr": "count by (region) (barrage_edge_core_connected{region=~\"$region\"} == 0)", "legendFormat": "{{region}} without core"}
        ]},
        {"id": 15, "type": "timeseries", "title": "Messages by verdict of the rules", "gridPos": {"x": 8, "y": 32, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "ops", "min": 0}}, "targets": [
          {"refId": "A", "expr": "sum by (verdict) (rate(barrage_filter_messages_total{region=~\"$region\"}[$__rate_interval]))", "legendFormat": "{{verdict}}"}
        ]},
        {"id": 16, "type": "timeseries", "title": "Memory of edges", "gridPos": {"x": 16, "y": 32, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "bytes", "min": 0}}, "targets": [
          {"refId": "A", "expr": "max by (region) (process_resident_memory_bytes{region=~\"$region\"} and on (instance) barrage_edge_connections)", "legendFormat": "{{region}} largest"}
        ]}
      ]
    }
kind: ConfigMap
metadata:
  labels:
    barrage.im/cluster: eu-1
    barrage.im/region: eu
    grafana_dashboard: "1"
  name: barrage-dashboards
  namespace: barrage
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  labels:
    app.kubernetes.io/part-of: barrage
    barrage.im/cluster: eu-1
    barrage.im/region: eu
  name: barrage
  namespace: barrage
spec:
  groups:
  - name: barrage
    rules:
    - expr: |
        label_replace(group by (region) (barrage_core_edges), "kind", "core", "", "")
        or label_replace(group by (region) (barrage_edge_connections), "kind", "edge", "", "")
        or label_replace(group by (region) (barrage_federation_looks_total), "kind", "federation", "", "")
        or label_replace(group by (region) (barrage_predictor_fresh_ratio), "kind", "predictor", "", "")
      record: region_kind:barrage_reporting
    - alert: BarrageProcessesMissing
      annotations:
        description: No {{ $labels.kind }} process of region {{ $labels.region }}
          reports.
        runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/processes-missing.md
        summary: All processes of one kind are down or missing
      expr: |
        group by (region, kind) (
          region_kind:barrage_expected{kind!="controller"}
          or (
            last_over_time(region_kind:barrage_reporting[1d])
            or label_replace(up{namespace="barrage", container=~"core|edge|federation|predictor"}, "kind", "$1", "container", "(.*)")
          ) unless on (region) region_kind:barrage_expected
        ) unless on (region, kind) region_kind:barrage_reporting
      for: 2m
      labels:
        severity: '{{ if eq $labels.kind "predictor" }}warning{{ else }}critical{{
          end }}'
    - alert: BarrageProcessDown
      annotations:
        description: '{{ or $labels.pod $labels.instance }} in region {{ $labels.region
          }} does not answer Prometheus.'
        runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/process-down.md
        summary: A process is down, or keeps crashing
      expr: |
        avg_over_time(up[10m]) < 0.5 and up
        and on (job, instance) (
          last_over_time(barrage_build_info[1d])
          or up{namespace="barrage", container=~"core|edge|federation|predictor"}
        )
      for: 5m
      labels:
        severity: warning
    - alert: BarrageUsersCannotGetIn
      annotations:
        description: 'Region {{ $labels.region }}: {{ $value }} edges report the symptom
          {{ $labels.symptom }}.'
        runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/users-cannot-get-in.md
        summary: Users are locked out, or are turned away
      expr: count by (region, symptom) (avg_over_time(barrage_edge_symptom{symptom=~"locked_out|turned_away"}[2m])
        > 0.5)
      for: 1m
      labels:
        severity: critical
    - alert: BarragePublishesRefused
      annotations:
        description: 'Region {{ $labels.region }}: {{ $value }} edges report the symptom
          {{ $labels.symptom }}.'
        runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/publishes-refused.md
        summary: Users' messages are refused, or fail
      expr: count by (region, symptom) (avg_over_time(barrage_edge_symptom{symptom=~"unheard|failing"}[2m])
        > 0.5)
      for: 1m
      labels:
        severity: critical
    - alert: BarrageAcknowledgementsSlow
      annotations:
        description: 'Region {{ $labels.region }}: {{ $value }} edges report the symptom
          {{ $labels.symptom }}.'
        runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/acknowledgements-slow.md
        summary: Messages take more than a second to be acknowledged
      expr: count by (region, symptom) (avg_over_time(barrage_edge_symptom{symptom="slow"}[2m])
        > 0.5)
      for: 1m
      labels:
        severity: warning
    - alert: BarrageChatIsLate
      annotations:
        description: 'Region {{ $labels.region }}: {{ $value }} edges report the symptom
          {{ $labels.symptom }}.'
        runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/chat-is-late.md
        summary: Viewers get messages late, or not at all
      expr: count by (region, symptom) (avg_over_time(barrage_edge_symptom{symptom=~"late|stalled"}[2m])
        > 0.5)
      for: 1m
      labels:
        severity: warning
    - alert: BarrageCoreNodeSlow
      annotations:
        description: Core node {{ $labels.node }} has a slow disk, too little CPU
          time, or bad links.
        runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/core-node-slow.md
        summary: A core node is much slower than the others; one more failure and
          rooms may be slow
      expr: max by (node) (avg_over_time(barrage_replica_node_slow[5m])) > 0.5
      for: 3m
      labels:
        severity: warning
    - alert: BarrageCoreHasNoLeader
      annotations:
        description: No core node of region {{ $labels.region }} hears from a leader
          of shard {{ $labels.shard }}.
        runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/core-has-no-leader.md
        summary: Some rooms accept no messages
      expr: |
        max by (region, shard) (barrage_replica_leader_known) == 0
        unless on (region) max by (region) (barrage_replica_leader_known) == 0
      for: 30s
      labels:
        severity: critical
    - alert: BarrageLostMajority
      annotations:
        description: 'No core node of region {{ $labels.region }} hears from a leader
          of any shard: a majority is down, or this region is cut off.'
        runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/lost-majority.md
        summary: No room accepts messages
      expr: max by (region) (barrage_replica_leader_known) == 0
      for: 1m
      labels:
        severity: critical
    - alert: BarrageReplicaMissing
      annotations:
        description: Leaders in region {{ $labels.region }} do not reach {{ $value
          }} of their replicas.
        runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/replica-missing.md
        summary: A core node is missing; one more and rooms may stop
      expr: max by (region) (barrage_replica_unreachable_peers) > 0
      for: 10m
      labels:
        severity: warning
    - alert: BarrageReplicaBehind
      annotations:
        description: '{{ $labels.instance }} is {{ $value | humanizeDuration }} behind.'
        runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/replica-behind.md
        summary: A core node is behind its leaders; one more failure and rooms may
          stop
      expr: max by (region, instance) (barrage_replica_lag_seconds) > 10
      for: 5m
      labels:
        cause: lag
        severity: warning
    - alert: BarrageReplicaBehind
      annotations:
        description: The log of {{ $labels.instance }} has reached its limit, so a
          follower needs another copy.
        runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/replica-behind.md
        summary: A leader had to delete entries that a follower still needs
      expr: sum by (region, instance) (increase(barrage_replica_log_overruns_total[30m]))
        > 0
      labels:
        cause: log_overrun
        severity: warning
    - alert: BarrageReplicaCannotVote
      annotations:
        description: A replica on {{ $labels.instance }} has stopped, or waits to
          be refilled.
        runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/replica-cannot-vote.md
        summary: A core node answers but does not vote; one more failure and rooms
          may stop
      expr: max by (region, instance) (barrage_replica_problem{reason=~"no_vote|stopped"})
        == 1
      for: 10m
      labels:
        severity: warning
    - alert: BarrageReplicaDiffers
      annotations:
        description: 'Shard {{ $labels.shard }} on {{ $labels.instance }}. If a majority
          contradicts this replica, it serves no edges; without a majority, all go
          on serving. Do not delete its directory: it may be the one that is right.'
        runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/replica-differs.md
        summary: The replicas of a shard hold different data
      expr: max by (region, instance, shard) (barrage_replica_problem{reason="differs"})
        == 1
      labels:
        severity: critical
    - alert: BarrageShardNearlyFull
      annotations:
        description: Shard {{ $labels.shard }} has {{ $value | humanize }} rooms;
          the limit is 1,048,576.
        runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/shard-nearly-full.md
        summary: It is time to split a shard, because it will soon refuse new rooms
      expr: max by (shard) (barrage_replica_rooms) > 800000
      for: 10m
      labels:
        cause: rooms
        severity: warning
    - alert: BarrageShardNearlyFull
      annotations:
        description: A replica of shard {{ $labels.shard }} applies its log {{ $value
          | humanizePercentage }} of the time.
        runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/shard-nearly-full.md
        summary: It is time to split a shard, because it can take few more messages
      expr: max by (shard) (rate(barrage_replica_apply_seconds_sum{shard!="0"}[30m]))
        > 0.7
      for: 10m
      labels:
        cause: busy
        severity: warning
    - alert: BarrageSanctionsNearlyFull
      annotations:
        description: They use {{ $value | humanizePercentage }} of a limit.
        runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/sanctions-nearly-full.md
        summary: Mutes and bans for patterns of rooms will soon be refused
      expr: max(barrage_core_pattern_sanctions_used_ratio) >= 0.8
      for: 10m
      labels:
        severity: warning
    - alert: BarragePlacementBlocked
      annotations:
        description: barrage placement show {{ $labels.placement }} has the reason.
        runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/placement-blocked.md
        summary: Rooms are not where their placement wants them, and the next step
          needs an operator
      expr: max by (placement) (barrage_core_placement_blocked) == 1
      for: 10m
      labels:
        severity: warning
    - alert: BarrageDiskSlow
      annotations:
        description: '{{ $labels.instance }} takes too long to write its log.'
        runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/disk-slow.md
        summary: The disk of a core node is too slow
      expr: max by (region, instance) (avg_over_time(barrage_replica_problem{reason="slow_disk"}[5m])
        > 0.5)
      for: 3m
      labels:
        severity: warning
    - alert: BarrageTwoClusters
      annotations:
        description: '{{ $labels.instance }} refuses connections of another cluster.'
        runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/two-clusters.md
        summary: Processes of two clusters try to reach each other; users may be split
          between them
      expr: sum by (region, instance) (increase(barrage_core_connections_refused_total{reason="other_cluster"}[10m]))
        > 0
      labels:
        severity: critical
    - alert: BarrageClocksDiffer
      annotations:
        description: '{{ $labels.instance }} differs by {{ $value }} s from most core
          nodes.'
        runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/clocks-differ.md
        summary: A core node's clock is wrong; after a few minutes, certificates and
          tokens fail too
      expr: abs(barrage_core_clock_ahead_seconds) > 1
      for: 10m
      labels:
        severity: warning
    - alert: BarrageDiskNearlyFull
      annotations:
        description: '{{ $labels.instance }} has {{ $value | humanizePercentage }}
          free; it refuses below 10 % and 4 GiB.'
        runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/disk-nearly-full.md
        summary: A core node will soon refuse messages because its disk is nearly
          full
      expr: |
        barrage_replica_disk_free_bytes / barrage_replica_disk_total_bytes < 0.2
        and barrage_replica_disk_free_bytes < 8 * 2^30
      for: 10m
      labels:
        severity: warning
    - alert: BarrageMemoryNearlyFull
      annotations:
        description: '{{ $labels.instance }} uses {{ $value | humanizePercentage }}
          of its budget; it refuses from 85 % on.'
        runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/memory-nearly-full.md
        summary: A core node will soon refuse new rooms because it is short of memory
      expr: barrage_core_memory_used_bytes / (barrage_core_memory_budget_bytes > 0)
        > 0.7
      for: 2m
      labels:
        severity: warning
    - alert: BarrageEdgeWithoutCore
      annotations:
        description: 'Region {{ $labels.region }}: {{ $value }} edges reach no core
          node.'
        runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/edge-without-core.md
        summary: Users of an edge can neither send nor join
      expr: count by (region) (barrage_edge_core_connected == 0) > 0
      for: 1m
      labels:
        severity: critical
    - alert: BarrageEdgeWithoutCore
      annotations:
        description: 'Region {{ $labels.region }}: {{ $value }} edges are connected
          to a core node that does not take their messages.'
        runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/edge-without-core.md
        summary: Users of an edge cannot send
      expr: count by (region) (avg_over_time(barrage_edge_core_useless[2m]) > 0.25)
        > 0
      for: 2m
      labels:
        cause: not_served
        severity: critical
    - alert: BarrageEdgesAtMaximum
      annotations:
        description: Raise the maximum number of edges before more users arrive.
        runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/edges-at-maximum.md
        summary: The number of edges is at its maximum, or edges refuse users
      expr: |
        sum by (region) (increase(barrage_edge_closed_total{reason="edge_full"}[5m])) > 0
        or
        kube_horizontalpodautoscaler_status_desired_replicas{horizontalpodautoscaler=~"(keda-hpa-)?edge"}
          >= on (namespace, horizontalpodautoscaler) kube_horizontalpodautoscaler_spec_max_replicas
          and on (namespace) barrage_edge_connections
          unless on (namespace, horizontalpodautoscaler) kube_horizontalpodautoscaler_spec_min_replicas == kube_horizontalpodautoscaler_spec_max_replicas
      for: 5m
      labels:
        severity: warning
    - alert: BarrageEdgeOverloaded
      annotations:
        description: 'Region {{ $labels.region }}: {{ $value }} edges.'
        runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/edge-overloaded.md
        summary: Edges are short of CPU time or memory, and shed work
      expr: count by (region) (avg_over_time(barrage_edge_overloaded[2m]) > 0.5)
      for: 1m
      labels:
        severity: warning
    - alert: BarrageSlowConsumers
      annotations:
        description: 'Region {{ $labels.region }}: {{ $value | humanize }} in ten
          minutes.'
        runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/slow-consumers.md
        summary: Many users get messages too slowly and are disconnected
      expr: |
        sum by (region) (increase(barrage_edge_closed_total{reason="slow_consumer"}[10m]))
        > 10 + 0.01 * sum by (region) (barrage_edge_connections)
      for: 5m
      labels:
        severity: warning
    - alert: BarrageFilterRefused
      annotations:
        description: An edge of region {{ $labels.region }} refuses the newest version
          of {{ $value }} sets.
        runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/filter-refused.md
        summary: New moderation rules are not in force
      expr: max by (region) (barrage_filter_refused_sets) > 0
      for: 5m
      labels:
        severity: warning
    - alert: BarrageHookNotAnswering
      annotations:
        description: 'Region {{ $labels.region }}: {{ $value }} edges no longer ask
          it. Rooms with hook closed refuse every message.'
        runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/hook-not-answering.md
        summary: The moderation hook is not responding
      expr: sum by (region) (barrage_filter_hook_open) > 0
      for: 2m
      labels:
        severity: warning
    - alert: BarrageAdmissionNotAnswering
      annotations:
        description: 'Region {{ $labels.region }}: {{ $value }} edges no longer ask
          it. Where admission is closed, nobody can connect or join.'
        runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/admission-not-answering.md
        summary: The application does not say who may enter
      expr: sum by (region) (barrage_admission_open) > 0
      for: 2m
      labels:
        severity: critical
    - alert: BarrageWebhookBehind
      annotations:
        description: 'Webhook {{ $labels.webhook }}: the oldest event has waited for
          {{ $value | humanizeDuration }}.'
        runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/webhook-behind.md
        summary: An application does not take the events of its rooms
      expr: max by (region, webhook) (max_over_time(barrage_webhook_behind_seconds[2m]))
        > 600
      for: 5m
      labels:
        severity: warning
    - alert: BarragePredictorBlind
      annotations:
        description: The predictor of region {{ $labels.region }} has no samples of
          the load; the autoscaler only uses the current load.
        runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/predictor-blind.md
        summary: Edges are no longer added before users arrive
      expr: max by (region) (barrage_predictor_fresh_ratio) < 1
      for: 5m
      labels:
        severity: warning
    - alert: BarragePredictorLoadCut
      annotations:
        description: 'Region {{ $labels.region }}: the forecast or announced load
          is {{ $value | humanize }} above plan.max.'
        runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/predictor-load-cut.md
        summary: Fewer edges are started than the expected load needs
      expr: max by (region) (barrage_predictor_cut_load > 0 and barrage_predictor_published_load
        > 0)
      for: 5m
      labels:
        severity: warning
    - alert: BarragePredictorPartialLoad
      annotations:
        description: A predictor of region {{ $labels.region }} cannot read some edges,
          or their CPU time.
        runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/predictor-partial-load.md
        summary: The forecast misses a part of the load
      expr: max by (region) (increase(barrage_predictor_errors_total{kind=~"partial|cpu"}[5m]))
        > 15
      for: 15m
      labels:
        severity: warning
    - alert: BarragePredictorCannotScale
      annotations:
        description: A predictor of region {{ $labels.region }} cannot raise the replicas
          of the edges.
        runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/predictor-cannot-scale.md
        summary: Planned edges are not added
      expr: sum by (region) (increase(barrage_predictor_errors_total{kind="scale"}[5m]))
        > 0
      for: 15m
      labels:
        severity: warning
    - alert: BarragePredictorHistoryNotSaved
      annotations:
        description: A predictor of region {{ $labels.region }} cannot read or save
          its history.
        runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/predictor-history-not-saved.md
        summary: A new predictor would forget the regular shows
      expr: sum by (region) (increase(barrage_predictor_errors_total{kind="state"}[10m]))
        > 0
      for: 20m
      labels:
        severity: warning
    - alert: BarragePredictorEventsOld
      annotations:
        description: A predictor of region {{ $labels.region }} cannot read its file
          of events, or the events of the admin API.
        runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/predictor-events-old.md
        summary: Edges are not added for newly announced events
      expr: max by (region) (barrage_predictor_events_age_seconds) > 300
      for: 5m
      labels:
        severity: warning
    - alert: BarrageRegionOutOfService
      annotations:
        description: Clients of region {{ $labels.region }} are redirected, and the
          other regions carry its load.
        runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/region-out-of-service.md
        summary: A region has been out of service for a day
      expr: min by (region) (barrage_edge_region_left) == 1
      for: 1d
      labels:
        severity: warning
    - alert: BarrageCertificateExpires
      annotations:
        description: 'Region {{ $labels.region }}: a certificate expires in {{ $value
          | humanizeDuration }}.'
        runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/certificate-expires.md
        summary: A process will soon be refused by the others, or by clients
      expr: |
        min by (region) (barrage_certificate_expires_timestamp_seconds) - time() < 7 * 86400
        or min by (region) (barrage_public_certificate_expires_timestamp_seconds) - time() < 7 * 86400
      for: 15m
      labels:
        severity: warning
    - alert: BarrageBackupTooOld
      annotations:
        description: 'Region {{ $labels.region }}, content {{ $labels.content }}:
          {{ if gt $value 1e9 }}no backup has been taken{{ else }}the last backup
          is {{ $value | humanizeDuration }} old{{ end }}.'
        runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/backup-too-old.md
        summary: The last good backup is too old, or there is none
      expr: |
        time() - max by (region, content) (barrage_core_backup_last_timestamp_seconds)
        > min by (region, content) (barrage_core_backup_max_age_seconds)
      for: 15m
      labels:
        severity: warning
    - alert: BarrageRolloutStuck
      annotations:
        description: Some regions may run an unproven or failed version. The controller
          logs what it waits for.
        runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/rollout-stuck.md
        summary: A rollout or a rollback makes no progress
      expr: max(barrage_fleet_rollout_stuck) == 1
      for: 5m
      labels:
        severity: critical
    - alert: BarrageRolloutRejected
      annotations:
        description: It is invalid, unsigned, refused or unreadable, or it was rolled
          back. The controller logs the reason.
        runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/rollout-rejected.md
        summary: The fleet file in Git is not being rolled out
      expr: max(barrage_fleet_rollout_rejected) == 1
      for: 5m
      labels:
        severity: warning
    - expr: |
        max(barrage_fleet_controller_leader)
        or 0 * group(
          region_kind:barrage_expected{kind="controller"}
          or last_over_time(barrage_fleet_controller_leader[1d])
          or up{namespace="barrage", container="controller", pod=~"controller-.*"}
        )
      record: fleet:barrage_controller_leading
    - alert: BarrageControllerAbsent
      annotations:
        description: Merged changes are not rolled out, and a bad version is not rolled
          back.
        runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/controller-absent.md
        summary: No rollout controller is leading
      expr: avg_over_time(fleet:barrage_controller_leading[5m]) < 0.5
      for: 5m
      labels:
        severity: warning
  - name: barrage-expected
    rules:
    - expr: vector(1)
      labels:
        kind: core
        region: eu
      record: region_kind:barrage_expected
    - expr: vector(1)
      labels:
        kind: edge
        region: eu
      record: region_kind:barrage_expected
    - expr: vector(1)
      labels:
        kind: federation
        region: eu
      record: region_kind:barrage_expected
    - expr: vector(1)
      labels:
        kind: predictor
        region: eu
      record: region_kind:barrage_expected
