# Cluster links.
rule_files: [../../../deploy/metrics/alerts.yml]
tests:
  - name: a mirror partition fails
    interval: 1m
    input_series:
      - {series: 'raftsman_link_failed_partitions{namespace="a", instance="kafka-0", link="dr", topic="orders"}', values: 0x4 1}
      - {series: 'raftsman_link_failed_partitions{namespace="b", instance="kafka-0", link="dr", topic="orders"}', values: 0x5}
    alert_rule_test:
      - {eval_time: 4m, alertname: RaftsmanLinkFailed, exp_alerts: []}
      - eval_time: 5m
        alertname: RaftsmanLinkFailed
        exp_alerts:
          - exp_labels: {severity: critical, namespace: a, link: dr, topic: orders}
            exp_annotations: {summary: "Link dr has stopped copying orders: raftsman link describe shows the remedy", runbook: raftsman docs RaftsmanLinkFailed}

  - name: a link has a problem
    interval: 1m
    input_series:
      - {series: 'raftsman_link_problems{namespace="a", instance="kafka-0", link="dr"}', values: 1x5}
      - {series: 'raftsman_link_problems{namespace="b", instance="kafka-0", link="dr"}', values: 0x5}
    alert_rule_test:
      - {eval_time: 1m, alertname: RaftsmanLinkIncomplete, exp_alerts: []}
      - eval_time: 2m
        alertname: RaftsmanLinkIncomplete
        exp_alerts:
          - exp_labels: {severity: critical, namespace: a, instance: kafka-0, link: dr}
            exp_annotations: {summary: "Link dr leaves out topics, records or group offsets, or cannot read its source: raftsman link describe shows the cause", runbook: raftsman docs RaftsmanLinkIncomplete}

  - name: a link never compares its source
    interval: 1m
    input_series:
      - {series: 'raftsman_link_problems{namespace="a", instance="kafka-0", link="dr"}', values: NaN NaN NaN}
      - {series: 'raftsman_link_problems{namespace="b", instance="kafka-0", link="dr"}', values: NaN 0 0}
    alert_rule_test:
      - {eval_time: 1m, alertname: RaftsmanLinkIncomplete, exp_alerts: []}
      - eval_time: 2m
        alertname: RaftsmanLinkIncomplete
        exp_alerts:
          - exp_labels: {severity: critical, namespace: a, instance: kafka-0, link: dr}
            exp_annotations: {summary: "Link dr leaves out topics, records or group offsets, or cannot read its source: raftsman link describe shows the cause", runbook: raftsman docs RaftsmanLinkIncomplete}

  - name: a source is unreachable, and another cluster's link of that name is paused
    interval: 1m
    input_series:
      - {series: 'raftsman_link_last_response_age_seconds{namespace="a", instance="kafka-0", link="dr", topic="orders"}', values: 0+60x10}
      - {series: 'raftsman_link_last_response_age_seconds{namespace="b", instance="kafka-0", link="dr", topic="orders"}', values: 0+60x10}
      - {series: 'raftsman_link_partitions{namespace="a", instance="kafka-0", link="dr", topic="orders", state="unavailable"}', values: 1x10}
      - {series: 'raftsman_link_partitions{namespace="b", instance="kafka-0", link="dr", topic="orders", state="paused"}', values: 1x10}
    alert_rule_test:
      - {eval_time: 2m, alertname: RaftsmanLinkSourceUnavailable, exp_alerts: []}
      - eval_time: 3m
        alertname: RaftsmanLinkSourceUnavailable
        exp_alerts:
          - exp_labels: {severity: critical, namespace: a, link: dr}
            exp_annotations: {summary: "Link dr has been unable to fetch from its source for 3m 0s", runbook: raftsman docs RaftsmanLinkSourceUnavailable}
      - {eval_time: 10m, alertname: RaftsmanLinkCannotWrite, exp_alerts: []}

  - name: a source responds but nothing is copied, and another cluster's source is unreachable
    interval: 1m
    input_series:
      - {series: 'raftsman_link_partitions{namespace="a", instance="kafka-0", link="dr", topic="orders", state="unavailable"}', values: 1x5}
      - {series: 'raftsman_link_partitions{namespace="b", instance="kafka-0", link="dr", topic="orders", state="unavailable"}', values: 1x5}
      - {series: 'raftsman_link_last_response_age_seconds{namespace="a", instance="kafka-0", link="dr", topic="orders"}', values: 1x5}
      - {series: 'raftsman_link_last_response_age_seconds{namespace="b", instance="kafka-0", link="dr", topic="orders"}', values: 120x5}
    alert_rule_test:
      - {eval_time: 4m, alertname: RaftsmanLinkCannotWrite, exp_alerts: []}
      - eval_time: 5m
        alertname: RaftsmanLinkCannotWrite
        exp_alerts:
          - exp_labels: {severity: critical, namespace: a, link: dr, topic: orders}
            exp_annotations: {summary: "Link dr cannot copy orders: raftsman link describe shows the cause", runbook: raftsman docs RaftsmanLinkCannotWrite}

  - name: group offsets are not copied
    interval: 1m
    input_series:
      - {series: 'raftsman_link_last_sync_age_seconds{namespace="a", instance="kafka-0", link="dr"}', values: 0+60x6}
      - {series: 'raftsman_link_last_sync_age_seconds{namespace="b", instance="kafka-0", link="dr"}', values: 5x6}
    alert_rule_test:
      - {eval_time: 5m, alertname: RaftsmanLinkOffsetsOld, exp_alerts: []}
      - eval_time: 6m
        alertname: RaftsmanLinkOffsetsOld
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, instance: kafka-0, link: dr}
            exp_annotations: {summary: "Link dr has not copied group offsets or new topics for 6m 0s", runbook: raftsman docs RaftsmanLinkOffsetsOld}

  - name: the lag grows, and another is constant
    interval: 1m
    input_series:
      - {series: 'raftsman_link_lag_offsets{namespace="a", instance="kafka-0", link="dr", topic="orders"}', values: 0+100x45}
      - {series: 'raftsman_link_lag_offsets{namespace="b", instance="kafka-0", link="dr", topic="orders"}', values: 5000x45}
    alert_rule_test:
      - {eval_time: 20m, alertname: RaftsmanLinkLagGrows, exp_alerts: []}
      - eval_time: 45m
        alertname: RaftsmanLinkLagGrows
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, instance: kafka-0, link: dr, topic: orders}
            exp_annotations: {summary: "Link dr copies orders more slowly than the source receives records", runbook: raftsman docs RaftsmanLinkLagGrows}
