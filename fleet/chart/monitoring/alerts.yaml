# Barrage's alerts, a rule file for Prometheus (rule_files). Users feel each of these
# problems, or soon will. docs/runbooks has a runbook with each alert's name.
# alerts_test.yaml shows when an alert fires and when it does not. podmonitor.yaml
# sets the label "region"; without it, everything counts as one region.
groups:
  - name: barrage
    rules:
      # The kinds of process that report from a region. Each kind is known by a metric that
      # only it has, so this needs no particular labels on the targets.
      - record: region_kind:barrage_reporting
        expr: |
          label_replace(group by (region) (barrage_core_edges), "kind", "core", "", "")
          or label_replace(group by (region) (barrage_edge_connections), "kind", "edge", "", "")
          or label_replace(group by (region) (barrage_federation_looks_total), "kind", "federation", "", "")
          or label_replace(group by (region) (barrage_predictor_fresh_ratio), "kind", "predictor", "", "")
      # A kind should run if region_kind:barrage_expected says so, which a fleet records for
      # its parts. In a region without that series, it should run if it reported within a
      # day, or if it has pods.
      - alert: BarrageProcessesMissing
        expr: |
          group by (region, kind) (
            region_kind:barrage_expected{kind!="controller"}
            or (
              last_over_time(region_kind:barrage_reporting[1d])
              or label_replace(up{namespace="barrage", container=~"core|edge|federation|predictor"}, "kind", "$1", "container", "(.*)")
            ) unless on (region) region_kind:barrage_expected
          ) unless on (region, kind) region_kind:barrage_reporting
        for: 2m
        labels: {severity: '{{ if eq $labels.kind "predictor" }}warning{{ else }}critical{{ end }}'}
        annotations:
          summary: All processes of one kind are down or missing
          description: 'No {{ $labels.kind }} process of region {{ $labels.region }} reports.'
          runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/processes-missing.md
      # The average also catches a process that is up for a moment between its crashes.
      - alert: BarrageProcessDown
        expr: |
          avg_over_time(up[10m]) < 0.5 and up
          and on (job, instance) (
            last_over_time(barrage_build_info[1d])
            or up{namespace="barrage", container=~"core|edge|federation|predictor"}
          )
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A process is down, or keeps crashing
          description: '{{ or $labels.pod $labels.instance }} in region {{ $labels.region }} does not answer Prometheus.'
          runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/process-down.md
      # Each edge judges what its users experience, and barrage status shows the same verdict.
      # The average ignores one election, and catches a symptom that comes and goes.
      - alert: BarrageUsersCannotGetIn
        expr: count by (region, symptom) (avg_over_time(barrage_edge_symptom{symptom=~"locked_out|turned_away"}[2m]) > 0.5)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Users are locked out, or are turned away
          description: 'Region {{ $labels.region }}: {{ $value }} edges report the symptom {{ $labels.symptom }}.'
          runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/users-cannot-get-in.md
      - alert: BarragePublishesRefused
        expr: count by (region, symptom) (avg_over_time(barrage_edge_symptom{symptom=~"unheard|failing"}[2m]) > 0.5)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Users' messages are refused, or fail
          description: 'Region {{ $labels.region }}: {{ $value }} edges report the symptom {{ $labels.symptom }}.'
          runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/publishes-refused.md
      - alert: BarrageAcknowledgementsSlow
        expr: count by (region, symptom) (avg_over_time(barrage_edge_symptom{symptom="slow"}[2m]) > 0.5)
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Messages take more than a second to be acknowledged
          description: 'Region {{ $labels.region }}: {{ $value }} edges report the symptom {{ $labels.symptom }}.'
          runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/acknowledgements-slow.md
      - alert: BarrageChatIsLate
        expr: count by (region, symptom) (avg_over_time(barrage_edge_symptom{symptom=~"late|stalled"}[2m]) > 0.5)
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Viewers get messages late, or not at all
          description: 'Region {{ $labels.region }}: {{ $value }} edges report the symptom {{ $labels.symptom }}.'
          runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/chat-is-late.md
      - alert: BarrageCoreNodeSlow
        expr: max by (node) (avg_over_time(barrage_replica_node_slow[5m])) > 0.5
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: A core node is much slower than the others; one more failure and rooms may be slow
          description: 'Core node {{ $labels.node }} has a slow disk, too little CPU time, or bad links.'
          runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/core-node-slow.md
      - alert: BarrageCoreHasNoLeader
        expr: |
          max by (region, shard) (barrage_replica_leader_known) == 0
          unless on (region) max by (region) (barrage_replica_leader_known) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: Some rooms accept no messages
          description: 'No core node of region {{ $labels.region }} hears from a leader of shard {{ $labels.shard }}.'
          runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/core-has-no-leader.md
      - alert: BarrageLostMajority
        expr: max by (region) (barrage_replica_leader_known) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No room accepts messages
          description: 'No core node of region {{ $labels.region }} hears from a leader of any shard: a majority is down, or this region is cut off.'
          runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/lost-majority.md
      - alert: BarrageReplicaMissing
        expr: max by (region) (barrage_replica_unreachable_peers) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A core node is missing; one more and rooms may stop
          description: 'Leaders in region {{ $labels.region }} do not reach {{ $value }} of their replicas.'
          runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/replica-missing.md
      - alert: BarrageReplicaBehind
        expr: max by (region, instance) (barrage_replica_lag_seconds) > 10
        for: 5m
        labels: {severity: warning, cause: lag}
        annotations:
          summary: A core node is behind its leaders; one more failure and rooms may stop
          description: '{{ $labels.instance }} is {{ $value | humanizeDuration }} behind.'
          runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/replica-behind.md
      - alert: BarrageReplicaBehind
        expr: sum by (region, instance) (increase(barrage_replica_log_overruns_total[30m])) > 0
        labels: {severity: warning, cause: log_overrun}
        annotations:
          summary: A leader had to delete entries that a follower still needs
          description: 'The log of {{ $labels.instance }} has reached its limit, so a follower needs another copy.'
          runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/replica-behind.md
      - alert: BarrageReplicaCannotVote
        expr: max by (region, instance) (barrage_replica_problem{reason=~"no_vote|stopped"}) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A core node answers but does not vote; one more failure and rooms may stop
          description: 'A replica on {{ $labels.instance }} has stopped, or waits to be refilled.'
          runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/replica-cannot-vote.md
      - alert: BarrageReplicaDiffers
        expr: max by (region, instance, shard) (barrage_replica_problem{reason="differs"}) == 1
        labels: {severity: critical}
        annotations:
          summary: The replicas of a shard hold different data
          description: 'Shard {{ $labels.shard }} on {{ $labels.instance }}. If a majority contradicts this replica, it serves no edges; without a majority, all go on serving. Do not delete its directory: it may be the one that is right.'
          runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/replica-differs.md
      - alert: BarrageShardNearlyFull
        expr: max by (shard) (barrage_replica_rooms) > 800000
        for: 10m
        labels: {severity: warning, cause: rooms}
        annotations:
          summary: It is time to split a shard, because it will soon refuse new rooms
          description: 'Shard {{ $labels.shard }} has {{ $value | humanize }} rooms; the limit is 1,048,576.'
          runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/shard-nearly-full.md
      - alert: BarrageShardNearlyFull
        expr: max by (shard) (rate(barrage_replica_apply_seconds_sum{shard!="0"}[30m])) > 0.7
        for: 10m
        labels: {severity: warning, cause: busy}
        annotations:
          summary: It is time to split a shard, because it can take few more messages
          description: 'A replica of shard {{ $labels.shard }} applies its log {{ $value | humanizePercentage }} of the time.'
          runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/shard-nearly-full.md
      - alert: BarrageSanctionsNearlyFull
        expr: max(barrage_core_pattern_sanctions_used_ratio) >= 0.8
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Mutes and bans for patterns of rooms will soon be refused
          description: 'They use {{ $value | humanizePercentage }} of a limit.'
          runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/sanctions-nearly-full.md
      - alert: BarragePlacementBlocked
        expr: max by (placement) (barrage_core_placement_blocked) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Rooms are not where their placement wants them, and the next step needs an operator
          description: 'barrage placement show {{ $labels.placement }} has the reason.'
          runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/placement-blocked.md
      - alert: BarrageDiskSlow
        expr: max by (region, instance) (avg_over_time(barrage_replica_problem{reason="slow_disk"}[5m]) > 0.5)
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: The disk of a core node is too slow
          description: '{{ $labels.instance }} takes too long to write its log.'
          runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/disk-slow.md
      - alert: BarrageTwoClusters
        expr: sum by (region, instance) (increase(barrage_core_connections_refused_total{reason="other_cluster"}[10m])) > 0
        labels: {severity: critical}
        annotations:
          summary: Processes of two clusters try to reach each other; users may be split between them
          description: '{{ $labels.instance }} refuses connections of another cluster.'
          runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/two-clusters.md
      - alert: BarrageClocksDiffer
        expr: abs(barrage_core_clock_ahead_seconds) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A core node's clock is wrong; after a few minutes, certificates and tokens fail too
          description: '{{ $labels.instance }} differs by {{ $value }} s from most core nodes.'
          runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/clocks-differ.md
      - alert: BarrageDiskNearlyFull
        expr: |
          barrage_replica_disk_free_bytes / barrage_replica_disk_total_bytes < 0.2
          and barrage_replica_disk_free_bytes < 8 * 2^30
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A core node will soon refuse messages because its disk is nearly full
          description: '{{ $labels.instance }} has {{ $value | humanizePercentage }} free; it refuses below 10 % and 4 GiB.'
          runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/disk-nearly-full.md
      - alert: BarrageMemoryNearlyFull
        expr: barrage_core_memory_used_bytes / (barrage_core_memory_budget_bytes > 0) > 0.7
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: A core node will soon refuse new rooms because it is short of memory
          description: '{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its budget; it refuses from 85 % on.'
          runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/memory-nearly-full.md
      - alert: BarrageEdgeWithoutCore
        expr: count by (region) (barrage_edge_core_connected == 0) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Users of an edge can neither send nor join
          description: 'Region {{ $labels.region }}: {{ $value }} edges reach no core node.'
          runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/edge-without-core.md
      - alert: BarrageEdgeWithoutCore
        # The edge tries other nodes again and again, and each needs some seconds to prove useless.
        expr: count by (region) (avg_over_time(barrage_edge_core_useless[2m]) > 0.25) > 0
        for: 2m
        labels: {severity: critical, cause: not_served}
        annotations:
          summary: Users of an edge cannot send
          description: 'Region {{ $labels.region }}: {{ $value }} edges are connected to a core node that does not take their messages.'
          runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/edge-without-core.md
      - alert: BarrageEdgesAtMaximum
        expr: |
          sum by (region) (increase(barrage_edge_closed_total{reason="edge_full"}[5m])) > 0
          or
          kube_horizontalpodautoscaler_status_desired_replicas{horizontalpodautoscaler=~"(keda-hpa-)?edge"}
            >= on (namespace, horizontalpodautoscaler) kube_horizontalpodautoscaler_spec_max_replicas
            and on (namespace) barrage_edge_connections
            unless on (namespace, horizontalpodautoscaler) kube_horizontalpodautoscaler_spec_min_replicas == kube_horizontalpodautoscaler_spec_max_replicas
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The number of edges is at its maximum, or edges refuse users
          description: 'Raise the maximum number of edges before more users arrive.'
          runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/edges-at-maximum.md
      - alert: BarrageEdgeOverloaded
        expr: count by (region) (avg_over_time(barrage_edge_overloaded[2m]) > 0.5)
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Edges are short of CPU time or memory, and shed work
          description: 'Region {{ $labels.region }}: {{ $value }} edges.'
          runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/edge-overloaded.md
      - alert: BarrageSlowConsumers
        expr: |
          sum by (region) (increase(barrage_edge_closed_total{reason="slow_consumer"}[10m]))
          > 10 + 0.01 * sum by (region) (barrage_edge_connections)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Many users get messages too slowly and are disconnected
          description: 'Region {{ $labels.region }}: {{ $value | humanize }} in ten minutes.'
          runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/slow-consumers.md
      - alert: BarrageFilterRefused
        expr: max by (region) (barrage_filter_refused_sets) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: New moderation rules are not in force
          description: 'An edge of region {{ $labels.region }} refuses the newest version of {{ $value }} sets.'
          runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/filter-refused.md
      - alert: BarrageHookNotAnswering
        expr: sum by (region) (barrage_filter_hook_open) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: The moderation hook is not responding
          description: 'Region {{ $labels.region }}: {{ $value }} edges no longer ask it. Rooms with hook closed refuse every message.'
          runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/hook-not-answering.md
      - alert: BarrageAdmissionNotAnswering
        expr: sum by (region) (barrage_admission_open) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: The application does not say who may enter
          description: 'Region {{ $labels.region }}: {{ $value }} edges no longer ask it. Where admission is closed, nobody can connect or join.'
          runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/admission-not-answering.md
      - alert: BarrageWebhookBehind
        expr: max by (region, webhook) (max_over_time(barrage_webhook_behind_seconds[2m])) > 600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: An application does not take the events of its rooms
          description: 'Webhook {{ $labels.webhook }}: the oldest event has waited for {{ $value | humanizeDuration }}.'
          runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/webhook-behind.md
      - alert: BarragePredictorBlind
        expr: max by (region) (barrage_predictor_fresh_ratio) < 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Edges are no longer added before users arrive
          description: 'The predictor of region {{ $labels.region }} has no samples of the load; the autoscaler only uses the current load.'
          runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/predictor-blind.md
      # In mode forecast-only nothing is published, so the limit has no effect.
      - alert: BarragePredictorLoadCut
        expr: max by (region) (barrage_predictor_cut_load > 0 and barrage_predictor_published_load > 0)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Fewer edges are started than the expected load needs
          description: 'Region {{ $labels.region }}: the forecast or announced load is {{ $value | humanize }} above plan.max.'
          runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/predictor-load-cut.md
      # Edges that start or stop cause a few partial readings, so most readings must be affected.
      - alert: BarragePredictorPartialLoad
        expr: max by (region) (increase(barrage_predictor_errors_total{kind=~"partial|cpu"}[5m])) > 15
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The forecast misses a part of the load
          description: 'A predictor of region {{ $labels.region }} cannot read some edges, or their CPU time.'
          runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/predictor-partial-load.md
      - alert: BarragePredictorCannotScale
        expr: sum by (region) (increase(barrage_predictor_errors_total{kind="scale"}[5m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Planned edges are not added
          description: 'A predictor of region {{ $labels.region }} cannot raise the replicas of the edges.'
          runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/predictor-cannot-scale.md
      - alert: BarragePredictorHistoryNotSaved
        expr: sum by (region) (increase(barrage_predictor_errors_total{kind="state"}[10m])) > 0
        for: 20m
        labels: {severity: warning}
        annotations:
          summary: A new predictor would forget the regular shows
          description: 'A predictor of region {{ $labels.region }} cannot read or save its history.'
          runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/predictor-history-not-saved.md
      - alert: BarragePredictorEventsOld
        expr: max by (region) (barrage_predictor_events_age_seconds) > 300
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Edges are not added for newly announced events
          description: 'A predictor of region {{ $labels.region }} cannot read its file of events, or the events of the admin API.'
          runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/predictor-events-old.md
      - alert: BarrageRegionOutOfService
        expr: min by (region) (barrage_edge_region_left) == 1
        for: 1d
        labels: {severity: warning}
        annotations:
          summary: A region has been out of service for a day
          description: 'Clients of region {{ $labels.region }} are redirected, and the other regions carry its load.'
          runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/region-out-of-service.md
      - alert: BarrageCertificateExpires
        expr: |
          min by (region) (barrage_certificate_expires_timestamp_seconds) - time() < 7 * 86400
          or min by (region) (barrage_public_certificate_expires_timestamp_seconds) - time() < 7 * 86400
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A process will soon be refused by the others, or by clients
          description: 'Region {{ $labels.region }}: a certificate expires in {{ $value | humanizeDuration }}.'
          runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/certificate-expires.md
      - alert: BarrageBackupTooOld
        # The timestamp is 0 if there has never been a backup.
        expr: |
          time() - max by (region, content) (barrage_core_backup_last_timestamp_seconds)
          > min by (region, content) (barrage_core_backup_max_age_seconds)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The last good backup is too old, or there is none
          description: 'Region {{ $labels.region }}, content {{ $labels.content }}: {{ if gt $value 1e9 }}no backup has been taken{{ else }}the last backup is {{ $value | humanizeDuration }} old{{ end }}.'
          runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/backup-too-old.md
      - alert: BarrageRolloutStuck
        expr: max(barrage_fleet_rollout_stuck) == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: A rollout or a rollback makes no progress
          description: Some regions may run an unproven or failed version. The controller logs what it waits for.
          runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/rollout-stuck.md
      - alert: BarrageRolloutRejected
        expr: max(barrage_fleet_rollout_rejected) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The fleet file in Git is not being rolled out
          description: It is invalid, unsigned, refused or unreadable, or it was rolled back. The controller logs the reason.
          runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/rollout-rejected.md
      # A leader in any region counts, because the controller can be moved. The average also
      # catches one that leads for a moment between its crashes.
      - record: fleet:barrage_controller_leading
        expr: |
          max(barrage_fleet_controller_leader)
          or 0 * group(
            region_kind:barrage_expected{kind="controller"}
            or last_over_time(barrage_fleet_controller_leader[1d])
            or up{namespace="barrage", container="controller", pod=~"controller-.*"}
          )
      - alert: BarrageControllerAbsent
        expr: avg_over_time(fleet:barrage_controller_leading[5m]) < 0.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: No rollout controller is leading
          description: Merged changes are not rolled out, and a bad version is not rolled back.
          runbook_url: https://github.com/barrage-im/barrage/blob/main/docs/runbooks/controller-absent.md
