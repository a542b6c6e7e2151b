# Prometheus alert rules for varve's broker; see docs/operations/monitoring.md.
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
      - alert: VarvePartitionsStalled
        expr: varve_metrics_timed_out > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Partitions of {{ $labels.instance }} are recovering or waiting for the disk"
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
      - alert: VarveMetricsTruncated
        expr: varve_metrics_truncated > 0
        for: 30m
        labels: {severity: info}
        annotations:
          summary: "Some topics or groups are not monitored; see metrics.series_max"
      - alert: VarveSpansDropped
        expr: rate(varve_tracing_spans_dropped_total[5m]) > 0
        for: 30m
        labels: {severity: info}
        annotations:
          summary: "The trace collector of {{ $labels.instance }} is down or too slow"
