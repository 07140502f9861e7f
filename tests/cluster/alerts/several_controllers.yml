# Several active controllers in one cluster page after a minute.
rule_files: [../../../deploy/metrics/alerts.yml]
tests:
  - name: two active controllers have one cluster ID
    interval: 1m
    input_series:
      - {series: 'raftsman_node_ready{job="a", instance="n1"}', values: 1x10}
      - {series: 'raftsman_cluster_info{job="a", instance="n1", raftsman_cluster_id="A"}', values: 1x10}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="a", instance="n1"}', values: 1x10}
      - {series: 'kafka_server_raftmetrics_current_leader{job="a", instance="n1"}', values: 1x10}
      - {series: 'raftsman_node_ready{job="a", instance="n2"}', values: 1x10}
      - {series: 'raftsman_cluster_info{job="a", instance="n2", raftsman_cluster_id="A"}', values: 1x10}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="a", instance="n2"}', values: 0x4 1x5}
      - {series: 'kafka_server_raftmetrics_current_leader{job="a", instance="n2"}', values: 1x4 2x5}
    alert_rule_test:
      - {eval_time: 5m, alertname: RaftsmanNoController, exp_alerts: []}
      - eval_time: 6m
        alertname: RaftsmanNoController
        exp_alerts:
          - exp_labels: {severity: critical, job: a}
            exp_annotations: {summary: "Several controllers are active: run raftsman health", runbook: raftsman docs RaftsmanNoController}

  - name: a node leaves its cluster and forms another
    interval: 1m
    input_series:
      - {series: 'raftsman_node_ready{job="a", instance="n1"}', values: 1x10}
      - {series: 'raftsman_cluster_info{job="a", instance="n1", raftsman_cluster_id="A"}', values: 1x10}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="a", instance="n1"}', values: 1x10}
      - {series: 'kafka_server_raftmetrics_current_leader{job="a", instance="n1"}', values: 1x10}
      - {series: 'raftsman_node_ready{job="a", instance="n2"}', values: 1x10}
      - {series: 'raftsman_cluster_info{job="a", instance="n2", raftsman_cluster_id="A"}', values: 1x4 stale}
      - {series: 'raftsman_cluster_info{job="a", instance="n2", raftsman_cluster_id="B"}', values: _x5 1x5}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="a", instance="n2"}', values: 0x4 1x5}
      - {series: 'kafka_server_raftmetrics_current_leader{job="a", instance="n2"}', values: 1x4 2x5}
    alert_rule_test:
      - {eval_time: 5m, alertname: RaftsmanNoController, exp_alerts: []}
      - eval_time: 6m
        alertname: RaftsmanNoController
        exp_alerts:
          - exp_labels: {severity: critical, job: a}
            exp_annotations: {summary: "Several controllers are active: run raftsman health", runbook: raftsman docs RaftsmanNoController}

  - name: a new node of a named cluster forms another
    interval: 1m
    input_series:
      - {series: 'raftsman_node_ready{job="a", raftsman_cluster="x", instance="n1"}', values: 1x10}
      - {series: 'raftsman_cluster_info{job="a", raftsman_cluster="x", instance="n1", raftsman_cluster_id="A"}', values: 1x10}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="a", raftsman_cluster="x", instance="n1"}', values: 1x10}
      - {series: 'kafka_server_raftmetrics_current_leader{job="a", raftsman_cluster="x", instance="n1"}', values: 1x10}
      - {series: 'raftsman_node_ready{job="a", raftsman_cluster="x", instance="n2"}', values: 1x10}
      - {series: 'raftsman_cluster_info{job="a", raftsman_cluster="x", instance="n2", raftsman_cluster_id="B"}', values: _x5 1x5}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="a", raftsman_cluster="x", instance="n2"}', values: 0x4 1x5}
      - {series: 'kafka_server_raftmetrics_current_leader{job="a", raftsman_cluster="x", instance="n2"}', values: 1x4 2x5}
    alert_rule_test:
      - {eval_time: 5m, alertname: RaftsmanNoController, exp_alerts: []}
      - eval_time: 6m
        alertname: RaftsmanNoController
        exp_alerts:
          - exp_labels: {severity: critical, job: a, raftsman_cluster: x}
            exp_annotations: {summary: "Several controllers are active: run raftsman health", runbook: raftsman docs RaftsmanNoController}

  - name: a named cluster has an active controller in each of two jobs
    interval: 1m
    input_series:
      - {series: 'raftsman_node_ready{job="a", raftsman_cluster="x", instance="n1"}', values: 1x10}
      - {series: 'raftsman_cluster_info{job="a", raftsman_cluster="x", instance="n1", raftsman_cluster_id="A"}', values: 1x10}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="a", raftsman_cluster="x", instance="n1"}', values: 1x10}
      - {series: 'kafka_server_raftmetrics_current_leader{job="a", raftsman_cluster="x", instance="n1"}', values: 1x10}
      - {series: 'raftsman_node_ready{job="b", raftsman_cluster="x", instance="n2"}', values: 1x10}
      - {series: 'raftsman_cluster_info{job="b", raftsman_cluster="x", instance="n2", raftsman_cluster_id="A"}', values: 1x10}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="b", raftsman_cluster="x", instance="n2"}', values: 0x4 1x5}
      - {series: 'kafka_server_raftmetrics_current_leader{job="b", raftsman_cluster="x", instance="n2"}', values: 1x4 2x5}
    alert_rule_test:
      - {eval_time: 5m, alertname: RaftsmanNoController, exp_alerts: []}
      - eval_time: 6m
        alertname: RaftsmanNoController
        exp_alerts:
          - exp_labels: {severity: critical, job: a, raftsman_cluster: x}
            exp_annotations: {summary: "Several controllers are active: run raftsman health", runbook: raftsman docs RaftsmanNoController}
          - exp_labels: {severity: critical, job: b, raftsman_cluster: x}
            exp_annotations: {summary: "Several controllers are active: run raftsman health", runbook: raftsman docs RaftsmanNoController}

  - name: one active controller is scraped under three addresses by two jobs
    interval: 1m
    input_series:
      - {series: 'raftsman_node_ready{job="a", raftsman_cluster="x", instance="n1"}', values: 1x10}
      - {series: 'raftsman_cluster_info{job="a", raftsman_cluster="x", instance="n1", raftsman_cluster_id="A"}', values: 1x10}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="a", raftsman_cluster="x", instance="n1"}', values: 1x10}
      - {series: 'kafka_server_raftmetrics_current_leader{job="a", raftsman_cluster="x", instance="n1"}', values: 1x10}
      - {series: 'raftsman_node_ready{job="a", raftsman_cluster="x", instance="n2"}', values: 1x10}
      - {series: 'raftsman_cluster_info{job="a", raftsman_cluster="x", instance="n2", raftsman_cluster_id="A"}', values: 1x10}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="a", raftsman_cluster="x", instance="n2"}', values: 1x10}
      - {series: 'kafka_server_raftmetrics_current_leader{job="a", raftsman_cluster="x", instance="n2"}', values: 1x10}
      - {series: 'raftsman_node_ready{job="b", raftsman_cluster="x", instance="n3"}', values: 1x10}
      - {series: 'raftsman_cluster_info{job="b", raftsman_cluster="x", instance="n3", raftsman_cluster_id="A"}', values: 1x10}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="b", raftsman_cluster="x", instance="n3"}', values: 1x10}
      - {series: 'kafka_server_raftmetrics_current_leader{job="b", raftsman_cluster="x", instance="n3"}', values: 1x10}
    alert_rule_test:
      - {eval_time: 10m, alertname: RaftsmanNoController, exp_alerts: []}

  - name: two Kubernetes clusters have healthy releases of the same name
    interval: 1m
    input_series:
      - {series: 'raftsman_node_ready{job="a", raftsman_cluster="x", cluster="east", instance="n1"}', values: 1x10}
      - {series: 'raftsman_cluster_info{job="a", raftsman_cluster="x", cluster="east", instance="n1", raftsman_cluster_id="A"}', values: 1x10}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="a", raftsman_cluster="x", cluster="east", instance="n1"}', values: 1x10}
      - {series: 'kafka_server_raftmetrics_current_leader{job="a", raftsman_cluster="x", cluster="east", instance="n1"}', values: 1x10}
      - {series: 'raftsman_node_ready{job="a", raftsman_cluster="x", cluster="west", instance="n2"}', values: 1x10}
      - {series: 'raftsman_cluster_info{job="a", raftsman_cluster="x", cluster="west", instance="n2", raftsman_cluster_id="B"}', values: 1x10}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="a", raftsman_cluster="x", cluster="west", instance="n2"}', values: 1x10}
      - {series: 'kafka_server_raftmetrics_current_leader{job="a", raftsman_cluster="x", cluster="west", instance="n2"}', values: 2x10}
    alert_rule_test:
      - {eval_time: 10m, alertname: RaftsmanNoController, exp_alerts: []}
