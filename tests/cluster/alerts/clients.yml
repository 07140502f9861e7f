# Consumer lag, transactions and budgets.
rule_files: [../../../deploy/metrics/alerts.yml]
tests:
  - name: a group stays behind
    interval: 1m
    input_series:
      - {series: 'kafka_consumergroup_lag_seconds{namespace="a", instance="kafka-0", consumergroup="billing", topic="orders", partition="0"}', values: 900x5}
      - {series: 'kafka_consumergroup_lag_seconds{namespace="b", instance="kafka-0", consumergroup="billing", topic="orders", partition="0"}', values: 600x5}
    alert_rule_test:
      - {eval_time: 4m, alertname: RaftsmanConsumerBehind, exp_alerts: []}
      - eval_time: 5m
        alertname: RaftsmanConsumerBehind
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, consumergroup: billing, topic: orders}
            exp_annotations: {summary: "Consumer lag: group billing is 15m 0s behind in orders", runbook: raftsman docs RaftsmanConsumerBehind}

  - name: an offset is out of range
    interval: 1m
    input_series:
      - {series: 'raftsman_consumergroup_offset_out_of_range{namespace="a", instance="kafka-0", consumergroup="billing", topic="orders", partition="0"}', values: 1x5}
      - {series: 'raftsman_consumergroup_offset_out_of_range{namespace="b", instance="kafka-0", consumergroup="billing", topic="orders", partition="0"}', values: 1 stale}
    alert_rule_test:
      - {eval_time: 0m, alertname: RaftsmanConsumerOutOfRange, exp_alerts: []}
      - eval_time: 2m
        alertname: RaftsmanConsumerOutOfRange
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, consumergroup: billing, topic: orders}
            exp_annotations: {summary: "The offset of group billing in orders is out of range, so it may have missed records: see raftsman groups describe", runbook: raftsman docs RaftsmanConsumerOutOfRange}

  - name: members keep timing out
    interval: 1m
    input_series:
      - {series: 'raftsman_group_member_timeouts_total{namespace="a", instance="kafka-0", group="billing"}', values: 1+1x10}
      - {series: 'raftsman_group_member_timeouts_total{namespace="a", instance="kafka-0", group="shipping"}', values: 1x5 2x5}
    alert_rule_test:
      - {eval_time: 1m, alertname: RaftsmanGroupMembersTimeOut, exp_alerts: []}
      - eval_time: 10m
        alertname: RaftsmanGroupMembersTimeOut
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, group: billing}
            exp_annotations: {summary: "Members of group billing keep timing out: see raftsman groups history", runbook: raftsman docs RaftsmanGroupMembersTimeOut}

  - name: a transaction outlasts the longest timeout
    interval: 1m
    input_series:
      - {series: 'raftsman_transactions_oldest_seconds{namespace="a", instance="kafka-0"}', values: 840+60x5}
      - {series: 'raftsman_transactions_oldest_seconds{namespace="b", instance="kafka-0"}', values: 900x5}
    alert_rule_test:
      - {eval_time: 2m, alertname: RaftsmanTransactionHangs, exp_alerts: []}
      - eval_time: 3m
        alertname: RaftsmanTransactionHangs
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, instance: kafka-0}
            exp_annotations: {summary: "A transaction on kafka-0 is stuck and blocks read_committed consumers", runbook: raftsman docs RaftsmanTransactionHangs}

  - name: a budget for client state fills, and a full cache is normal
    interval: 1m
    input_series:
      - {series: 'raftsman_memory_budget_used_bytes{namespace="a", instance="kafka-0", budget="groups"}', values: 80x5}
      - {series: 'raftsman_memory_budget_used_bytes{namespace="b", instance="kafka-0", budget="groups"}', values: 75x5}
      - {series: 'raftsman_memory_budget_bytes{namespace="a", instance="kafka-0", budget="groups"}', values: 100x5}
      - {series: 'raftsman_memory_budget_bytes{namespace="b", instance="kafka-0", budget="groups"}', values: 100x5}
      - {series: 'raftsman_memory_budget_used_bytes{namespace="a", instance="kafka-0", budget="recent_batches"}', values: 100x5}
      - {series: 'raftsman_memory_budget_bytes{namespace="a", instance="kafka-0", budget="recent_batches"}', values: 100x5}
      - {series: 'raftsman_memory_budget_used_bytes{namespace="a", instance="kafka-0", budget="producer_ids"}', values: 100x5}
      - {series: 'raftsman_memory_budget_bytes{namespace="a", instance="kafka-0", budget="producer_ids"}', values: 100x5}
    alert_rule_test:
      - {eval_time: 4m, alertname: RaftsmanClientBudgetFills, exp_alerts: []}
      - eval_time: 5m
        alertname: RaftsmanClientBudgetFills
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, instance: kafka-0, budget: groups}
            exp_annotations: {summary: "The groups budget of kafka-0 is 80% full: raftsman health names the client", runbook: raftsman docs RaftsmanClientBudgetFills}

  - name: a budget rejects requests for a while
    interval: 1m
    input_series:
      - {series: 'raftsman_memory_budget_rejections_total{namespace="a", instance="kafka-0", budget="offsets"}', values: 0x4 7x10}
      - {series: 'raftsman_memory_budget_rejections_total{namespace="b", instance="kafka-0", budget="offsets"}', values: 7x15}
    alert_rule_test:
      - {eval_time: 4m, alertname: RaftsmanClientBudgetRejects, exp_alerts: []}
      - eval_time: 5m
        alertname: RaftsmanClientBudgetRejects
        exp_alerts:
          - exp_labels: {severity: critical, namespace: a, instance: kafka-0, budget: offsets}
            exp_annotations: {summary: "kafka-0 rejects new offsets: raftsman health names the client and the setting", runbook: raftsman docs RaftsmanClientBudgetRejects}
      - {eval_time: 11m, alertname: RaftsmanClientBudgetRejects, exp_alerts: []}

  - name: recently active producers are evicted, and elsewhere only idle ones
    interval: 1m
    input_series:
      - {series: 'raftsman_established_producers_evicted_total{namespace="a", instance="kafka-0"}', values: 0x4 1}
      - {series: 'raftsman_established_producers_evicted_total{namespace="b", instance="kafka-0"}', values: 0x5}
      - {series: 'raftsman_producer_ids_evicted_total{namespace="b", instance="kafka-0"}', values: 0+100x5}
    alert_rule_test:
      - {eval_time: 4m, alertname: RaftsmanEstablishedProducersEvicted, exp_alerts: []}
      - eval_time: 5m
        alertname: RaftsmanEstablishedProducersEvicted
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, instance: kafka-0}
            exp_annotations: {summary: "kafka-0 evicts recently active producers, whose retries can be written twice: raise producer.ids.max.bytes", runbook: raftsman docs RaftsmanEstablishedProducersEvicted}

  - name: the partition budget fills
    interval: 1m
    input_series:
      - {series: 'raftsman_partition_budget_used_bytes{namespace="a", instance="kafka-0"}', values: 80x5}
      - {series: 'raftsman_partition_budget_used_bytes{namespace="b", instance="kafka-0"}', values: 75x5}
      - {series: 'raftsman_partition_budget_bytes{namespace="a", instance="kafka-0"}', values: 100x5}
      - {series: 'raftsman_partition_budget_bytes{namespace="b", instance="kafka-0"}', values: 100x5}
    alert_rule_test:
      - {eval_time: 4m, alertname: RaftsmanPartitionBudgetFills, exp_alerts: []}
      - eval_time: 5m
        alertname: RaftsmanPartitionBudgetFills
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, instance: kafka-0}
            exp_annotations: {summary: "The partition budget of kafka-0 is 80% full: delete topics, or raise partitions.max.bytes", runbook: raftsman docs RaftsmanPartitionBudgetFills}

  - name: file descriptors run out
    interval: 1m
    input_series:
      - {series: 'process_open_fds{namespace="a", instance="kafka-0"}', values: 95x5}
      - {series: 'process_open_fds{namespace="b", instance="kafka-0"}', values: 90x5}
      - {series: 'process_max_fds{namespace="a", instance="kafka-0"}', values: 100x5}
      - {series: 'process_max_fds{namespace="b", instance="kafka-0"}', values: 100x5}
      - {series: 'raftsman_node_ready{namespace="a", instance="kafka-0"}', values: 1x5}
      - {series: 'raftsman_node_ready{namespace="b", instance="kafka-0"}', values: 1x5}
    alert_rule_test:
      - {eval_time: 4m, alertname: RaftsmanFilesRunOut, exp_alerts: []}
      - eval_time: 5m
        alertname: RaftsmanFilesRunOut
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, instance: kafka-0}
            exp_annotations: {summary: "kafka-0 is close to its file descriptor limit", runbook: raftsman docs RaftsmanFilesRunOut}

  - name: connections near their half of the file descriptors
    interval: 1m
    input_series:
      - {series: 'kafka_server_socket_server_metrics_connections{namespace="a", instance="kafka-0", listener="A"}', values: 30x5}
      - {series: 'kafka_server_socket_server_metrics_connections{namespace="a", instance="kafka-0", listener="B"}', values: 11x5}
      - {series: 'kafka_server_socket_server_metrics_connections{namespace="b", instance="kafka-0", listener="A"}', values: 40x5}
      - {series: 'process_open_fds{namespace="a", instance="kafka-0"}', values: 50x5}
      - {series: 'process_max_fds{namespace="a", instance="kafka-0"}', values: 100x5}
      - {series: 'process_max_fds{namespace="b", instance="kafka-0"}', values: 100x5}
      - {series: 'raftsman_node_ready{namespace="a", instance="kafka-0"}', values: 1x5}
      - {series: 'raftsman_node_ready{namespace="b", instance="kafka-0"}', values: 1x5}
    alert_rule_test:
      - eval_time: 5m
        alertname: RaftsmanFilesRunOut
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, instance: kafka-0}
            exp_annotations: {summary: "kafka-0 is close to its file descriptor limit", runbook: raftsman docs RaftsmanFilesRunOut}

  - name: a failed application is a warning, but throwaway and forgotten groups are only information
    interval: 1m
    input_series:
      - {series: 'raftsman_consumergroup_idle_seconds{namespace="a", instance="kafka-0", consumergroup="billing"}', values: 0x40 60+60x30}
      - {series: 'kafka_consumergroup_lag_seconds{namespace="a", instance="kafka-0", consumergroup="billing", topic="orders", partition="0"}', values: 900x70}
      - {series: 'raftsman_consumergroup_idle_seconds{namespace="a", instance="kafka-0", consumergroup="throwaway"}', values: 0x5 60+60x65}
      - {series: 'kafka_consumergroup_lag_seconds{namespace="a", instance="kafka-0", consumergroup="throwaway", topic="orders", partition="0"}', values: 900x70}
      - {series: 'raftsman_consumergroup_idle_seconds{namespace="a", instance="kafka-0", consumergroup="forgotten"}', values: 90000+60x70}
      - {series: 'kafka_consumergroup_lag_seconds{namespace="a", instance="kafka-0", consumergroup="forgotten", topic="orders", partition="0"}', values: 900x70}
      - {series: 'raftsman_consumergroup_offset_out_of_range{namespace="a", instance="kafka-0", consumergroup="forgotten", topic="orders", partition="0"}', values: 1x70}
    alert_rule_test:
      - eval_time: 70m
        alertname: RaftsmanConsumerOutOfRange
        exp_alerts:
          - exp_labels: {severity: info, abandoned: "true", namespace: a, consumergroup: forgotten, topic: orders}
            exp_annotations: {summary: "The offset of group forgotten in orders is out of range, so it may have missed records: see raftsman groups describe", runbook: raftsman docs RaftsmanConsumerOutOfRange}
      - eval_time: 70m
        alertname: RaftsmanConsumerBehind
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, consumergroup: billing, topic: orders}
            exp_annotations: {summary: "Consumer lag: group billing is 15m 0s behind in orders", runbook: raftsman docs RaftsmanConsumerBehind}
          - exp_labels: {severity: info, abandoned: "true", namespace: a, consumergroup: throwaway, topic: orders}
            exp_annotations: {summary: "Consumer lag: group throwaway is 15m 0s behind in orders", runbook: raftsman docs RaftsmanConsumerBehind}
          - exp_labels: {severity: info, abandoned: "true", namespace: a, consumergroup: forgotten, topic: orders}
            exp_annotations: {summary: "Consumer lag: group forgotten is 15m 0s behind in orders", runbook: raftsman docs RaftsmanConsumerBehind}

  - name: only a stopped group's unknown lag is reported
    interval: 1m
    input_series:
      - {series: 'raftsman_consumergroup_uncommitted_records{namespace="a", instance="kafka-0", consumergroup="crashed", topic="orders", partition="1"}', values: 500x15}
      - {series: 'raftsman_consumergroup_idle_seconds{namespace="a", instance="kafka-0", consumergroup="crashed"}', values: 0+60x15}
      - {series: 'raftsman_consumergroup_uncommitted_records{namespace="a", instance="kafka-0", consumergroup="running", topic="orders", partition="1"}', values: 500x15}
      - {series: 'raftsman_consumergroup_idle_seconds{namespace="a", instance="kafka-0", consumergroup="running"}', values: 0x15}
      - {series: 'raftsman_consumergroup_uncommitted_records{namespace="a", instance="kafka-0", consumergroup="known", topic="orders", partition="1"}', values: 500x15}
      - {series: 'kafka_consumergroup_lag{namespace="a", instance="kafka-0", consumergroup="known", topic="orders", partition="1"}', values: 500x15}
      - {series: 'raftsman_consumergroup_idle_seconds{namespace="a", instance="kafka-0", consumergroup="known"}', values: 0+60x15}
    alert_rule_test:
      - {eval_time: 14m, alertname: RaftsmanConsumerLagUnknown, exp_alerts: []}
      - eval_time: 15m
        alertname: RaftsmanConsumerLagUnknown
        exp_alerts:
          - exp_labels: {severity: info, namespace: a, consumergroup: crashed, topic: orders}
            exp_annotations: {summary: "Stopped group crashed may have up to 500 unread records in partitions of orders without a committed offset", runbook: raftsman docs RaftsmanConsumerLagUnknown}

  - name: an application crashes again and again before its first commit
    interval: 1m
    input_series:
      - {series: 'raftsman_consumergroup_uncommitted_records{namespace="a", instance="kafka-0", consumergroup="crashing", topic="orders", partition="1"}', values: 500x15}
      - {series: 'raftsman_consumergroup_idle_seconds{namespace="a", instance="kafka-0", consumergroup="crashing"}', values: 4 0 3 1 4 0 2 0 4 1 3 0 4 0 2 1}
    alert_rule_test:
      - eval_time: 12m
        alertname: RaftsmanConsumerLagUnknown
        exp_alerts:
          - exp_labels: {severity: info, namespace: a, consumergroup: crashing, topic: orders}
            exp_annotations: {summary: "Stopped group crashing may have up to 500 unread records in partitions of orders without a committed offset", runbook: raftsman docs RaftsmanConsumerLagUnknown}

  - name: an application that has been down for more than a day is still a warning
    interval: 4m
    input_series:
      - {series: 'raftsman_consumergroup_idle_seconds{namespace="a", instance="kafka-0", consumergroup="billing"}', values: 0x10 240+240x380}
      - {series: 'kafka_consumergroup_lag_seconds{namespace="a", instance="kafka-0", consumergroup="billing", topic="orders", partition="0"}', values: 900x390}
    alert_rule_test:
      - eval_time: 26h
        alertname: RaftsmanConsumerBehind
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, consumergroup: billing, topic: orders}
            exp_annotations: {summary: "Consumer lag: group billing is 15m 0s behind in orders", runbook: raftsman docs RaftsmanConsumerBehind}

  - name: a budget has no room for a failover, and lag is missing
    interval: 1m
    input_series:
      - {series: 'raftsman_memory_budget_failover_ratio{namespace="a", instance="kafka-0", budget="groups"}', values: 1.2x15}
      - {series: 'raftsman_memory_budget_failover_ratio{namespace="a", instance="kafka-0", budget="offsets"}', values: 0.75x15}
      - {series: 'raftsman_consumergroup_omitted_offsets{namespace="a", instance="kafka-0", cause="unavailable"}', values: 7x15}
      - {series: 'raftsman_consumergroup_omitted_offsets{namespace="a", instance="kafka-0", cause="limit"}', values: 9x15}
    alert_rule_test:
      - {eval_time: 14m, alertname: RaftsmanClientBudgetLacksReserve, exp_alerts: []}
      - eval_time: 15m
        alertname: RaftsmanClientBudgetLacksReserve
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, instance: kafka-0, budget: groups}
            exp_annotations: {summary: "If another broker stops, the groups budget of kafka-0 will be 120% full: see raftsman health", runbook: raftsman docs RaftsmanClientBudgetLacksReserve}
      - {eval_time: 14m, alertname: RaftsmanConsumerLagOmitted, exp_alerts: []}
      - eval_time: 15m
        alertname: RaftsmanConsumerLagOmitted
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, instance: kafka-0, cause: unavailable}
            exp_annotations: {summary: "kafka-0 cannot measure the lag of 7 offsets, because their leaders do not respond", runbook: raftsman docs RaftsmanConsumerLagOmitted}

  - name: omitted lag matters only if it may belong to groups in use
    interval: 1m
    input_series:
      - {series: 'raftsman_consumergroup_omitted_offsets{namespace="a", instance="kafka-0", cause="timeout"}', values: 7x15}
      - {series: 'raftsman_consumergroup_idle_seconds{namespace="a", instance="kafka-0", consumergroup="billing"}', values: 0x15}
      - {series: 'raftsman_consumergroup_omitted_offsets{namespace="a", instance="kafka-1", cause="limit"}', values: 9x15}
      - {series: 'raftsman_consumergroup_idle_seconds{namespace="a", instance="kafka-1", consumergroup="shop"}', values: 0x15}
      - {series: 'raftsman_consumergroup_idle_seconds{namespace="a", instance="kafka-1", consumergroup="forgotten"}', values: 600+60x15}
    alert_rule_test:
      - {eval_time: 14m, alertname: RaftsmanConsumerLagTruncated, exp_alerts: []}
      - eval_time: 15m
        alertname: RaftsmanConsumerLagTruncated
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, instance: kafka-0}
            exp_annotations: {summary: "kafka-0 omits the lag of 7 offsets, probably also of groups in use: adjust the metrics.lag.* settings", runbook: raftsman docs RaftsmanConsumerLagTruncated}
