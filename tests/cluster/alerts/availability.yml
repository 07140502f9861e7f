# Outages, missing targets, replication and certificates.
rule_files: [../../../deploy/metrics/alerts.yml]
tests:
  - name: all nodes of one cluster are down, and one node of another
    interval: 1m
    input_series:
      - {series: 'up{job="raftsman", raftsman_cluster="a", instance="kafka-0"}', values: 1x4 0x5}
      - {series: 'up{job="raftsman", raftsman_cluster="a", instance="kafka-1"}', values: 1x4 0x5}
      - {series: 'up{job="raftsman", raftsman_cluster="b", instance="kafka-0"}', values: 1x4 0x5}
      - {series: 'up{job="raftsman", raftsman_cluster="b", instance="kafka-1"}', values: 1x10}
    alert_rule_test:
      - {eval_time: 5m, alertname: RaftsmanClusterDown, exp_alerts: []}
      - eval_time: 6m
        alertname: RaftsmanClusterDown
        exp_alerts:
          - exp_labels: {severity: critical, job: raftsman, raftsman_cluster: a}
            exp_annotations: {summary: "No node of the cluster can be scraped", runbook: raftsman docs RaftsmanClusterDown}
      - {eval_time: 5m, alertname: RaftsmanNodeDown, exp_alerts: []}
      - eval_time: 6m
        alertname: RaftsmanNodeDown
        exp_alerts:
          - exp_labels: {severity: warning, job: raftsman, raftsman_cluster: a, instance: kafka-0}
            exp_annotations: {summary: "kafka-0 is unreachable", runbook: raftsman docs RaftsmanNodeDown}
          - exp_labels: {severity: warning, job: raftsman, raftsman_cluster: a, instance: kafka-1}
            exp_annotations: {summary: "kafka-1 is unreachable", runbook: raftsman docs RaftsmanNodeDown}
          - exp_labels: {severity: warning, job: raftsman, raftsman_cluster: b, instance: kafka-0}
            exp_annotations: {summary: "kafka-0 is unreachable", runbook: raftsman docs RaftsmanNodeDown}
      - {eval_time: 10m, alertname: RaftsmanClusterMissing, exp_alerts: []}

  - name: a cluster with another job name is down
    interval: 1m
    input_series:
      - {series: 'up{job="kafka", instance="kafka-0"}', values: 1x4 0x15}
      - {series: 'raftsman_node_ready{job="kafka", instance="kafka-0"}', values: 1x4 stale}
    alert_rule_test:
      - eval_time: 20m
        alertname: RaftsmanClusterDown
        exp_alerts:
          - exp_labels: {severity: critical, job: kafka}
            exp_annotations: {summary: "No node of the cluster can be scraped", runbook: raftsman docs RaftsmanClusterDown}
      - eval_time: 20m
        alertname: RaftsmanNodeDown
        exp_alerts:
          - exp_labels: {severity: warning, job: kafka, instance: kafka-0}
            exp_annotations: {summary: "kafka-0 is unreachable", runbook: raftsman docs RaftsmanNodeDown}
      - {eval_time: 20m, alertname: RaftsmanClusterMissing, exp_alerts: []}
      - {eval_time: 20m, alertname: RaftsmanNoTargets, exp_alerts: []}

  - name: all pods of one of two releases in a namespace are gone
    interval: 1m
    input_series:
      - {series: 'up{job="raftsman", namespace="a", raftsman_cluster="a", instance="a-0"}', values: 1x4 stale}
      - {series: 'raftsman_node_ready{job="raftsman", namespace="a", raftsman_cluster="a", instance="a-0"}', values: 1x4 stale}
      - {series: 'up{job="raftsman", namespace="a", raftsman_cluster="b", instance="b-0"}', values: 1x120}
      - {series: 'raftsman_node_ready{job="raftsman", namespace="a", raftsman_cluster="b", instance="b-0"}', values: 1x120}
    alert_rule_test:
      - {eval_time: 6m, alertname: RaftsmanClusterMissing, exp_alerts: []}
      - eval_time: 7m
        alertname: RaftsmanClusterMissing
        exp_alerts:
          - exp_labels: {severity: critical, job: raftsman, namespace: a, raftsman_cluster: a}
            exp_annotations: {summary: "All scrape targets of the cluster have disappeared: if it was removed on purpose, silence this alert for a day", runbook: raftsman docs RaftsmanClusterMissing}
      - eval_time: 2h
        alertname: RaftsmanClusterMissing
        exp_alerts:
          - exp_labels: {severity: critical, job: raftsman, namespace: a, raftsman_cluster: a}
            exp_annotations: {summary: "All scrape targets of the cluster have disappeared: if it was removed on purpose, silence this alert for a day", runbook: raftsman docs RaftsmanClusterMissing}
      - {eval_time: 2h, alertname: RaftsmanNoTargets, exp_alerts: []}

  - name: all pods are gone, and another namespace has pods of the same names
    interval: 1m
    input_series:
      - {series: 'up{job="raftsman", namespace="a", instance="kafka-0"}', values: 1x4 stale}
      - {series: 'raftsman_node_ready{job="raftsman", namespace="a", instance="kafka-0"}', values: 1x4 stale}
      - {series: 'raftsman_cluster_info{job="raftsman", namespace="a", instance="kafka-0", raftsman_cluster_id="A"}', values: 1x4 stale}
      - {series: 'up{job="raftsman", namespace="b", instance="kafka-0"}', values: 1x10}
      - {series: 'raftsman_node_ready{job="raftsman", namespace="b", instance="kafka-0"}', values: 1x10}
      - {series: 'raftsman_cluster_info{job="raftsman", namespace="b", instance="kafka-0", raftsman_cluster_id="B"}', values: 1x10}
    alert_rule_test:
      - eval_time: 7m
        alertname: RaftsmanClusterMissing
        exp_alerts:
          - exp_labels: {severity: critical, job: raftsman, namespace: a, raftsman_cluster_id: A}
            exp_annotations: {summary: "All scrape targets of the cluster have disappeared: if it was removed on purpose, silence this alert for a day", runbook: raftsman docs RaftsmanClusterMissing}

  - name: only another product is scraped
    interval: 1m
    input_series:
      - {series: 'up{job="web", instance="kafka-0"}', values: 1x10}
    alert_rule_test:
      - {eval_time: 9m, alertname: RaftsmanNoTargets, exp_alerts: []}
      - eval_time: 10m
        alertname: RaftsmanNoTargets
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations: {summary: "Prometheus has no Raftsman targets: check the scrape configuration or the PodMonitor's labels", runbook: raftsman docs RaftsmanNoTargets}

  - name: a registered broker has no target, and in another cluster its target is down
    interval: 1m
    input_series:
      - {series: 'kafka_controller_kafkacontroller_activebrokercount{job="raftsman", raftsman_cluster="a", instance="kafka-0"}', values: 2x4 1x10}
      - {series: 'kafka_controller_kafkacontroller_fencedbrokercount{job="raftsman", raftsman_cluster="a", instance="kafka-0"}', values: 0x4 1x10}
      - {series: 'kafka_server_kafkaserver_brokerstate{job="raftsman", raftsman_cluster="a", instance="kafka-0"}', values: 3x15}
      - {series: 'kafka_server_kafkaserver_brokerstate{job="raftsman", raftsman_cluster="a", instance="kafka-1"}', values: 3x4 stale}
      - {series: 'kafka_controller_kafkacontroller_activebrokercount{job="raftsman", raftsman_cluster="b", instance="kafka-0"}', values: 2x4 1x10}
      - {series: 'kafka_controller_kafkacontroller_fencedbrokercount{job="raftsman", raftsman_cluster="b", instance="kafka-0"}', values: 0x4 1x10}
      - {series: 'kafka_server_kafkaserver_brokerstate{job="raftsman", raftsman_cluster="b", instance="kafka-0"}', values: 3x15}
      - {series: 'kafka_server_kafkaserver_brokerstate{job="raftsman", raftsman_cluster="b", instance="kafka-1"}', values: 3x4 stale}
      - {series: 'up{job="raftsman", raftsman_cluster="b", instance="kafka-1"}', values: 1x4 0x10}
      - {series: 'up{job="raftsman", raftsman_cluster="a", instance="kafka-0"}', values: 1x15}
      - {series: 'up{job="raftsman", raftsman_cluster="a", instance="kafka-1"}', values: 1x4 stale}
      - {series: 'up{job="raftsman", raftsman_cluster="b", instance="kafka-0"}', values: 1x15}
    alert_rule_test:
      - {eval_time: 9m, alertname: RaftsmanNodeMissing, exp_alerts: []}
      - eval_time: 10m
        alertname: RaftsmanNodeMissing
        exp_alerts:
          - exp_labels: {severity: warning, job: raftsman, raftsman_cluster: a}
            exp_annotations: {summary: "A broker or controller has no scrape target: raftsman health shows whether it is running", runbook: raftsman docs RaftsmanNodeMissing}

  - name: a dedicated controller has lost its target, and in another cluster it is starting
    interval: 1m
    input_series:
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="raftsman", raftsman_cluster="a", instance="kafka-0"}', values: 1x80}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="raftsman", raftsman_cluster="a", instance="kafka-1"}', values: 0x69 stale}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="raftsman", raftsman_cluster="b", instance="kafka-0"}', values: 1x80}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="raftsman", raftsman_cluster="b", instance="kafka-1"}', values: 0x69 stale}
      - {series: 'raftsman_node_ready{job="raftsman", raftsman_cluster="b", instance="kafka-1"}', values: 1x69 0x10}
      - {series: 'up{job="raftsman", raftsman_cluster="a", instance="kafka-0"}', values: 1x80}
      - {series: 'up{job="raftsman", raftsman_cluster="a", instance="kafka-1"}', values: 1x69 stale}
      - {series: 'up{job="raftsman", raftsman_cluster="b", instance="kafka-0"}', values: 1x80}
      - {series: 'up{job="raftsman", raftsman_cluster="b", instance="kafka-1"}', values: 1x80}
    alert_rule_test:
      - {eval_time: 74m, alertname: RaftsmanNodeMissing, exp_alerts: []}
      - eval_time: 75m
        alertname: RaftsmanNodeMissing
        exp_alerts:
          - exp_labels: {severity: warning, job: raftsman, raftsman_cluster: a}
            exp_annotations: {summary: "A broker or controller has no scrape target: raftsman health shows whether it is running", runbook: raftsman docs RaftsmanNodeMissing}

  - name: a node is not ready
    interval: 1m
    input_series:
      - {series: 'raftsman_node_ready{namespace="a", instance="kafka-0"}', values: 1x4 0x5}
      - {series: 'raftsman_node_ready{namespace="b", instance="kafka-0"}', values: 1x4 0 1x4}
    alert_rule_test:
      - {eval_time: 5m, alertname: RaftsmanNotReady, exp_alerts: []}
      - eval_time: 6m
        alertname: RaftsmanNotReady
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, instance: kafka-0}
            exp_annotations: {summary: "kafka-0 is running but not ready: see its log for the cause", runbook: raftsman docs RaftsmanNotReady}

  - name: one cluster has no active controller, which the other's does not hide
    interval: 1m
    input_series:
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{raftsman_cluster="a", instance="kafka-0"}', values: 1x4 0x5}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{raftsman_cluster="b", instance="kafka-0"}', values: 1x10}
    alert_rule_test:
      - {eval_time: 5m, alertname: RaftsmanNoController, exp_alerts: []}
      - eval_time: 6m
        alertname: RaftsmanNoController
        exp_alerts:
          - exp_labels: {severity: critical, raftsman_cluster: a}
            exp_annotations: {summary: "There is no active controller: topics cannot be changed, and leaders that die are not replaced", runbook: raftsman docs RaftsmanNoController}

  - name: all dedicated controllers are down, and the brokers respond
    interval: 1m
    input_series:
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{namespace="a", instance="controller-0"}', values: 1x4 stale}
      - {series: 'raftsman_node_ready{namespace="a", instance="controller-0"}', values: 1x4 stale}
      - {series: 'raftsman_node_ready{namespace="a", instance="kafka-0"}', values: 1x30}
    alert_rule_test:
      - {eval_time: 5m, alertname: RaftsmanNoController, exp_alerts: []}
      - eval_time: 30m
        alertname: RaftsmanNoController
        exp_alerts:
          - exp_labels: {severity: critical, namespace: a}
            exp_annotations: {summary: "There is no active controller: topics cannot be changed, and leaders that die are not replaced", runbook: raftsman docs RaftsmanNoController}

  - name: only the brokers of a cluster are scraped
    interval: 1m
    input_series:
      - {series: 'raftsman_node_ready{namespace="a", instance="kafka-0"}', values: 1x10}
    alert_rule_test:
      - {eval_time: 10m, alertname: RaftsmanNoController, exp_alerts: []}

  - name: partitions are offline
    interval: 1m
    input_series:
      - {series: 'kafka_controller_kafkacontroller_offlinepartitionscount{namespace="a", instance="kafka-0"}', values: 0x4 3x5}
      - {series: 'kafka_controller_kafkacontroller_offlinepartitionscount{namespace="b", instance="kafka-0"}', values: 0x10}
    alert_rule_test:
      - {eval_time: 4m, alertname: RaftsmanPartitionsOffline, exp_alerts: []}
      - eval_time: 6m
        alertname: RaftsmanPartitionsOffline
        exp_alerts:
          - exp_labels: {severity: critical, namespace: a}
            exp_annotations: {summary: "3 partitions have no leader: they can be neither written nor read", runbook: raftsman docs RaftsmanPartitionsOffline}

  - name: partitions are below min.insync.replicas
    interval: 1m
    input_series:
      - {series: 'kafka_server_replicamanager_underminisrpartitioncount{namespace="a", instance="kafka-0"}', values: 0x4 3x5}
      - {series: 'kafka_server_replicamanager_underminisrpartitioncount{namespace="b", instance="kafka-0"}', values: 0x4 3 0x4}
      - {series: 'kafka_server_replicamanager_underminisrpartitioncount{namespace="a", instance="kafka-1"}', values: 0x4 2x5}
    alert_rule_test:
      - {eval_time: 5m, alertname: RaftsmanTooFewInSync, exp_alerts: []}
      - eval_time: 6m
        alertname: RaftsmanTooFewInSync
        exp_alerts:
          - exp_labels: {severity: critical, namespace: a}
            exp_annotations: {summary: "5 partitions have fewer in-sync replicas than min.insync.replicas: writes with acks=all fail", runbook: raftsman docs RaftsmanTooFewInSync}

  - name: partitions stay under-replicated
    interval: 1m
    input_series:
      - {series: 'kafka_server_replicamanager_underreplicatedpartitions{namespace="a", instance="kafka-0"}', values: 3x10}
      - {series: 'kafka_server_replicamanager_underreplicatedpartitions{namespace="b", instance="kafka-0"}', values: 3x3 0x6}
    alert_rule_test:
      - {eval_time: 4m, alertname: RaftsmanUnderReplicated, exp_alerts: []}
      - eval_time: 5m
        alertname: RaftsmanUnderReplicated
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a}
            exp_annotations: {summary: "3 partitions are under-replicated", runbook: raftsman docs RaftsmanUnderReplicated}

  - name: an unclean election, and in another cluster an old one
    interval: 1m
    input_series:
      - {series: 'kafka_controller_controllerstats_uncleanleaderelections_total{namespace="a", instance="kafka-0"}', values: 0x4 1x70}
      - {series: 'kafka_controller_controllerstats_uncleanleaderelections_total{namespace="b", instance="kafka-0"}', values: 1x75}
      - {series: 'process_start_time_seconds{namespace="a", instance="kafka-0"}', values: -86400x75}
      - {series: 'process_start_time_seconds{namespace="b", instance="kafka-0"}', values: -86400x75}
    alert_rule_test:
      - {eval_time: 4m, alertname: RaftsmanUncleanLeaderElection, exp_alerts: []}
      - eval_time: 5m
        alertname: RaftsmanUncleanLeaderElection
        exp_alerts:
          - exp_labels: {severity: critical, namespace: a}
            exp_annotations: {summary: "An unclean leader election may have lost acknowledged records: the controller's log names the partitions", runbook: raftsman docs RaftsmanUncleanLeaderElection}
      - {eval_time: 70m, alertname: RaftsmanUncleanLeaderElection, exp_alerts: []}

  - name: an unclean election before the controller's first scrape
    interval: 1m
    input_series:
      - {series: 'kafka_controller_controllerstats_uncleanleaderelections_total{namespace="a", instance="kafka-0"}', values: _x5 1x65}
      - {series: 'process_start_time_seconds{namespace="a", instance="kafka-0"}', values: _x5 290x65}
    alert_rule_test:
      - eval_time: 5m
        alertname: RaftsmanUncleanLeaderElection
        exp_alerts:
          - exp_labels: {severity: critical, namespace: a}
            exp_annotations: {summary: "An unclean leader election may have lost acknowledged records: the controller's log names the partitions", runbook: raftsman docs RaftsmanUncleanLeaderElection}
      - {eval_time: 70m, alertname: RaftsmanUncleanLeaderElection, exp_alerts: []}

  - name: a certificate has 14 days and 5 minutes left, and another is renewed
    interval: 1m
    input_series:
      - {series: 'raftsman_certificate_expiry_time_seconds{namespace="a", instance="kafka-0", listener="CLIENTS"}', values: 1209900x65}
      - {series: 'raftsman_certificate_expiry_time_seconds{namespace="b", instance="kafka-0", listener="CLIENTS"}', values: 1209900x3 7776000x61}
    alert_rule_test:
      - {eval_time: 5m, alertname: RaftsmanCertificateExpiring, exp_alerts: []}
      - eval_time: 65m
        alertname: RaftsmanCertificateExpiring
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, instance: kafka-0, listener: CLIENTS}
            exp_annotations: {summary: "The certificate of listener CLIENTS on kafka-0 expires in 13d 23h 0m 0s", runbook: raftsman docs RaftsmanCertificateExpiring}
      - {eval_time: 65m, alertname: RaftsmanCertificateExpiryImminent, exp_alerts: []}

  - name: a certificate has a day and 5 minutes left, and another has expired
    interval: 1m
    input_series:
      - {series: 'raftsman_certificate_expiry_time_seconds{namespace="a", instance="kafka-0", listener="CLIENTS"}', values: 86700x10}
      - {series: 'raftsman_certificate_expiry_time_seconds{namespace="b", instance="kafka-0", listener="CLIENTS"}', values: _x6 60x4}
    alert_rule_test:
      - {eval_time: 5m, alertname: RaftsmanCertificateExpiryImminent, exp_alerts: []}
      - eval_time: 6m
        alertname: RaftsmanCertificateExpiryImminent
        exp_alerts:
          - exp_labels: {severity: critical, namespace: a, instance: kafka-0, listener: CLIENTS}
            exp_annotations: {summary: "The certificate of listener CLIENTS on kafka-0 has expired or expires within a day", runbook: raftsman docs RaftsmanCertificateExpiryImminent}
          - exp_labels: {severity: critical, namespace: b, instance: kafka-0, listener: CLIENTS}
            exp_annotations: {summary: "The certificate of listener CLIENTS on kafka-0 has expired or expires within a day", runbook: raftsman docs RaftsmanCertificateExpiryImminent}
      - {eval_time: 6m, alertname: RaftsmanCertificateExpiring, exp_alerts: []}

  - name: a broker is demoted, and another is in maintenance
    interval: 1m
    input_series:
      - {series: 'raftsman_broker_demoted{namespace="a", instance="kafka-0", broker="1", cause="disk"}', values: 0x4 1x5}
      - {series: 'raftsman_broker_demoted{namespace="b", instance="kafka-0", broker="1", cause="disk"}', values: 0x10}
      - {series: 'raftsman_broker_demoted{namespace="b", instance="kafka-0", broker="2", cause="maintenance"}', values: 1x10}
    alert_rule_test:
      - {eval_time: 5m, alertname: RaftsmanBrokerDemoted, exp_alerts: []}
      - eval_time: 6m
        alertname: RaftsmanBrokerDemoted
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, broker: "1", cause: disk, resource: disk}
            exp_annotations: {summary: "Broker 1 is demoted (disk): other brokers lead its partitions, and it has left the ISRs that can spare it", runbook: raftsman docs RaftsmanBrokerDemoted}

  - name: a maintenance is forgotten, and outlasts a controller failover
    interval: 1m
    input_series:
      - {series: 'raftsman_broker_demoted{namespace="a", instance="kafka-0", broker="2", cause="maintenance"}', values: 1x100 stale}
      - {series: 'raftsman_broker_demoted{namespace="a", instance="kafka-1", broker="2", cause="maintenance"}', values: _x102 1x150}
      - {series: 'raftsman_broker_demoted{namespace="b", instance="kafka-0", broker="2", cause="maintenance"}', values: 1x60 0x190}
    alert_rule_test:
      - {eval_time: 239m, alertname: RaftsmanMaintenanceForgotten, exp_alerts: []}
      - eval_time: 241m
        alertname: RaftsmanMaintenanceForgotten
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, broker: "2"}
            exp_annotations: {summary: "Node 2 has been in maintenance for four hours: if the work is done, run raftsman maintenance stop 2", runbook: raftsman docs RaftsmanMaintenanceForgotten}

  - name: brokers cannot reach each other
    interval: 1m
    input_series:
      - {series: 'raftsman_broken_broker_links{namespace="a", instance="kafka-0"}', values: 0x4 2x5}
      - {series: 'raftsman_broken_broker_links{namespace="b", instance="kafka-0"}', values: 0x10}
    alert_rule_test:
      - {eval_time: 5m, alertname: RaftsmanBrokerLinkBroken, exp_alerts: []}
      - eval_time: 6m
        alertname: RaftsmanBrokerLinkBroken
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a}
            exp_annotations: {summary: "Running brokers cannot reach each other: raftsman health names the links", runbook: raftsman docs RaftsmanBrokerLinkBroken}
