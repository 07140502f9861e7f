# Apart from the other cases, because of its evaluation interval.
rule_files: [../../../deploy/metrics/alerts.yml]
evaluation_interval: 30m
tests:
  - name: a cluster with another job name stays down for more than a day
    interval: 30m
    input_series:
      - {series: 'up{job="kafka", instance="n1"}', values: 1x1 0x60}
      - {series: 'raftsman_node_ready{job="kafka", instance="n1"}', values: 1x1 stale}
      - {series: 'raftsman_cluster_info{job="kafka", instance="n1", raftsman_cluster_id="A"}', values: 1x1 stale}
    alert_rule_test:
      - eval_time: 26h
        alertname: RaftsmanClusterDown
        exp_alerts:
          - exp_labels: {severity: critical, job: kafka, raftsman_cluster_id: A}
            exp_annotations: {summary: "No node of the cluster can be scraped", runbook: raftsman docs RaftsmanClusterDown}
