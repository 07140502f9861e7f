# Clusters are told apart by the ID that their nodes report, whatever their scrape labels are.
rule_files: [../../../deploy/metrics/alerts.yml]
tests:
  - name: one healthy cluster with a job for each role
    interval: 1m
    input_series:
      - {series: 'up{job="controllers", instance="c1"}', values: 1x10}
      - {series: 'raftsman_node_ready{job="controllers", instance="c1"}', values: 1x10}
      - {series: 'raftsman_cluster_info{job="controllers", instance="c1", raftsman_cluster_id="A"}', values: 1x10}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="controllers", instance="c1"}', values: 1x10}
      - {series: 'kafka_controller_kafkacontroller_activebrokercount{job="controllers", instance="c1"}', values: 2x10}
      - {series: 'kafka_controller_kafkacontroller_fencedbrokercount{job="controllers", instance="c1"}', values: 0x10}
      - {series: 'up{job="brokers", instance="b1"}', values: 1x10}
      - {series: 'raftsman_node_ready{job="brokers", instance="b1"}', values: 1x10}
      - {series: 'raftsman_cluster_info{job="brokers", instance="b1", raftsman_cluster_id="A"}', values: 1x10}
      - {series: 'kafka_server_kafkaserver_brokerstate{job="brokers", instance="b1"}', values: 3x10}
      - {series: 'up{job="brokers", instance="b2"}', values: 1x10}
      - {series: 'raftsman_node_ready{job="brokers", instance="b2"}', values: 1x10}
      - {series: 'raftsman_cluster_info{job="brokers", instance="b2", raftsman_cluster_id="A"}', values: 1x10}
      - {series: 'kafka_server_kafkaserver_brokerstate{job="brokers", instance="b2"}', values: 3x10}
    promql_expr_test:
      - {eval_time: 10m, expr: 'max_over_time(ALERTS{alertstate="firing"}[10m])', exp_samples: []}

  - name: one healthy cluster whose nodes differ in job, cluster or namespace
    interval: 1m
    input_series:
      - {series: 'up{job="a", instance="n1"}', values: 1x10}
      - {series: 'raftsman_node_ready{job="a", instance="n1"}', values: 1x10}
      - {series: 'raftsman_cluster_info{job="a", instance="n1", raftsman_cluster_id="A"}', values: 1x10}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="a", instance="n1"}', values: 1x10}
      - {series: 'kafka_controller_kafkacontroller_activebrokercount{job="a", instance="n1"}', values: 4x10}
      - {series: 'kafka_controller_kafkacontroller_fencedbrokercount{job="a", instance="n1"}', values: 0x10}
      - {series: 'kafka_server_kafkaserver_brokerstate{job="a", instance="n1"}', values: 3x10}
      - {series: 'up{job="b", instance="n2"}', values: 1x10}
      - {series: 'raftsman_node_ready{job="b", instance="n2"}', values: 1x10}
      - {series: 'raftsman_cluster_info{job="b", instance="n2", raftsman_cluster_id="A"}', values: 1x10}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="b", instance="n2"}', values: 0x10}
      - {series: 'kafka_server_kafkaserver_brokerstate{job="b", instance="n2"}', values: 3x10}
      - {series: 'up{job="a", cluster="west", instance="n3"}', values: 1x10}
      - {series: 'raftsman_node_ready{job="a", cluster="west", instance="n3"}', values: 1x10}
      - {series: 'raftsman_cluster_info{job="a", cluster="west", instance="n3", raftsman_cluster_id="A"}', values: 1x10}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="a", cluster="west", instance="n3"}', values: 0x10}
      - {series: 'kafka_server_kafkaserver_brokerstate{job="a", cluster="west", instance="n3"}', values: 3x10}
      - {series: 'up{job="a", namespace="b", instance="n4"}', values: 1x10}
      - {series: 'raftsman_node_ready{job="a", namespace="b", instance="n4"}', values: 1x10}
      - {series: 'raftsman_cluster_info{job="a", namespace="b", instance="n4", raftsman_cluster_id="A"}', values: 1x10}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="a", namespace="b", instance="n4"}', values: 0x10}
      - {series: 'kafka_server_kafkaserver_brokerstate{job="a", namespace="b", instance="n4"}', values: 3x10}
    promql_expr_test:
      - {eval_time: 10m, expr: 'max_over_time(ALERTS{alertstate="firing"}[10m])', exp_samples: []}

  - name: two healthy clusters in one job, without labels
    interval: 1m
    input_series:
      - {series: 'up{job="raftsman", instance="a1"}', values: 1x10}
      - {series: 'raftsman_node_ready{job="raftsman", instance="a1"}', values: 1x10}
      - {series: 'raftsman_cluster_info{job="raftsman", instance="a1", raftsman_cluster_id="A"}', values: 1x10}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="raftsman", instance="a1"}', values: 1x10}
      - {series: 'kafka_controller_kafkacontroller_activebrokercount{job="raftsman", instance="a1"}', values: 1x10}
      - {series: 'kafka_controller_kafkacontroller_fencedbrokercount{job="raftsman", instance="a1"}', values: 0x10}
      - {series: 'kafka_server_kafkaserver_brokerstate{job="raftsman", instance="a1"}', values: 3x10}
      - {series: 'up{job="raftsman", instance="b1"}', values: 1x10}
      - {series: 'raftsman_node_ready{job="raftsman", instance="b1"}', values: 1x10}
      - {series: 'raftsman_cluster_info{job="raftsman", instance="b1", raftsman_cluster_id="B"}', values: 1x10}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="raftsman", instance="b1"}', values: 1x10}
      - {series: 'kafka_controller_kafkacontroller_activebrokercount{job="raftsman", instance="b1"}', values: 1x10}
      - {series: 'kafka_controller_kafkacontroller_fencedbrokercount{job="raftsman", instance="b1"}', values: 0x10}
      - {series: 'kafka_server_kafkaserver_brokerstate{job="raftsman", instance="b1"}', values: 3x10}
    promql_expr_test:
      - {eval_time: 10m, expr: 'max_over_time(ALERTS{alertstate="firing"}[10m])', exp_samples: []}

  - name: one rack is down, and another has disappeared
    interval: 1m
    input_series:
      - {series: 'up{job="a", instance="n1"}', values: 1x10}
      - {series: 'raftsman_node_ready{job="a", instance="n1"}', values: 1x10}
      - {series: 'raftsman_cluster_info{job="a", instance="n1", raftsman_cluster_id="A"}', values: 1x10}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="a", instance="n1"}', values: 1x10}
      - {series: 'up{job="b", instance="n2"}', values: 1x4 0x15}
      - {series: 'raftsman_node_ready{job="b", instance="n2"}', values: 1x4 stale}
      - {series: 'raftsman_cluster_info{job="b", instance="n2", raftsman_cluster_id="A"}', values: 1x4 stale}
      - {series: 'up{job="c", instance="n3"}', values: 1x4 stale}
      - {series: 'raftsman_node_ready{job="c", instance="n3"}', values: 1x4 stale}
      - {series: 'raftsman_cluster_info{job="c", instance="n3", raftsman_cluster_id="A"}', values: 1x4 stale}
    promql_expr_test:
      - {eval_time: 10m, expr: 'max_over_time(ALERTS{alertstate="firing", severity="critical"}[10m])', exp_samples: []}

  - name: a target is added before its node runs
    interval: 1m
    input_series:
      - {series: 'up{job="a", instance="n1"}', values: 1x10}
      - {series: 'raftsman_node_ready{job="a", instance="n1"}', values: 1x10}
      - {series: 'raftsman_cluster_info{job="a", instance="n1", raftsman_cluster_id="A"}', values: 1x10}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="a", instance="n1"}', values: 1x10}
      - {series: 'up{job="raftsman", instance="n2"}', values: 0x10}
    promql_expr_test:
      - {eval_time: 10m, expr: 'max_over_time(ALERTS{alertstate="firing", severity="critical"}[10m])', exp_samples: []}

  - name: a cluster got its name before these rules were first evaluated
    interval: 20s
    input_series:
      - {series: 'up{job="raftsman", instance="n1"}', values: _ 1 stale}
      - {series: 'raftsman_node_ready{job="raftsman", instance="n1"}', values: _ 1 stale}
      - {series: 'up{job="raftsman", raftsman_cluster="a", instance="n1"}', values: _x2 1x30}
      - {series: 'raftsman_node_ready{job="raftsman", raftsman_cluster="a", instance="n1"}', values: _x2 1x30}
      - {series: 'raftsman_cluster_info{job="raftsman", raftsman_cluster="a", instance="n1", raftsman_cluster_id="A"}', values: _x2 1x30}
    promql_expr_test:
      - {eval_time: 10m, expr: 'max_over_time(ALERTS{alertstate="firing"}[10m])', exp_samples: []}

  - name: a new node has not joined yet
    interval: 1m
    input_series:
      - {series: 'up{job="a", instance="n1"}', values: 1x10}
      - {series: 'raftsman_node_ready{job="a", instance="n1"}', values: 1x10}
      - {series: 'raftsman_cluster_info{job="a", instance="n1", raftsman_cluster_id="A"}', values: 1x10}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="a", instance="n1"}', values: 1x10}
      - {series: 'up{job="b", instance="n3"}', values: 1x10}
      - {series: 'raftsman_node_ready{job="b", instance="n3"}', values: 0x10}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="b", instance="n3"}', values: 0x10}
    promql_expr_test:
      - {eval_time: 10m, expr: 'max_over_time(ALERTS{alertstate="firing", severity="critical"}[10m])', exp_samples: []}

  - name: a cluster with a job for each rack is down, and another in the same job is not
    interval: 1m
    input_series:
      - {series: 'up{job="a", instance="a1"}', values: 1x4 0x15}
      - {series: 'raftsman_node_ready{job="a", instance="a1"}', values: 1x4 stale}
      - {series: 'raftsman_cluster_info{job="a", instance="a1", raftsman_cluster_id="A"}', values: 1x4 stale}
      - {series: 'up{job="b", instance="a2"}', values: 1x4 0x15}
      - {series: 'raftsman_node_ready{job="b", instance="a2"}', values: 1x4 stale}
      - {series: 'raftsman_cluster_info{job="b", instance="a2", raftsman_cluster_id="A"}', values: 1x4 stale}
      - {series: 'up{job="a", instance="b1"}', values: 1x10}
      - {series: 'raftsman_node_ready{job="a", instance="b1"}', values: 1x10}
      - {series: 'raftsman_cluster_info{job="a", instance="b1", raftsman_cluster_id="B"}', values: 1x10}
    alert_rule_test:
      - eval_time: 10m
        alertname: RaftsmanClusterDown
        exp_alerts:
          - exp_labels: {severity: critical, job: a, raftsman_cluster_id: A}
            exp_annotations: {summary: "No node of the cluster can be scraped", runbook: raftsman docs RaftsmanClusterDown}
          - exp_labels: {severity: critical, job: b, raftsman_cluster_id: A}
            exp_annotations: {summary: "No node of the cluster can be scraped", runbook: raftsman docs RaftsmanClusterDown}
      - {eval_time: 10m, alertname: RaftsmanClusterMissing, exp_alerts: []}

  - name: one of two clusters in a job has disappeared
    interval: 1m
    input_series:
      - {series: 'up{job="raftsman", instance="a1"}', values: 1x4 stale}
      - {series: 'raftsman_node_ready{job="raftsman", instance="a1"}', values: 1x4 stale}
      - {series: 'raftsman_cluster_info{job="raftsman", instance="a1", raftsman_cluster_id="A"}', values: 1x4 stale}
      - {series: 'up{job="raftsman", instance="b1"}', values: 1x10}
      - {series: 'raftsman_node_ready{job="raftsman", instance="b1"}', values: 1x10}
      - {series: 'raftsman_cluster_info{job="raftsman", instance="b1", raftsman_cluster_id="B"}', values: 1x10}
    alert_rule_test:
      - eval_time: 10m
        alertname: RaftsmanClusterMissing
        exp_alerts:
          - exp_labels: {severity: critical, job: raftsman, raftsman_cluster_id: A}
            exp_annotations: {summary: "All scrape targets of the cluster have disappeared: if it was removed on purpose, silence this alert for a day", runbook: raftsman docs RaftsmanClusterMissing}

  - name: the only cluster has disappeared
    interval: 1m
    input_series:
      - {series: 'up{job="raftsman", instance="a1"}', values: 1x4 stale}
      - {series: 'raftsman_node_ready{job="raftsman", instance="a1"}', values: 1x4 stale}
      - {series: 'raftsman_cluster_info{job="raftsman", instance="a1", raftsman_cluster_id="A"}', values: _x2 1x2 stale}
    alert_rule_test:
      - eval_time: 10m
        alertname: RaftsmanClusterMissing
        exp_alerts:
          - exp_labels: {severity: critical, job: raftsman, raftsman_cluster_id: A}
            exp_annotations: {summary: "All scrape targets of the cluster have disappeared: if it was removed on purpose, silence this alert for a day", runbook: raftsman docs RaftsmanClusterMissing}

  - name: a cluster is created again on fewer of the same targets, and then goes down
    interval: 1m
    input_series:
      - {series: 'up{job="raftsman", instance="n1"}', values: 1x9 0x5}
      - {series: 'raftsman_node_ready{job="raftsman", instance="n1"}', values: 1x9 stale}
      - {series: 'raftsman_cluster_info{job="raftsman", instance="n1", raftsman_cluster_id="B"}', values: _x5 1x4 stale}
      - {series: 'raftsman_cluster_info{job="raftsman", instance="n1", raftsman_cluster_id="A"}', values: 1x4 stale}
      - {series: 'up{job="raftsman", instance="n2"}', values: 1x4 stale}
      - {series: 'raftsman_node_ready{job="raftsman", instance="n2"}', values: 1x4 stale}
      - {series: 'raftsman_cluster_info{job="raftsman", instance="n2", raftsman_cluster_id="A"}', values: 1x4 stale}
    alert_rule_test:
      - {eval_time: 9m, alertname: RaftsmanClusterMissing, exp_alerts: []}
      - eval_time: 12m
        alertname: RaftsmanClusterDown
        exp_alerts:
          - exp_labels: {severity: critical, job: raftsman, raftsman_cluster_id: B}
            exp_annotations: {summary: "No node of the cluster can be scraped", runbook: raftsman docs RaftsmanClusterDown}

  - name: a job is renamed
    interval: 1m
    input_series:
      - {series: 'up{job="a", instance="n1"}', values: 1x4 stale}
      - {series: 'raftsman_node_ready{job="a", instance="n1"}', values: 1x4 stale}
      - {series: 'raftsman_cluster_info{job="a", instance="n1", raftsman_cluster_id="A"}', values: 1x4 stale}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="a", instance="n1"}', values: 1x4 stale}
      - {series: 'up{job="b", instance="n1"}', values: _x5 1x5}
      - {series: 'raftsman_node_ready{job="b", instance="n1"}', values: _x5 1x5}
      - {series: 'raftsman_cluster_info{job="b", instance="n1", raftsman_cluster_id="A"}', values: _x5 1x5}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="b", instance="n1"}', values: _x5 1x5}
    promql_expr_test:
      - {eval_time: 10m, expr: 'max_over_time(ALERTS{alertstate="firing"}[10m])', exp_samples: []}

  - name: a cluster with a job for each rack has no active controller, and another has
    interval: 1m
    input_series:
      - {series: 'up{job="a", instance="a1"}', values: 1x10}
      - {series: 'raftsman_node_ready{job="a", instance="a1"}', values: 1x10}
      - {series: 'raftsman_cluster_info{job="a", instance="a1", raftsman_cluster_id="A"}', values: 1x10}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="a", instance="a1"}', values: 1x4 0x5}
      - {series: 'up{job="b", instance="a2"}', values: 1x10}
      - {series: 'raftsman_node_ready{job="b", instance="a2"}', values: 1x10}
      - {series: 'raftsman_cluster_info{job="b", instance="a2", raftsman_cluster_id="A"}', values: 1x10}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="b", instance="a2"}', values: 0x10}
      - {series: 'up{job="a", instance="b1"}', values: 1x10}
      - {series: 'raftsman_node_ready{job="a", instance="b1"}', values: 1x10}
      - {series: 'raftsman_cluster_info{job="a", instance="b1", raftsman_cluster_id="B"}', values: 1x10}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="a", instance="b1"}', values: 1x10}
    alert_rule_test:
      - eval_time: 10m
        alertname: RaftsmanNoController
        exp_alerts:
          - exp_labels: {severity: critical, job: a, raftsman_cluster_id: A}
            exp_annotations: {summary: "There is no active controller: topics cannot be changed, and leaders that die are not replaced", runbook: raftsman docs RaftsmanNoController}
          - exp_labels: {severity: critical, job: b, raftsman_cluster_id: A}
            exp_annotations: {summary: "There is no active controller: topics cannot be changed, and leaders that die are not replaced", runbook: raftsman docs RaftsmanNoController}

  - name: the job of the controllers is down, and the brokers respond
    interval: 1m
    input_series:
      - {series: 'up{job="controllers", instance="c1"}', values: 1x4 0x15}
      - {series: 'raftsman_node_ready{job="controllers", instance="c1"}', values: 1x4 stale}
      - {series: 'raftsman_cluster_info{job="controllers", instance="c1", raftsman_cluster_id="A"}', values: 1x4 stale}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="controllers", instance="c1"}', values: 1x4 stale}
      - {series: 'up{job="brokers", instance="b1"}', values: 1x10}
      - {series: 'raftsman_node_ready{job="brokers", instance="b1"}', values: 1x10}
      - {series: 'raftsman_cluster_info{job="brokers", instance="b1", raftsman_cluster_id="A"}', values: 1x10}
    alert_rule_test:
      - eval_time: 10m
        alertname: RaftsmanNoController
        exp_alerts:
          - exp_labels: {severity: critical, job: brokers, raftsman_cluster_id: A}
            exp_annotations: {summary: "There is no active controller: topics cannot be changed, and leaders that die are not replaced", runbook: raftsman docs RaftsmanNoController}
      - {eval_time: 10m, alertname: RaftsmanClusterDown, exp_alerts: []}

  - name: relabeling adds a label to Kafka's metrics only
    interval: 1m
    input_series:
      - {series: 'up{job="raftsman", instance="n1"}', values: 1x10}
      - {series: 'raftsman_node_ready{job="raftsman", instance="n1"}', values: 1x10}
      - {series: 'raftsman_cluster_info{job="raftsman", instance="n1", raftsman_cluster_id="A"}', values: 1x10}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="raftsman", team="data", instance="n1"}', values: 1x4 0x5}
    alert_rule_test:
      - {eval_time: 5m, alertname: RaftsmanNoController, exp_alerts: []}
      - eval_time: 10m
        alertname: RaftsmanNoController
        exp_alerts:
          - exp_labels: {severity: critical, job: raftsman}
            exp_annotations: {summary: "There is no active controller: topics cannot be changed, and leaders that die are not replaced", runbook: raftsman docs RaftsmanNoController}

  - name: all targets of the brokers have disappeared, and the controllers remain
    interval: 1m
    input_series:
      - {series: 'up{job="controllers", instance="c1"}', values: 1x10}
      - {series: 'raftsman_node_ready{job="controllers", instance="c1"}', values: 1x10}
      - {series: 'raftsman_cluster_info{job="controllers", instance="c1", raftsman_cluster_id="A"}', values: 1x10}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="controllers", instance="c1"}', values: 1x10}
      - {series: 'kafka_controller_kafkacontroller_activebrokercount{job="controllers", instance="c1"}', values: 1x10}
      - {series: 'kafka_controller_kafkacontroller_fencedbrokercount{job="controllers", instance="c1"}', values: 0x10}
      - {series: 'up{job="brokers", instance="b1"}', values: 1x4 stale}
      - {series: 'raftsman_node_ready{job="brokers", instance="b1"}', values: 1x4 stale}
      - {series: 'raftsman_cluster_info{job="brokers", instance="b1", raftsman_cluster_id="A"}', values: 1x4 stale}
      - {series: 'kafka_server_kafkaserver_brokerstate{job="brokers", instance="b1"}', values: 3x4 stale}
    alert_rule_test:
      - {eval_time: 9m, alertname: RaftsmanNodeMissing, exp_alerts: []}
      - eval_time: 10m
        alertname: RaftsmanNodeMissing
        exp_alerts:
          - exp_labels: {severity: warning, job: controllers, raftsman_cluster_id: A}
            exp_annotations: {summary: "A broker or controller has no scrape target: raftsman health shows whether it is running", runbook: raftsman docs RaftsmanNodeMissing}

  - name: a broker's target has disappeared, and a target of another product is down
    interval: 1m
    input_series:
      - {series: 'up{job="pods", instance="n1"}', values: 1x10}
      - {series: 'raftsman_node_ready{job="pods", instance="n1"}', values: 1x10}
      - {series: 'raftsman_cluster_info{job="pods", instance="n1", raftsman_cluster_id="A"}', values: 1x10}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="pods", instance="n1"}', values: 1x10}
      - {series: 'kafka_controller_kafkacontroller_activebrokercount{job="pods", instance="n1"}', values: 2x10}
      - {series: 'kafka_controller_kafkacontroller_fencedbrokercount{job="pods", instance="n1"}', values: 0x10}
      - {series: 'kafka_server_kafkaserver_brokerstate{job="pods", instance="n1"}', values: 3x10}
      - {series: 'up{job="pods", instance="web"}', values: 0x10}
    alert_rule_test:
      - eval_time: 10m
        alertname: RaftsmanNodeMissing
        exp_alerts:
          - exp_labels: {severity: warning, job: pods, raftsman_cluster_id: A}
            exp_annotations: {summary: "A broker or controller has no scrape target: raftsman health shows whether it is running", runbook: raftsman docs RaftsmanNodeMissing}

  - name: two clusters have the same ID
    interval: 1m
    input_series:
      - {series: 'up{job="a", instance="a1"}', values: 1x10}
      - {series: 'raftsman_node_ready{job="a", instance="a1"}', values: 1x10}
      - {series: 'raftsman_cluster_info{job="a", instance="a1", raftsman_cluster_id="A"}', values: 1x10}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="a", instance="a1"}', values: 1x10}
      - {series: 'up{job="b", instance="b1"}', values: 1x10}
      - {series: 'raftsman_node_ready{job="b", instance="b1"}', values: 1x10}
      - {series: 'raftsman_cluster_info{job="b", instance="b1", raftsman_cluster_id="A"}', values: 1x10}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="b", instance="b1"}', values: 1x10}
    alert_rule_test:
      - {eval_time: 9m, alertname: RaftsmanSeveralControllers, exp_alerts: []}
      - eval_time: 10m
        alertname: RaftsmanSeveralControllers
        exp_alerts:
          - exp_labels: {severity: warning, job: a, raftsman_cluster_id: A}
            exp_annotations: {summary: "Several controllers are active: give each cluster its own raftsman_cluster label, or run raftsman health if there should be one cluster", runbook: raftsman docs RaftsmanSeveralControllers}
          - exp_labels: {severity: warning, job: b, raftsman_cluster_id: A}
            exp_annotations: {summary: "Several controllers are active: give each cluster its own raftsman_cluster label, or run raftsman health if there should be one cluster", runbook: raftsman docs RaftsmanSeveralControllers}
    promql_expr_test:
      - {eval_time: 10m, expr: 'max_over_time(ALERTS{alertstate="firing", severity="critical"}[10m])', exp_samples: []}

  - name: two named clusters have the same ID, and one goes down
    interval: 1m
    input_series:
      - {series: 'up{job="raftsman", raftsman_cluster="a", instance="a1"}', values: 1x4 0x15}
      - {series: 'raftsman_node_ready{job="raftsman", raftsman_cluster="a", instance="a1"}', values: 1x4 stale}
      - {series: 'raftsman_cluster_info{job="raftsman", raftsman_cluster="a", instance="a1", raftsman_cluster_id="A"}', values: 1x4 stale}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="raftsman", raftsman_cluster="a", instance="a1"}', values: 1x4 stale}
      - {series: 'up{job="raftsman", raftsman_cluster="b", instance="b1"}', values: 1x10}
      - {series: 'raftsman_node_ready{job="raftsman", raftsman_cluster="b", instance="b1"}', values: 1x10}
      - {series: 'raftsman_cluster_info{job="raftsman", raftsman_cluster="b", instance="b1", raftsman_cluster_id="A"}', values: 1x10}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="raftsman", raftsman_cluster="b", instance="b1"}', values: 1x10}
    alert_rule_test:
      - eval_time: 10m
        alertname: RaftsmanClusterDown
        exp_alerts:
          - exp_labels: {severity: critical, job: raftsman, raftsman_cluster: a, raftsman_cluster_id: A}
            exp_annotations: {summary: "No node of the cluster can be scraped", runbook: raftsman docs RaftsmanClusterDown}

  - name: the nodes of a named cluster have formed two clusters
    interval: 1m
    input_series:
      - {series: 'up{job="raftsman", raftsman_cluster="a", instance="n1"}', values: 1x10}
      - {series: 'raftsman_node_ready{job="raftsman", raftsman_cluster="a", instance="n1"}', values: 1x10}
      - {series: 'raftsman_cluster_info{job="raftsman", raftsman_cluster="a", instance="n1", raftsman_cluster_id="A"}', values: 1x10}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="raftsman", raftsman_cluster="a", instance="n1"}', values: 1x10}
      - {series: 'up{job="raftsman", raftsman_cluster="a", instance="n2"}', values: 1x10}
      - {series: 'raftsman_node_ready{job="raftsman", raftsman_cluster="a", instance="n2"}', values: 1x10}
      - {series: 'raftsman_cluster_info{job="raftsman", raftsman_cluster="a", instance="n2", raftsman_cluster_id="B"}', values: 1x10}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="raftsman", raftsman_cluster="a", instance="n2"}', values: 1x10}
    alert_rule_test:
      - eval_time: 10m
        alertname: RaftsmanSeveralControllers
        exp_alerts:
          - exp_labels: {severity: warning, job: raftsman, raftsman_cluster: a}
            exp_annotations: {summary: "Several controllers are active: give each cluster its own raftsman_cluster label, or run raftsman health if there should be one cluster", runbook: raftsman docs RaftsmanSeveralControllers}
