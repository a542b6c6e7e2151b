rule_files: [../../../docs/reference/alerts.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'varve_broker_disk_available_bytes{instance="roomy"}', values: 9000+0x30}
      - {series: 'varve_hold_bytes{instance="roomy",kind="retention"}', values: 9000+0x30}
      - {series: 'varve_hold_bytes{instance="roomy",kind="queue"}', values: 10+0x30}
      - {series: 'varve_hold_age_seconds{instance="roomy",kind="retention"}', values: 900000+60x30}
      - {series: 'varve_broker_disk_available_bytes{instance="unknown"}', values: 0+0x30}
      - {series: 'varve_hold_bytes{instance="unknown",kind="retention"}', values: 9000+0x30}
      - {series: 'varve_hold_bytes{instance="unknown",kind="queue"}', values: 10+0x30}
      - {series: 'varve_broker_disk_available_bytes{instance="low"}', values: 1000+0x30}
      - {series: 'varve_hold_bytes{instance="low",kind="retention"}', values: 9000+0x30}
      - {series: 'varve_broker_disk_available_bytes{instance="filling"}', values: 9000-100x30}
      - {series: 'varve_broker_disk_available_bytes{instance="held"}', values: 9000+0x30}
      - {series: 'varve_hold_bytes{instance="held",kind="queue"}', values: 4000+0x30}
      - {series: 'varve_hold_age_seconds{instance="held",kind="queue"}', values: 900000+60x30}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="VarveDiskSpaceLow",instance="low"}', value: 1}
          - {labels: '{alertname="VarveDiskSpaceLow",instance="filling"}', value: 1}
          - {labels: '{alertname="VarveHoldLarge",instance="held"}', value: 1}
          - {labels: '{alertname="VarveHoldOld",instance="held"}', value: 1}
  - interval: 1m
    input_series:
      - {series: 'varve_health_findings{job="a",check="store-hung",severity="warning"}', values: 1+0x10}
      - {series: 'varve_health_findings{job="a",check="disk-full",severity="error"}', values: 1+0x10}
      - {series: 'varve_health_findings{job="a",check="disk-hung",severity="error"}', values: 1+0x10}
      - {series: 'varve_cluster_ready{job="a"}', values: 1+0x10}
    promql_expr_test:
      - expr: count by (alertname, check) (ALERTS{alertstate="firing"})
        eval_time: 8m
        exp_samples:
          - {labels: '{alertname="VarveFindings",check="store-hung"}', value: 1}
          - {labels: '{alertname="VarveFindings",check="disk-full"}', value: 1}
  - interval: 1m
    input_series:
      - {series: 'varve_group_partition_lag_records{group="g",topic="unread"}', values: 5+0x10}
      - {series: 'varve_partition_held_back_records{topic="blocked"}', values: 5+1x10}
      - {series: 'varve_partition_last_stable_offset{topic="blocked"}', values: 7+0x10}
      - {series: 'varve_partition_held_back_records{topic="busy"}', values: 5+0x10}
      - {series: 'varve_partition_last_stable_offset{topic="busy"}', values: 7+5x10}
    promql_expr_test:
      - expr: count by (alertname, topic) (ALERTS{alertstate="firing"})
        eval_time: 8m
        exp_samples:
          - {labels: '{alertname="VarveGroupNeverCommitted",topic="unread"}', value: 1}
          - {labels: '{alertname="VarveTransactionBlocksConsumers",topic="blocked"}', value: 1}
  - interval: 1m
    input_series:
      - {series: 'varve_group_lag_records{group="slow",topic="t"}', values: 20000+100x40}
      - {series: 'varve_group_lag_records{group="recovering",topic="t"}', values: 90000-100x40}
      - {series: 'varve_group_partition_lag_records{group="stuck",topic="t"}', values: 5+0x40}
      - {series: 'varve_group_committed_offset{group="stuck",topic="t"}', values: 7+0x40}
      - {series: 'varve_group_members{group="stuck"}', values: 1+0x40}
      - {series: 'varve_group_partition_lag_records{group="busy",topic="t"}', values: 5+0x40}
      - {series: 'varve_group_committed_offset{group="busy",topic="t"}', values: 7+1x40}
      - {series: 'varve_group_members{group="busy"}', values: 1+0x40}
      - {series: 'varve_gateway_requests_total{gateway="http",kind="produce"}', values: 0+100x40}
      - {series: 'varve_gateway_errors_total{gateway="http",kind="produce",code="503"}', values: 0+10x40}
      - {series: 'varve_gateway_requests_total{gateway="kafka",kind="produce"}', values: 0+100x40}
      - {series: 'varve_gateway_errors_total{gateway="kafka",kind="produce",code="3"}', values: 0+1x40}
    promql_expr_test:
      - expr: count by (alertname, group, gateway) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="VarveGroupLagGrowing",group="slow"}', value: 1}
          - {labels: '{alertname="VarveGroupStalled",group="stuck"}', value: 1}
          - {labels: '{alertname="VarveRequestErrors",gateway="http"}', value: 1}
  - interval: 1m
    input_series:
      - {series: 'varve_cluster_nodes_down{job="a",instance="1"}', values: 1+0x40}
      - {series: 'varve_cluster_nodes_down{job="a",instance="2"}', values: 1+0x40}
      - {series: 'varve_cluster_partitions_under_replicated{job="a",instance="1"}', values: 4+0x40}
      - {series: 'varve_cluster_partitions_leaderless{job="a",instance="1"}', values: 0+0x40}
      - {series: 'varve_cluster_has_controller{job="a",instance="1"}', values: 1+0x40}
      - {series: 'varve_cluster_has_controller{job="b",instance="3"}', values: 0+0x40}
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="VarveNodesDown",job="a"}', value: 1}
          - {labels: '{alertname="VarvePartitionsUnderReplicated",job="a"}', value: 1}
          - {labels: '{alertname="VarveNoController",job="b"}', value: 1}
  - interval: 1m
    input_series:
      - {series: 'varve_broker_partitions_damaged{instance="1"}', values: 1+0x30}
      - {series: 'varve_broker_partitions_damaged{instance="2"}', values: 0+0x30}
      - {series: 'varve_tier_abandoned_bytes{instance="2"}', values: 9+0x1500}
      - {series: 'varve_tier_undeleted_objects{instance="2"}', values: 9+0x1500}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 0m
        exp_samples:
          - {labels: '{alertname="VarveRecordsDamaged",instance="1"}', value: 1}
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 1450m
        exp_samples:
          - {labels: '{alertname="VarveTieringAbandonedObjects",instance="2"}', value: 1}
          - {labels: '{alertname="VarveTieringUndeletedObjects",instance="2"}', value: 1}
  - interval: 1m
    input_series:
      - {series: 'varve_cluster_node_health{job="a",state="disk-slow"}', values: 1+0x40}
      - {series: 'varve_cluster_node_health{job="b",state="up"}', values: 1+0x40}
      - {series: 'varve_health_findings{job="single",check="disk-hung"}', values: 1+0x40}
      - {series: 'varve_health_findings{job="b",check="disk-hung"}', values: 1+0x40}
      - {series: 'varve_cluster_ready{job="b"}', values: 1+0x40}
      - {series: 'varve_cluster_node_sync_seconds{job="a"}', values: 0.5+0x40}
      - {series: 'varve_cluster_node_sync_seconds{job="b"}', values: 0.002+0x40}
      - {series: 'varve_cluster_node_clock_skew_seconds{job="a"}', values: -90+0x40}
      - {series: 'varve_cluster_node_clock_skew_seconds{job="b"}', values: 0.2+0x40}
      - {series: 'varve_broker_expiry_delay_seconds{job="a"}', values: 9000+0x40}
      - {series: 'varve_broker_expiry_delay_seconds{job="b"}', values: 1+0x40}
      - {series: 'varve_cluster_elections_total{job="a"}', values: 0+10x40}
      - {series: 'varve_cluster_elections_total{job="b"}', values: 0+1x40}
      - {series: 'varve_cluster_node_leaders{job="a"}', values: 10+0x40}
      - {series: 'varve_cluster_node_leaders{job="b"}', values: 10+0x40}
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="VarveNodeUnhealthy",job="a"}', value: 1}
          - {labels: '{alertname="VarveNodeUnhealthy",job="single"}', value: 1}
          - {labels: '{alertname="VarveNodeSyncsSlow",job="a"}', value: 1}
          - {labels: '{alertname="VarveClockSkew",job="a"}', value: 1}
          - {labels: '{alertname="VarveExpiryDelayed",job="a"}', value: 1}
          - {labels: '{alertname="VarveFrequentElections",job="a"}', value: 1}
