# No alert fires for healthy clusters, however they are labeled.
rule_files: [../../../deploy/metrics/alerts.yml]
tests:
  - name: two healthy clusters that differ only in namespace
    interval: 1m
    input_series:
      - {series: 'up{job="raftsman", namespace="a", instance="kafka-0"}', values: 1x30}
      - {series: 'raftsman_node_ready{job="raftsman", namespace="a", instance="kafka-0"}', values: 1x30}
      - {series: 'raftsman_cluster_info{job="raftsman", namespace="a", instance="kafka-0", raftsman_cluster_id="A"}', values: 1x30}
      - {series: 'kafka_server_kafkaserver_brokerstate{job="raftsman", namespace="a", instance="kafka-0"}', values: 3x30}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="raftsman", namespace="a", instance="kafka-0"}', values: 1x30}
      - {series: 'kafka_controller_kafkacontroller_activebrokercount{job="raftsman", namespace="a", instance="kafka-0"}', values: 1x30}
      - {series: 'kafka_controller_kafkacontroller_fencedbrokercount{job="raftsman", namespace="a", instance="kafka-0"}', values: 0x30}
      - {series: 'up{job="raftsman", namespace="b", instance="kafka-0"}', values: 1x30}
      - {series: 'raftsman_node_ready{job="raftsman", namespace="b", instance="kafka-0"}', values: 1x30}
      - {series: 'raftsman_cluster_info{job="raftsman", namespace="b", instance="kafka-0", raftsman_cluster_id="B"}', values: 1x30}
      - {series: 'kafka_server_kafkaserver_brokerstate{job="raftsman", namespace="b", instance="kafka-0"}', values: 3x30}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="raftsman", namespace="b", instance="kafka-0"}', values: 1x30}
      - {series: 'kafka_controller_kafkacontroller_activebrokercount{job="raftsman", namespace="b", instance="kafka-0"}', values: 1x30}
      - {series: 'kafka_controller_kafkacontroller_fencedbrokercount{job="raftsman", namespace="b", instance="kafka-0"}', values: 0x30}
    promql_expr_test:
      - {eval_time: 30m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}

  - name: two healthy clusters that differ only in raftsman_cluster
    interval: 1m
    input_series:
      - {series: 'up{job="raftsman", raftsman_cluster="a", instance="kafka-0"}', values: 1x30}
      - {series: 'raftsman_node_ready{job="raftsman", raftsman_cluster="a", instance="kafka-0"}', values: 1x30}
      - {series: 'kafka_server_kafkaserver_brokerstate{job="raftsman", raftsman_cluster="a", instance="kafka-0"}', values: 3x30}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="raftsman", raftsman_cluster="a", instance="kafka-0"}', values: 1x30}
      - {series: 'kafka_controller_kafkacontroller_activebrokercount{job="raftsman", raftsman_cluster="a", instance="kafka-0"}', values: 1x30}
      - {series: 'kafka_controller_kafkacontroller_fencedbrokercount{job="raftsman", raftsman_cluster="a", instance="kafka-0"}', values: 0x30}
      - {series: 'up{job="raftsman", raftsman_cluster="b", instance="kafka-0"}', values: 1x30}
      - {series: 'raftsman_node_ready{job="raftsman", raftsman_cluster="b", instance="kafka-0"}', values: 1x30}
      - {series: 'kafka_server_kafkaserver_brokerstate{job="raftsman", raftsman_cluster="b", instance="kafka-0"}', values: 3x30}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="raftsman", raftsman_cluster="b", instance="kafka-0"}', values: 1x30}
      - {series: 'kafka_controller_kafkacontroller_activebrokercount{job="raftsman", raftsman_cluster="b", instance="kafka-0"}', values: 1x30}
      - {series: 'kafka_controller_kafkacontroller_fencedbrokercount{job="raftsman", raftsman_cluster="b", instance="kafka-0"}', values: 0x30}
    promql_expr_test:
      - {eval_time: 30m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}

  - name: two healthy clusters that differ only in cluster
    interval: 1m
    input_series:
      - {series: 'up{job="raftsman", cluster="a", instance="kafka-0"}', values: 1x30}
      - {series: 'raftsman_node_ready{job="raftsman", cluster="a", instance="kafka-0"}', values: 1x30}
      - {series: 'raftsman_cluster_info{job="raftsman", cluster="a", instance="kafka-0", raftsman_cluster_id="A"}', values: 1x30}
      - {series: 'kafka_server_kafkaserver_brokerstate{job="raftsman", cluster="a", instance="kafka-0"}', values: 3x30}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="raftsman", cluster="a", instance="kafka-0"}', values: 1x30}
      - {series: 'kafka_controller_kafkacontroller_activebrokercount{job="raftsman", cluster="a", instance="kafka-0"}', values: 1x30}
      - {series: 'kafka_controller_kafkacontroller_fencedbrokercount{job="raftsman", cluster="a", instance="kafka-0"}', values: 0x30}
      - {series: 'up{job="raftsman", cluster="b", instance="kafka-0"}', values: 1x30}
      - {series: 'raftsman_node_ready{job="raftsman", cluster="b", instance="kafka-0"}', values: 1x30}
      - {series: 'raftsman_cluster_info{job="raftsman", cluster="b", instance="kafka-0", raftsman_cluster_id="B"}', values: 1x30}
      - {series: 'kafka_server_kafkaserver_brokerstate{job="raftsman", cluster="b", instance="kafka-0"}', values: 3x30}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="raftsman", cluster="b", instance="kafka-0"}', values: 1x30}
      - {series: 'kafka_controller_kafkacontroller_activebrokercount{job="raftsman", cluster="b", instance="kafka-0"}', values: 1x30}
      - {series: 'kafka_controller_kafkacontroller_fencedbrokercount{job="raftsman", cluster="b", instance="kafka-0"}', values: 0x30}
    promql_expr_test:
      - {eval_time: 30m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}

  - name: two healthy clusters that differ only in job
    interval: 1m
    input_series:
      - {series: 'up{job="a", instance="kafka-0"}', values: 1x30}
      - {series: 'raftsman_node_ready{job="a", instance="kafka-0"}', values: 1x30}
      - {series: 'raftsman_cluster_info{job="a", instance="kafka-0", raftsman_cluster_id="A"}', values: 1x30}
      - {series: 'kafka_server_kafkaserver_brokerstate{job="a", instance="kafka-0"}', values: 3x30}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="a", instance="kafka-0"}', values: 1x30}
      - {series: 'kafka_controller_kafkacontroller_activebrokercount{job="a", instance="kafka-0"}', values: 1x30}
      - {series: 'kafka_controller_kafkacontroller_fencedbrokercount{job="a", instance="kafka-0"}', values: 0x30}
      - {series: 'up{job="b", instance="kafka-0"}', values: 1x30}
      - {series: 'raftsman_node_ready{job="b", instance="kafka-0"}', values: 1x30}
      - {series: 'raftsman_cluster_info{job="b", instance="kafka-0", raftsman_cluster_id="B"}', values: 1x30}
      - {series: 'kafka_server_kafkaserver_brokerstate{job="b", instance="kafka-0"}', values: 3x30}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="b", instance="kafka-0"}', values: 1x30}
      - {series: 'kafka_controller_kafkacontroller_activebrokercount{job="b", instance="kafka-0"}', values: 1x30}
      - {series: 'kafka_controller_kafkacontroller_fencedbrokercount{job="b", instance="kafka-0"}', values: 0x30}
    promql_expr_test:
      - {eval_time: 30m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}

  - name: one healthy cluster with only the labels job and instance
    interval: 1m
    input_series:
      - {series: 'up{job="raftsman", instance="kafka-0"}', values: 1x30}
      - {series: 'raftsman_node_ready{job="raftsman", instance="kafka-0"}', values: 1x30}
      - {series: 'kafka_server_kafkaserver_brokerstate{job="raftsman", instance="kafka-0"}', values: 3x30}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="raftsman", instance="kafka-0"}', values: 1x30}
      - {series: 'kafka_controller_kafkacontroller_activebrokercount{job="raftsman", instance="kafka-0"}', values: 2x30}
      - {series: 'kafka_controller_kafkacontroller_fencedbrokercount{job="raftsman", instance="kafka-0"}', values: 0x30}
      - {series: 'up{job="raftsman", instance="kafka-1"}', values: 1x30}
      - {series: 'raftsman_node_ready{job="raftsman", instance="kafka-1"}', values: 1x30}
      - {series: 'kafka_server_kafkaserver_brokerstate{job="raftsman", instance="kafka-1"}', values: 3x30}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="raftsman", instance="kafka-1"}', values: 0x30}
      - {series: 'kafka_controller_kafkacontroller_activebrokercount{job="raftsman", instance="kafka-1"}', values: 0x30}
      - {series: 'kafka_controller_kafkacontroller_fencedbrokercount{job="raftsman", instance="kafka-1"}', values: 0x30}
    promql_expr_test:
      - {eval_time: 30m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}

  - name: a cluster gets the label raftsman_cluster, and is then scaled down
    interval: 1m
    input_series:
      - {series: 'up{job="raftsman", namespace="a", instance="kafka-0"}', values: 1x4 stale}
      - {series: 'raftsman_node_ready{job="raftsman", namespace="a", instance="kafka-0"}', values: 1x4 stale}
      - {series: 'kafka_server_kafkaserver_brokerstate{job="raftsman", namespace="a", instance="kafka-0"}', values: 3x4 stale}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="raftsman", namespace="a", instance="kafka-0"}', values: 1x4 stale}
      - {series: 'kafka_controller_kafkacontroller_activebrokercount{job="raftsman", namespace="a", instance="kafka-0"}', values: 2x4 stale}
      - {series: 'kafka_controller_kafkacontroller_fencedbrokercount{job="raftsman", namespace="a", instance="kafka-0"}', values: 0x4 stale}
      - {series: 'up{job="raftsman", namespace="a", instance="kafka-1"}', values: 1x4 stale}
      - {series: 'raftsman_node_ready{job="raftsman", namespace="a", instance="kafka-1"}', values: 1x4 stale}
      - {series: 'kafka_server_kafkaserver_brokerstate{job="raftsman", namespace="a", instance="kafka-1"}', values: 3x4 stale}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="raftsman", namespace="a", instance="kafka-1"}', values: 0x4 stale}
      - {series: 'kafka_controller_kafkacontroller_activebrokercount{job="raftsman", namespace="a", instance="kafka-1"}', values: 0x4 stale}
      - {series: 'kafka_controller_kafkacontroller_fencedbrokercount{job="raftsman", namespace="a", instance="kafka-1"}', values: 0x4 stale}
      - {series: 'up{job="raftsman", namespace="a", raftsman_cluster="a", instance="kafka-0"}', values: _x5 1x85}
      - {series: 'raftsman_node_ready{job="raftsman", namespace="a", raftsman_cluster="a", instance="kafka-0"}', values: _x5 1x85}
      - {series: 'kafka_server_kafkaserver_brokerstate{job="raftsman", namespace="a", raftsman_cluster="a", instance="kafka-0"}', values: _x5 3x85}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="raftsman", namespace="a", raftsman_cluster="a", instance="kafka-0"}', values: _x5 1x85}
      - {series: 'kafka_controller_kafkacontroller_activebrokercount{job="raftsman", namespace="a", raftsman_cluster="a", instance="kafka-0"}', values: _x5 1x85}
      - {series: 'kafka_controller_kafkacontroller_fencedbrokercount{job="raftsman", namespace="a", raftsman_cluster="a", instance="kafka-0"}', values: _x5 0x85}
    promql_expr_test:
      - {eval_time: 8m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - {eval_time: 30m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - {eval_time: 90m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}

  - name: a pod returns with another address
    interval: 1m
    input_series:
      - {series: 'up{job="raftsman", namespace="a", instance="10.0.0.1:8080"}', values: 1x4 stale}
      - {series: 'raftsman_node_ready{job="raftsman", namespace="a", instance="10.0.0.1:8080"}', values: 1x4 stale}
      - {series: 'kafka_server_kafkaserver_brokerstate{job="raftsman", namespace="a", instance="10.0.0.1:8080"}', values: 3x4 stale}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="raftsman", namespace="a", instance="10.0.0.1:8080"}', values: 1x4 stale}
      - {series: 'kafka_controller_kafkacontroller_activebrokercount{job="raftsman", namespace="a", instance="10.0.0.1:8080"}', values: 1x4 stale}
      - {series: 'kafka_controller_kafkacontroller_fencedbrokercount{job="raftsman", namespace="a", instance="10.0.0.1:8080"}', values: 0x4 stale}
      - {series: 'up{job="raftsman", namespace="a", instance="10.0.0.2:8080"}', values: _x6 1x85}
      - {series: 'raftsman_node_ready{job="raftsman", namespace="a", instance="10.0.0.2:8080"}', values: _x6 1x85}
      - {series: 'kafka_server_kafkaserver_brokerstate{job="raftsman", namespace="a", instance="10.0.0.2:8080"}', values: _x6 3x85}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="raftsman", namespace="a", instance="10.0.0.2:8080"}', values: _x6 1x85}
      - {series: 'kafka_controller_kafkacontroller_activebrokercount{job="raftsman", namespace="a", instance="10.0.0.2:8080"}', values: _x6 1x85}
      - {series: 'kafka_controller_kafkacontroller_fencedbrokercount{job="raftsman", namespace="a", instance="10.0.0.2:8080"}', values: _x6 0x85}
    promql_expr_test:
      - {eval_time: 6m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - {eval_time: 30m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - {eval_time: 70m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}

  - name: a target of another product is down
    interval: 1m
    input_series:
      - {series: 'up{job="raftsman", namespace="a", instance="kafka-0"}', values: 1x30}
      - {series: 'raftsman_node_ready{job="raftsman", namespace="a", instance="kafka-0"}', values: 1x30}
      - {series: 'kafka_server_kafkaserver_brokerstate{job="raftsman", namespace="a", instance="kafka-0"}', values: 3x30}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="raftsman", namespace="a", instance="kafka-0"}', values: 1x30}
      - {series: 'kafka_controller_kafkacontroller_activebrokercount{job="raftsman", namespace="a", instance="kafka-0"}', values: 1x30}
      - {series: 'kafka_controller_kafkacontroller_fencedbrokercount{job="raftsman", namespace="a", instance="kafka-0"}', values: 0x30}
      - {series: 'up{job="web", instance="kafka-0"}', values: 0x30}
      - {series: 'process_open_fds{job="web", instance="kafka-0"}', values: 99x30}
      - {series: 'process_max_fds{job="web", instance="kafka-0"}', values: 100x30}
    promql_expr_test:
      - {eval_time: 30m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
