# Prometheus alert rules for varve's broker; see docs/operations/health.md.
# They expect the scrape job "varve". Adjust the thresholds to your workload.
groups:
  - name: varve
    rules:
      - alert: VarveDown
        expr: up{job="varve"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}"
      - alert: VarvePartitionsOffline
        expr: varve_broker_partitions_offline > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} offline partitions; see its log"
      - alert: VarveStorageErrors
        expr: increase(varve_broker_storage_errors_total[5m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.instance }} is full or failing"
      # The available space is 0 if it is unknown, and on a full disk, which is a finding.
      - alert: VarveDiskSpaceLow
        expr: |
          varve_broker_disk_available_bytes > 0 and (
            varve_broker_disk_available_bytes < ignoring (kind) varve_hold_bytes{kind="retention"} / 4
            or predict_linear(varve_broker_disk_available_bytes[1h], 6 * 3600) < 0)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is running out of disk space; run varve disk"
      - alert: VarveHoldLarge
        expr: |
          varve_hold_bytes{kind!~"retention|archived"}
            > ignoring (kind) group_left () (varve_broker_disk_available_bytes > 0) / 3
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "A hold of the kind {{ $labels.kind }} keeps much of the disk of {{ $labels.instance }}; run varve disk"
      - alert: VarveHoldOld
        expr: varve_hold_age_seconds{kind!~"retention|archived"} > 7 * 86400
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "A hold of the kind {{ $labels.kind }} on {{ $labels.instance }} is over a week old; run varve disk"
      - alert: VarveRecordsDamaged
        expr: varve_broker_partitions_damaged > 0
        labels: {severity: critical}
        annotations:
          summary: "Consumers cannot pass damaged records in {{ $value }} partitions of {{ $labels.instance }}"
      - alert: VarvePartitionsStalled
        expr: varve_metrics_timed_out > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Partitions of {{ $labels.instance }} are recovering or waiting for the disk"
      - alert: VarveFindings
        expr: max by (job, check) (varve_health_findings{check!~"down|disk-failed|disk-hung|disk-slow|cut-off|no-majority|catching-up|unavailable|starting|clock-skew|kept-copies|leaderless|under-replicated|replica-failed|damaged|tier-failing|certificate-expiring"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has the finding {{ $labels.check }}; run varve health"
      - alert: VarveNoController
        expr: varve_cluster_has_controller == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is cut off, or a majority of the metadata voters is down"
      - alert: VarveNoCoordinator
        expr: max by (job) (varve_cluster_has_coordinator) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Consumer groups and transactions of {{ $labels.job }} are unavailable"
      - alert: VarvePartitionsLeaderless
        expr: max by (job) (varve_cluster_partitions_leaderless) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.job }} have no leader"
      - alert: VarvePartitionsUnderReplicated
        expr: max by (job) (varve_cluster_partitions_under_replicated) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.job }} have replicas out of sync"
      - alert: VarveKeptCopies
        expr: max by (job) (varve_cluster_kept_copies) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} replicas of {{ $labels.job }} were set aside and may hold lost records"
      - alert: VarveHealingStuck
        expr: max by (job) (varve_broker_healing_paused + varve_broker_healing_blocked_partitions) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} cannot rebuild the replicas of nodes that are down"
      - alert: VarveNodesDown
        expr: max by (job) (varve_cluster_nodes_down) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} nodes of {{ $labels.job }} do not respond"
      - alert: VarveNodeUnhealthy
        expr: |
          varve_cluster_node_health{state!~"up|catching-up|disk-full"} == 1
          or label_replace(
            varve_health_findings{check=~"disk-failed|disk-hung"} > 0 unless on (job, instance) varve_cluster_ready,
            "state", "$1", "check", "(.*)")
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The health of {{ $labels.instance }} is {{ $labels.state }}"
      - alert: VarveNodeSyncsSlow
        expr: varve_cluster_node_sync_seconds > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A sync takes {{ $value }} s on {{ $labels.instance }}"
      - alert: VarveClockSkew
        expr: abs(varve_cluster_node_clock_skew_seconds) > 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} is off by {{ $value }} s"
      - alert: VarveExpiryDelayed
        expr: varve_broker_expiry_delay_seconds > 60
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} doubts the date, and delays deletion"
      - alert: VarveFrequentElections
        expr: sum by (job) (increase(varve_cluster_elections_total[10m])) > 4 * (2 + sum by (job) (varve_cluster_node_leaders))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The leaders of {{ $labels.job }} keep changing"
      - alert: VarveNodeNotReady
        expr: varve_cluster_ready == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has not joined its cluster; see its log"
      - alert: VarveRequestErrors
        expr: |
          sum by (job, instance, gateway, kind) (rate(varve_gateway_errors_total{kind!="other"}[5m]))
            / sum by (job, instance, gateway, kind) (rate(varve_gateway_requests_total[5m])) > 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Over 5% of {{ $labels.gateway }} {{ $labels.kind }} requests fail"
      - alert: VarveSlowProduce
        expr: |
          histogram_quantile(0.99, sum by (job, instance, gateway, le) (
            rate(varve_gateway_request_seconds_bucket{kind="produce",operation!="ProduceStream"}[5m])
          )) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "1% of {{ $labels.gateway }} produce requests take over a second"
      - alert: VarveGroupLagGrowing
        expr: varve_group_lag_records > 10000 and delta(varve_group_lag_records[10m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} is falling behind on {{ $labels.topic }}"
      # A transaction's marker can leave a group that has read everything with a lag of 1.
      - alert: VarveGroupStalled
        expr: |
          varve_group_partition_lag_records > 1 and changes(varve_group_committed_offset[10m]) == 0
            and on (job, instance, group) varve_group_members > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} has members but does not commit {{ $labels.topic }}"
      # By default, a Kafka consumer that hangs leaves its group after five minutes.
      - alert: VarveGroupNeverCommitted
        expr: |
          sum by (job, instance, group, topic) (varve_group_partition_lag_records
            unless varve_group_committed_offset) > 1
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} has partitions of {{ $labels.topic }} without a commit"
      - alert: VarveTransactionBlocksConsumers
        expr: |
          varve_partition_held_back_records > 0
            and changes(varve_partition_last_stable_offset[2m]) == 0
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "An open transaction holds back {{ $value }} offsets of {{ $labels.topic }}"
      - alert: VarveLoginFailures
        expr: |
          rate(varve_kafka_logins_failed_total[5m]) > 1 or sum by (job, instance)
            (rate(varve_gateway_errors_total{code=~"401|UNAUTHENTICATED"}[5m])) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Logins to {{ $labels.instance }} keep failing"
      - alert: VarveTieringFailing
        expr: varve_tier_failing > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot use its object store, so its disk is filling"
      - alert: VarveTieringUndeletedObjects
        expr: varve_tier_undeleted_objects > 0
        for: 1d
        labels: {severity: info}
        annotations:
          summary: "The object store of {{ $labels.instance }} refuses to delete expired objects"
      - alert: VarveTieringAbandonedObjects
        expr: varve_tier_abandoned_bytes > 0
        for: 1d
        labels: {severity: info}
        annotations:
          summary: "The object store of {{ $labels.instance }} keeps records that a restore has undone"
      - alert: VarveIdLimitNear
        expr: >
          varve_broker_groups > 0.7 * varve_broker_groups_max
          or varve_broker_transactional_ids > 0.7 * varve_broker_transactional_ids_max
          or varve_broker_group_memory_bytes > 0.7 * varve_broker_group_memory_max_bytes
          or varve_broker_transaction_memory_bytes > 0.7 * varve_broker_transaction_memory_max_bytes
          or varve_broker_producer_memory_bytes > 0.7 * varve_broker_producer_memory_max_bytes
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A client of {{ $labels.instance }} may be leaking ids; see id_limit_near in the log"
      - alert: VarveMetricsTruncated
        expr: varve_metrics_truncated > 0
        for: 30m
        labels: {severity: info}
        annotations:
          summary: "Some topics or groups are not monitored; see metrics.series_max"
      - alert: VarveCertificateExpiring
        expr: varve_tls_certificate_expiring > 0
        labels: {severity: warning}
        annotations:
          summary: "Renew {{ $labels.file }} on {{ $labels.instance }}"
      - alert: VarveCertificateReloadFailing
        expr: varve_tls_reload_failing > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot load its TLS files; see certificate_reload_failed"
      - alert: VarveSpansDropped
        expr: rate(varve_tracing_spans_dropped_total[5m]) > 0
        for: 30m
        labels: {severity: info}
        annotations:
          summary: "The trace collector of {{ $labels.instance }} is down or too slow"
