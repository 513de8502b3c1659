# promtool test rules alerts_test.yaml
#
# Every test lists all alerts that fire. For each alert there is one test in which it
# fires, and one in which it nearly fires.
rule_files: [alerts.yaml]
evaluation_interval: 15s
tests:
  - name: a busy day, with everything a little below its bounds
    interval: 1m
    input_series:
      - {series: 'barrage_fleet_controller_leader{instance="controller-a"}', values: '1x10 0x50'}
      - {series: 'barrage_fleet_controller_leader{instance="controller-b"}', values: '0x13 1x47'}
      - {series: 'barrage_fleet_rollout_stuck{instance="controller-b"}', values: '0x26 1x3 0x30'}
      - {series: 'barrage_fleet_rollout_rejected{instance="controller-b"}', values: '0x26 1x3 0x30'}
      - {series: 'barrage_core_backup_max_age_seconds{region="eu", instance="core-0", content="all"}', values: '600x60'}
      - {series: 'barrage_core_backup_last_timestamp_seconds{region="eu", instance="core-0", content="all"}', values: '-500+60x60'}
      - {series: 'barrage_core_backup_last_timestamp_seconds{region="eu", instance="joining", content="all"}', values: '0x60'}
      - {series: 'barrage_core_backup_last_timestamp_seconds{region="unscheduled", content="all"}', values: '0x60'}
      - {series: 'barrage_edge_symptom{region="eu", pod="edge-1", symptom="slow"}', values: '0x20 1 0x39'} # an election
      - {series: 'barrage_replica_node_slow{region="eu", node="eu-0"}', values: '0x18 1x1 0x39'}
      - {series: 'barrage_edge_connections{region="eu", namespace="barrage"}', values: '20000x60'}
      - {series: 'barrage_edge_overloaded{region="eu", pod="edge-1"}', values: '0x60'}
      - {series: 'barrage_edge_closed_total{region="eu", reason="slow_consumer"}', values: '0+20x60'}
      - {series: 'barrage_edge_closed_total{region="eu", reason="client"}', values: '0+900x60'}
      - {series: 'barrage_edge_core_connected{region="eu", pod="edge-1"}', values: '1x20 0 1x39'} # core restarts
      - {series: 'barrage_edge_core_useless{region="eu", pod="edge-1"}', values: '0x30 1 0x29'} # an election
      - {series: 'barrage_replica_leader_known{region="eu", shard="1", pod="core-0"}', values: '1x60'}
      - {series: 'barrage_replica_leader_known{region="eu", shard="1", pod="core-1"}', values: '0x60'} # the other node knows the leader
      - {series: 'barrage_replica_unreachable_peers{region="eu", shard="1"}', values: '0x20 1x8 0x31'} # a node is updated
      - {series: 'barrage_replica_rooms{region="eu", shard="1"}', values: '790000x60'}
      - {series: 'barrage_replica_apply_seconds_sum{region="eu", shard="1"}', values: '0+39x60'} # 65 %
      - {series: 'barrage_core_placement_blocked{region="eu", placement="default"}', values: '0x20 1x8 0x31'} # a node is replaced
      - {series: 'barrage_replica_disk_free_bytes{instance="core-0"}', values: '10737418240x60'}
      - {series: 'barrage_replica_disk_total_bytes{instance="core-0"}', values: '107374182400x60'} # 10 %, but still many bytes
      - {series: 'barrage_core_memory_used_bytes{instance="core-0"}', values: '650x20 900 650x38'} # a snapshot is sent
      - {series: 'barrage_core_memory_budget_bytes{instance="core-0"}', values: '1000x60'}
      - {series: 'barrage_core_clock_ahead_seconds{instance="core-0"}', values: '-0.9x20 30x8 0x31'} # a machine was migrated
      - {series: 'barrage_filter_refused_sets{region="eu"}', values: '0x20 1x3 0x36'}
      - {series: 'barrage_filter_hook_open{region="eu"}', values: '0x20 1 0x38'}
      - {series: 'barrage_admission_open{region="eu"}', values: '0x20 1 0x38'}
      - {series: 'barrage_webhook_behind_seconds{region="eu", webhook="shop"}', values: '0x10 0+60x13 0x36'} # a receiver was away for 13 minutes
      - {series: 'barrage_predictor_errors_total{region="eu", kind="partial"}', values: '0+1x60'}
      - {series: 'barrage_predictor_fresh_ratio{region="eu"}', values: '1x20 0.9x3 1x36'}
      - {series: 'barrage_predictor_cut_load{region="eu", pod="a"}', values: '0x17 9000x3 0x38'} # one absurd sample
      - {series: 'barrage_predictor_published_load{region="eu", pod="a"}', values: '20000x60'}
      - {series: 'barrage_predictor_cut_load{region="us", pod="b"}', values: '9000x60'}
      - {series: 'barrage_predictor_published_load{region="us", pod="b"}', values: '0x60'} # forecast-only
      - {series: 'barrage_predictor_events_age_seconds{region="eu", pod="a"}', values: '10x12 60+60x8 10x38'} # federation was away for 9 minutes
      - {series: 'barrage_certificate_expires_timestamp_seconds{region="eu"}', values: '700000x60'} # eight days
      - {series: 'barrage_public_certificate_expires_timestamp_seconds{region="eu"}', values: '700000x60'}
      - {series: 'barrage_core_pattern_sanctions_used_ratio{region="eu"}', values: '0.79x20 0.9x5 0.79x33'} # a burst of short bans
      - {series: 'barrage_edge_region_left{region="eu", pod="edge-1"}', values: '0x20 1x30 0x9'} # drained for half an hour
      - {series: 'kube_horizontalpodautoscaler_status_desired_replicas{namespace="barrage", horizontalpodautoscaler="edge"}', values: '19x60'}
      - {series: 'kube_horizontalpodautoscaler_spec_max_replicas{namespace="barrage", horizontalpodautoscaler="edge"}', values: '20x60'}
      - {series: 'kube_horizontalpodautoscaler_spec_min_replicas{namespace="barrage", horizontalpodautoscaler="keda-hpa-edge"}', values: '6x60'} # a fixed number
      - {series: 'kube_horizontalpodautoscaler_spec_max_replicas{namespace="barrage", horizontalpodautoscaler="keda-hpa-edge"}', values: '6x60'}
      - {series: 'kube_horizontalpodautoscaler_status_desired_replicas{namespace="barrage", horizontalpodautoscaler="keda-hpa-edge"}', values: '6x60'}
      - {series: 'kube_horizontalpodautoscaler_status_desired_replicas{namespace="other", horizontalpodautoscaler="edge"}', values: '3x60'}
      - {series: 'kube_horizontalpodautoscaler_spec_max_replicas{namespace="other", horizontalpodautoscaler="edge"}', values: '3x60'}
      - {series: 'barrage_core_edges{region="eu"}', values: '2x20 stale 2x38'} # the region's only node restarts; no federation runs
      - {series: 'barrage_federation_looks_total{region="us"}', values: '0+30x60'}
      - {series: 'barrage_build_info{region="eu", job="barrage", instance="core-0"}', values: '1x16 stale _x3 1x39'}
      - {series: 'up{region="eu", job="barrage", instance="core-0", namespace="barrage", container="core"}', values: '1x16 0x3 1x39'}
      - {series: 'up{region="eu", job="other", instance="edge-0", namespace="other", container="edge"}', values: '0x60'} # not ours
      - {series: 'barrage_replica_lag_seconds{region="eu", instance="core-0", shard="1"}', values: '2x18 90x3 2x37'} # it catches up after a restart
      - {series: 'barrage_replica_log_overruns_total{region="eu", instance="core-0", shard="1"}', values: '1x60'} # long ago
      - {series: 'barrage_replica_problem{region="eu", instance="core-0", shard="1", reason="slow_disk"}', values: '0x19 1x1 0x38'}
      - {series: 'barrage_replica_problem{region="eu", instance="core-0", shard="1", reason="no_vote"}', values: '0x15 1x7 0x36'}
      - {series: 'barrage_replica_problem{region="eu", instance="core-0", shard="1", reason="differs"}', values: '0x60'}
      - {series: 'barrage_core_connections_refused_total{region="eu", instance="core-0", reason="other_cluster"}', values: '0x60'}
      - {series: 'barrage_core_connections_refused_total{region="eu", instance="core-0", reason="handshake"}', values: '0+5x60'}
    promql_expr_test:
      - {eval_time: 22m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - {eval_time: 29m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - {eval_time: 59m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}

  - name: a slow core node makes users suffer
    interval: 1m
    input_series:
      - {series: 'barrage_edge_symptom{region="eu", pod="edge-1", symptom="slow"}', values: '1x30'}
      - {series: 'barrage_edge_symptom{region="eu", pod="edge-1", symptom="turned_away"}', values: '1x30'}
      - {series: 'barrage_edge_symptom{region="eu", pod="edge-1", symptom="failing"}', values: '1x30'}
      - {series: 'barrage_edge_symptom{region="eu", pod="edge-2", symptom="failing"}', values: '1x30'}
      - {series: 'barrage_edge_symptom{region="us", pod="edge-3", symptom="failing"}', values: '0x30'}
      - {series: 'barrage_replica_node_slow{region="us", node="eu-0"}', values: '1x30'}
    alert_rule_test: # the text that the operator on call gets
      - alertname: BarragePublishesRefused
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: critical, region: eu, symptom: failing}
            exp_annotations:
              summary: Users' messages are refused, or fail
              description: 'Region eu: 2 edges report the symptom failing.'
              runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/publishes-refused.md
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="BarrageAcknowledgementsSlow"}', value: 1}
          - {labels: '{alertname="BarrageCoreNodeSlow"}', value: 1}
          - {labels: '{alertname="BarragePublishesRefused"}', value: 1}
          - {labels: '{alertname="BarrageUsersCannotGetIn"}', value: 1}

  - name: one of two shards has no leader, then none has
    interval: 15s
    input_series:
      - {series: 'barrage_replica_leader_known{region="eu", shard="1", pod="core-0"}', values: '1x20 0x60'}
      - {series: 'barrage_replica_leader_known{region="eu", shard="2", pod="core-0"}', values: '1 0x80'}
      - {series: 'barrage_replica_leader_known{region="us", shard="2", pod="core-0"}', values: '1x80'}
    promql_expr_test:
      - expr: count by (alertname, region, shard) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples: [{labels: '{alertname="BarrageCoreHasNoLeader", region="eu", shard="2"}', value: 1}]
      - expr: count by (alertname, region) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{alertname="BarrageLostMajority", region="eu"}', value: 1}]

  - name: a core node does not come back
    interval: 1m
    input_series:
      - {series: 'barrage_replica_unreachable_peers{region="eu", shard="1"}', values: '0 1x30'}
      - {series: 'barrage_replica_unreachable_peers{region="eu", shard="2"}', values: '0x30'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples: [{labels: '{alertname="BarrageReplicaMissing"}', value: 1}]

  - name: a core node's clock is an hour behind
    interval: 1m
    input_series:
      - {series: 'barrage_core_clock_ahead_seconds{instance="core-0"}', values: '0.002x30'}
      - {series: 'barrage_core_clock_ahead_seconds{instance="core-1"}', values: '-3600x30'}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples: [{labels: '{alertname="BarrageClocksDiffer", instance="core-1"}', value: 1}]

  - name: a small disk with little left
    interval: 1m
    input_series:
      - {series: 'barrage_replica_disk_free_bytes{instance="core-0"}', values: '3221225472x30'}
      - {series: 'barrage_replica_disk_total_bytes{instance="core-0"}', values: '21474836480x30'}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples: [{labels: '{alertname="BarrageDiskNearlyFull", instance="core-0"}', value: 1}]

  - name: one core node is short of memory, and one has no budget
    interval: 1m
    input_series:
      - {series: 'barrage_core_memory_used_bytes{instance="core-0"}', values: '750x30'}
      - {series: 'barrage_core_memory_budget_bytes{instance="core-0"}', values: '1000x30'}
      - {series: 'barrage_core_memory_used_bytes{instance="core-1"}', values: '650x30'}
      - {series: 'barrage_core_memory_budget_bytes{instance="core-1"}', values: '1000x30'}
      - {series: 'barrage_core_memory_used_bytes{instance="core-2"}', values: '750x30'}
      - {series: 'barrage_core_memory_budget_bytes{instance="core-2"}', values: '0x30'}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples: [{labels: '{alertname="BarrageMemoryNearlyFull", instance="core-0"}', value: 1}]

  - name: one edge of two reaches no core node
    interval: 1m
    input_series:
      - {series: 'barrage_edge_core_connected{region="eu", pod="edge-1"}', values: '1x30'}
      - {series: 'barrage_edge_core_connected{region="eu", pod="edge-2"}', values: '0x30'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{alertname="BarrageEdgeWithoutCore"}', value: 1}]

  - name: one edge of two is connected to a core node that cannot serve it
    interval: 1m
    input_series:
      - {series: 'barrage_edge_core_connected{region="eu", pod="edge-1"}', values: '1x30'}
      - {series: 'barrage_edge_core_connected{region="eu", pod="edge-2"}', values: '1x30'}
      - {series: 'barrage_edge_core_useless{region="eu", pod="edge-1"}', values: '0x30'}
      - {series: 'barrage_edge_core_useless{region="eu", pod="edge-2"}', values: '1x30'}
    promql_expr_test:
      - expr: count by (alertname, cause) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{alertname="BarrageEdgeWithoutCore", cause="not_served"}', value: 1}]

  - name: an autoscaler wants more edges than it may have
    interval: 1m
    input_series:
      - {series: 'barrage_edge_connections{region="eu", namespace="barrage", pod="edge-1"}', values: '1000x30'}
      - {series: 'barrage_edge_connections{region="eu", namespace="barrage", pod="edge-2"}', values: '1000x30'}
      - {series: 'kube_horizontalpodautoscaler_status_desired_replicas{namespace="barrage", horizontalpodautoscaler="keda-hpa-edge"}', values: '20x30'}
      - {series: 'kube_horizontalpodautoscaler_spec_max_replicas{namespace="barrage", horizontalpodautoscaler="keda-hpa-edge"}', values: '20x30'}
      - {series: 'kube_horizontalpodautoscaler_spec_min_replicas{namespace="barrage", horizontalpodautoscaler="keda-hpa-edge"}', values: '2x30'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{alertname="BarrageEdgesAtMaximum"}', value: 1}]

  - name: full edges turn users away, with no autoscaler to be seen
    interval: 1m
    input_series:
      - {series: 'barrage_edge_connections{region="eu"}', values: '40000x30'}
      - {series: 'barrage_edge_closed_total{region="eu", reason="edge_full"}', values: '0+10x30'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{alertname="BarrageEdgesAtMaximum"}', value: 1}]

  - name: one edge is overloaded, and later delivers old messages
    interval: 30s
    input_series:
      - {series: 'barrage_edge_overloaded{region="eu", pod="edge-1"}', values: '0x4 1 0x4 1x30'}
      - {series: 'barrage_edge_overloaded{region="eu", pod="edge-2"}', values: '0x40'}
      - {series: 'barrage_edge_symptom{region="eu", pod="edge-1", symptom="late"}', values: '0x20 1x20'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 9m
        exp_samples: [{labels: '{alertname="BarrageEdgeOverloaded"}', value: 1}]
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="BarrageChatIsLate"}', value: 1}
          - {labels: '{alertname="BarrageEdgeOverloaded"}', value: 1}

  - name: users are too slow
    interval: 1m
    input_series:
      - {series: 'barrage_edge_connections{region="eu"}', values: '2000x30'}
      - {series: 'barrage_edge_closed_total{region="eu", reason="slow_consumer"}', values: '0+20x30'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{alertname="BarrageSlowConsumers"}', value: 1}]

  - name: rules are refused, and the moderation hook and the admission check are silent
    interval: 1m
    input_series:
      - {series: 'barrage_filter_refused_sets{region="eu", pod="edge-1"}', values: '1x30'}
      - {series: 'barrage_filter_refused_sets{region="eu", pod="edge-2"}', values: '0x30'}
      - {series: 'barrage_filter_hook_open{region="eu", pod="edge-1"}', values: '1x30'}
      - {series: 'barrage_admission_open{region="eu", pod="edge-1"}', values: '1x30'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="BarrageAdmissionNotAnswering"}', value: 1}
          - {labels: '{alertname="BarrageFilterRefused"}', value: 1}
          - {labels: '{alertname="BarrageHookNotAnswering"}', value: 1}

  - name: a webhook fails, and two processes take turns with its events
    interval: 1m
    input_series:
      - {series: 'barrage_webhook_behind_seconds{region="eu", pod="federation-1", webhook="shop"}', values: '0 60 0 180 0 300 0 420 0 540 0 660 0 780 0 900 0 1020 0 1140 0 1260'}
      - {series: 'barrage_webhook_behind_seconds{region="eu", pod="federation-2", webhook="shop"}', values: '0 0 120 0 240 0 360 0 480 0 600 0 720 0 840 0 960 0 1080 0 1200 0'}
      - {series: 'barrage_webhook_behind_seconds{region="eu", pod="federation-2", webhook="other"}', values: '5x30'}
    promql_expr_test:
      - expr: count by (alertname, webhook) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{alertname="BarrageWebhookBehind", webhook="shop"}', value: 1}]

  - name: the predictors have no samples
    interval: 1m
    input_series:
      - {series: 'barrage_predictor_fresh_ratio{region="eu", pod="a"}', values: '0.9-0.1x9 0x20'}
      - {series: 'barrage_predictor_fresh_ratio{region="eu", pod="b"}', values: '0.9-0.1x9 0x20'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{alertname="BarragePredictorBlind"}', value: 1}]

  - name: a predictor keeps failing in eu, and fails briefly in us
    interval: 1m
    input_series:
      - {series: 'barrage_predictor_errors_total{region="eu", kind="partial"}', values: '0+4x35'}
      - {series: 'barrage_predictor_errors_total{region="us", kind="partial"}', values: '0x25 4x10'}
      - {series: 'barrage_predictor_errors_total{region="eu", kind="scale"}', values: '0+4x35'}
      - {series: 'barrage_predictor_errors_total{region="us", kind="scale"}', values: '0x25 4x10'}
      - {series: 'barrage_predictor_errors_total{region="eu", kind="state"}', values: '0x4 1x4 2x4 3x4 4x4 5x4 6x4'}
      - {series: 'barrage_predictor_errors_total{region="us", kind="state"}', values: '0x25 4x10'}
    promql_expr_test:
      - expr: count by (alertname, region) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="BarragePredictorPartialLoad", region="eu"}', value: 1}
          - {labels: '{alertname="BarragePredictorCannotScale", region="eu"}', value: 1}
          - {labels: '{alertname="BarragePredictorHistoryNotSaved", region="eu"}', value: 1}

  - name: an event is larger than plan.max
    interval: 1m
    input_series:
      - {series: 'barrage_predictor_cut_load{region="eu", pod="a"}', values: '0x2 32000x20'}
      - {series: 'barrage_predictor_published_load{region="eu", pod="a"}', values: '8000x2 40000x20'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{alertname="BarragePredictorLoadCut"}', value: 1}]

  - name: one predictor no longer reads the events, one never has, and one has no events_url
    interval: 1m
    input_series:
      - {series: 'barrage_predictor_events_age_seconds{region="eu", pod="a"}', values: '0+60x20'}
      - {series: 'barrage_predictor_events_age_seconds{region="eu", pod="b"}', values: '10x20'}
      - {series: 'barrage_predictor_events_age_seconds{region="us", pod="c"}', values: 'Inf Inf Inf Inf Inf Inf Inf Inf Inf Inf Inf Inf Inf'}
      - {series: 'barrage_predictor_events_age_seconds{region="ap", pod="d"}', values: '0x20'}
    promql_expr_test:
      - expr: count by (alertname, region) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="BarragePredictorEventsOld", region="eu"}', value: 1}
          - {labels: '{alertname="BarragePredictorEventsOld", region="us"}', value: 1}

  - name: a certificate has six days left
    interval: 1m
    input_series:
      - {series: 'barrage_certificate_expires_timestamp_seconds{region="eu", pod="core-0"}', values: '518400x30'}
      - {series: 'barrage_certificate_expires_timestamp_seconds{region="eu", pod="edge-1"}', values: '9000000x30'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{alertname="BarrageCertificateExpires"}', value: 1}]

  - name: the certificate for clients has six days left
    interval: 1m
    input_series:
      - {series: 'barrage_certificate_expires_timestamp_seconds{region="eu", pod="edge-1"}', values: '9000000x30'}
      - {series: 'barrage_public_certificate_expires_timestamp_seconds{region="eu", pod="edge-1"}', values: '518400x30'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{alertname="BarrageCertificateExpires"}', value: 1}]

  - name: back ends have given 800 lasting bans for all rooms
    interval: 1m
    input_series:
      - {series: 'barrage_core_pattern_sanctions_used_ratio{region="eu", pod="core-0"}', values: '0.8x30'}
      - {series: 'barrage_core_pattern_sanctions_used_ratio{region="us", pod="core-0"}', values: '0.8x30'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples: [{labels: '{alertname="BarrageSanctionsNearlyFull"}', value: 1}]

  - name: all processes of a kind disappear, a different kind in each region
    interval: 1m
    input_series:
      - {series: 'barrage_core_edges{region="a"}', values: '1x10 stale'}
      - {series: 'barrage_edge_connections{region="b"}', values: '1x10 stale'}
      - {series: 'barrage_federation_looks_total{region="c", outcome="ok"}', values: '1x10 stale'}
      - {series: 'barrage_predictor_fresh_ratio{region="d"}', values: '1x10 stale'}
      - {series: 'barrage_edge_connections{region="e", pod="edge-1"}', values: '1x10 stale'} # scaled down
      - {series: 'barrage_edge_connections{region="e", pod="edge-2"}', values: '1x60'}
    promql_expr_test:
      - {eval_time: 12m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - expr: count by (alertname, region, kind, severity) (ALERTS{alertstate="firing"})
        eval_time: 59m
        exp_samples:
          - {labels: '{alertname="BarrageProcessesMissing", region="a", kind="core", severity="critical"}', value: 1}
          - {labels: '{alertname="BarrageProcessesMissing", region="b", kind="edge", severity="critical"}', value: 1}
          - {labels: '{alertname="BarrageProcessesMissing", region="c", kind="federation", severity="critical"}', value: 1}
          - {labels: '{alertname="BarrageProcessesMissing", region="d", kind="predictor", severity="warning"}', value: 1}

  - name: a fleet's edges were never created, and its predictor was turned off
    interval: 1m
    input_series:
      - {series: 'region_kind:barrage_expected{region="eu", kind="core"}', values: '1x30'}
      - {series: 'region_kind:barrage_expected{region="eu", kind="edge"}', values: '1x30'}
      - {series: 'barrage_core_edges{region="eu"}', values: '0x30'}
      - {series: 'barrage_predictor_fresh_ratio{region="eu"}', values: '1x10 stale'}
    promql_expr_test:
      - expr: count by (alertname, kind) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{alertname="BarrageProcessesMissing", kind="edge"}', value: 1}]

  - name: one process never started, one keeps crashing, and one was removed
    interval: 1m
    input_series:
      - {series: 'up{region="eu", job="pods", instance="never", namespace="barrage", container="federation"}', values: '0x30'}
      - {series: 'up{job="static", instance="crashes"}', values: '1x5 0x3 1 0x3 1 0x3 1 0x3 1 0x4'}
      - {series: 'barrage_build_info{job="static", instance="crashes"}', values: '1x5 stale'}
      - {series: 'up{job="static", instance="removed"}', values: '0x20 stale'}
      - {series: 'barrage_build_info{job="static", instance="removed"}', values: '1 stale'}
    promql_expr_test:
      - expr: count by (alertname, instance, kind) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="BarrageProcessesMissing", kind="federation"}', value: 1}
          - {labels: '{alertname="BarrageProcessDown", instance="never"}', value: 1}
          - {labels: '{alertname="BarrageProcessDown", instance="crashes"}', value: 1}

  - name: a replica stays behind, and its leader's log overruns
    interval: 1m
    input_series:
      - {series: 'barrage_replica_lag_seconds{instance="core-1", shard="1"}', values: '0+60x20'}
      - {series: 'barrage_replica_lag_seconds{instance="core-1", shard="2"}', values: '0x20'}
      - {series: 'barrage_replica_log_overruns_total{instance="core-0", shard="1"}', values: '0x8 1x11'}
    promql_expr_test:
      - expr: count by (alertname, instance, cause) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="BarrageReplicaBehind", instance="core-1", cause="lag"}', value: 1}
          - {labels: '{alertname="BarrageReplicaBehind", instance="core-0", cause="log_overrun"}', value: 1}

  - name: one disk is slow most of the time, and two replicas do not vote
    interval: 1m
    input_series:
      - {series: 'barrage_replica_problem{instance="core-0", shard="1", reason="slow_disk"}', values: '1x2 0 1x2 0 1x2 0 1x3'}
      - {series: 'barrage_replica_problem{instance="core-1", shard="1", reason="no_vote"}', values: '1x15'}
      - {series: 'barrage_replica_problem{instance="core-2", shard="2", reason="stopped"}', values: '1x15'}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="BarrageDiskSlow", instance="core-0"}', value: 1}
          - {labels: '{alertname="BarrageReplicaCannotVote", instance="core-1"}', value: 1}
          - {labels: '{alertname="BarrageReplicaCannotVote", instance="core-2"}', value: 1}

  - name: a single connection comes from another cluster
    interval: 1m
    input_series:
      - {series: 'barrage_core_connections_refused_total{instance="core-0", reason="other_cluster"}', values: '0x4 1x5'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{alertname="BarrageTwoClusters"}', value: 1}]

  - name: shards are nearly full, and a placement is blocked
    interval: 1m
    input_series:
      - {series: 'barrage_replica_rooms{instance="core-0", shard="1"}', values: '900000x60'}
      - {series: 'barrage_replica_rooms{instance="core-1", shard="1"}', values: '900000x60'}
      - {series: 'barrage_replica_apply_seconds_sum{instance="core-0", shard="2"}', values: '0+48x60'}
      - {series: 'barrage_core_placement_blocked{instance="core-0", placement="eu"}', values: '1x60'}
    promql_expr_test:
      - expr: count by (alertname, cause, shard, placement) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples:
          - {labels: '{alertname="BarrageShardNearlyFull", cause="rooms", shard="1"}', value: 1}
          - {labels: '{alertname="BarrageShardNearlyFull", cause="busy", shard="2"}', value: 1}
          - {labels: '{alertname="BarragePlacementBlocked", placement="eu"}', value: 1}

  - name: a replica differs from the others
    interval: 1m
    input_series:
      - {series: 'barrage_replica_problem{instance="core-0", shard="1", reason="differs"}', values: '0x4 1x5'}
    promql_expr_test:
      - expr: count by (alertname, shard) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{alertname="BarrageReplicaDiffers", shard="1"}', value: 1}]
    alert_rule_test: # the metric is the same with and without a majority, so the text must be true for both
      - alertname: BarrageReplicaDiffers
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: critical, instance: core-0, shard: "1"}
            exp_annotations:
              summary: The replicas of a shard hold different data
              description: 'Shard 1 on core-0. If a majority contradicts this replica, it serves no edges; without a majority, all go on serving. Do not delete its directory: it may be the one that is right.'
              runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/replica-differs.md

  - name: there has never been a whole backup, and those of the settings stop
    interval: 1m
    input_series:
      - {series: 'barrage_core_backup_max_age_seconds{region="eu", content="all"}', values: '600x60'}
      - {series: 'barrage_core_backup_max_age_seconds{region="eu", content="settings"}', values: '120x60'}
      - {series: 'barrage_core_backup_last_timestamp_seconds{region="eu", content="all"}', values: '0x60'}
      - {series: 'barrage_core_backup_last_timestamp_seconds{region="eu", content="settings"}', values: '0+60x30 1800x30'}
    promql_expr_test:
      - expr: count by (alertname, content) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples: [{labels: '{alertname="BarrageBackupTooOld", content="all"}', value: 1}]
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 50m
        exp_samples: [{labels: '{alertname="BarrageBackupTooOld"}', value: 2}]

  - name: the rollback of a failed version is stuck
    interval: 1m
    input_series:
      - {series: 'barrage_fleet_controller_leader{instance="controller-a"}', values: '1x15'}
      - {series: 'barrage_fleet_rollout_stuck', values: '0x5 1x10'}
      - {series: 'barrage_fleet_rollout_rejected', values: '1x15'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="BarrageRolloutStuck"}', value: 1}
          - {labels: '{alertname="BarrageRolloutRejected"}', value: 1}

  - name: the controller disappears
    interval: 1m
    input_series:
      - {series: 'barrage_fleet_controller_leader{instance="controller-a"}', values: '1x3 stale'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="BarrageControllerAbsent"}', value: 1}

  - name: the controller has never started
    interval: 1m
    input_series:
      - {series: 'region_kind:barrage_expected{region="eu", kind="controller"}', values: '1x15'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="BarrageControllerAbsent"}', value: 1}

  - name: the controller crashes whenever it leads
    interval: 1m
    input_series:
      - {series: 'barrage_fleet_controller_leader{instance="controller-a"}', values: '0 0 0 1 0 0 0 1 0 0 0 1 0 0 0 1'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="BarrageControllerAbsent"}', value: 1}
