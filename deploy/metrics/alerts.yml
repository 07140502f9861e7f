# Alerts for Prometheus. Each has an entry in docs/runbook.md, which the command in its runbook annotation prints, and
# test cases in tests/cluster/alerts. `raftsman docs metrics` explains the metrics.
#
# Nodes belong to one cluster if they agree in the cluster ID that they report, and in the optional scrape label
# raftsman_cluster. Alerts that need a view of the whole cluster decide by these two labels. A node whose ID is unknown
# (it is new or starting) may belong to any cluster with its raftsman_cluster.
#
# Every alert keeps the scrape labels job, cluster, namespace and raftsman_cluster, so that it can be routed by them.
groups:
  - name: raftsman
    rules:
      # One series for each node's target, with the last cluster ID that it reported, also while it is down or starting.
      # The value is the time of that report, or 0.
      - record: raftsman:node
        expr: >-
          timestamp(raftsman_cluster_info)
          or ignoring (raftsman_cluster_id) (
            topk without (raftsman_cluster_id) (1, last_over_time(raftsman:node[1d]))
            and ignoring (raftsman_cluster_id) (raftsman_node_ready or up == 0)
          )
          or ignoring (raftsman_cluster_id) 0 * (raftsman_node_ready or up{job="raftsman"})
      - record: raftsman:node:responding
        expr: raftsman:node unless ignoring (raftsman_cluster_id) up == 0
      - alert: RaftsmanClusterDown
        expr: >-
          group by (job, cluster, namespace, raftsman_cluster, raftsman_cluster_id) (raftsman:node)
          unless on (raftsman_cluster, raftsman_cluster_id) (
            raftsman:node:responding
            or raftsman:node{raftsman_cluster_id=""} and on (raftsman_cluster) raftsman:node:responding
          )
          unless on (job, cluster, namespace, raftsman_cluster) raftsman:node:responding{raftsman_cluster_id=""}
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No node of the cluster can be scraped"
          runbook: raftsman docs RaftsmanClusterDown
      # A cluster is not missing if one of its targets remains with another raftsman_cluster or cluster ID.
      - alert: RaftsmanClusterMissing
        expr: >-
          group by (job, cluster, namespace, raftsman_cluster, raftsman_cluster_id) (
            last_over_time(raftsman:node{raftsman_cluster_id!=""}[1d])
            or on (raftsman_cluster) last_over_time(raftsman_node_ready[1d])
          )
          unless on (raftsman_cluster, raftsman_cluster_id) (
            raftsman:node
            or (last_over_time(raftsman:node[1d]) or last_over_time(raftsman_node_ready[1d]))
            and on (job, cluster, namespace, instance) raftsman:node
          )
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "All scrape targets of the cluster have disappeared: if it was removed on purpose, silence this alert for a day"
          runbook: raftsman docs RaftsmanClusterMissing
      - alert: RaftsmanNoTargets
        expr: absent(raftsman:node)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Prometheus has no Raftsman targets: check the scrape configuration or the PodMonitor's labels"
          runbook: raftsman docs RaftsmanNoTargets
      # Compares the targets with the registered brokers, and with the controllers of an hour ago. Targets that are
      # down or not ready report no role and have their own alerts, so they count as present.
      - alert: RaftsmanNodeMissing
        expr: >-
          group by (job, cluster, namespace, raftsman_cluster, raftsman_cluster_id) (raftsman:node)
          and on (raftsman_cluster, raftsman_cluster_id) (
            max by (raftsman_cluster, raftsman_cluster_id) (
              kafka_controller_kafkacontroller_activebrokercount + kafka_controller_kafkacontroller_fencedbrokercount
              + ignoring (raftsman_cluster_id) group_right () 0 * raftsman:node
            ) > sum by (raftsman_cluster, raftsman_cluster_id) (
              raftsman:node ^ 0 and ignoring (raftsman_cluster_id) (kafka_server_kafkaserver_brokerstate or raftsman_node_ready == 0 or up == 0)
              or 0 * raftsman:node
            )
            or count by (raftsman_cluster, raftsman_cluster_id) (
              raftsman:node offset 1h and ignoring (raftsman_cluster_id) kafka_controller_kafkacontroller_activecontrollercount offset 1h
            ) > sum by (raftsman_cluster, raftsman_cluster_id) (
              raftsman:node ^ 0 and ignoring (raftsman_cluster_id) (kafka_controller_kafkacontroller_activecontrollercount or raftsman_node_ready == 0 or up == 0)
              or 0 * raftsman:node
            )
          )
          unless on (raftsman_cluster) (raftsman:node{raftsman_cluster_id=""} and on (raftsman_cluster) raftsman:node{raftsman_cluster_id!=""})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A broker or controller has no scrape target: raftsman health shows whether it is running"
          runbook: raftsman docs RaftsmanNodeMissing
      - alert: RaftsmanNodeDown
        expr: up == 0 and ignoring (raftsman_cluster_id) raftsman:node
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is unreachable"
          runbook: raftsman docs RaftsmanNodeDown
      - alert: RaftsmanNotReady
        expr: raftsman_node_ready == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is running but not ready: see its log for the cause"
          runbook: raftsman docs RaftsmanNotReady
      # The conditions that nodes report, except for the kinds with their own alerts. The list is generated from the
      # table of conditions. The condition check-failed means only that a scrape's short timeout has passed.
      - record: raftsman:condition:generic
        expr: raftsman_condition{condition!~"backup-failing|budget-filling|budgets|certificate-expiring|compaction-failing|connections-filling|corrupt|deletion|demoted|disk-filling|failed|fenced|full|jobs-abandoned|jobs-died|jobs-failing|jobs-removed|link-stalled|links|maintenance|min-isr|network|no-workers|offline|queues|quorum-lost|records-lost|scrub-overdue|tiering-failing|under-replicated|unrecoverable"}
      # RaftsmanCertificateExpiryImminent covers only the certificates of listeners.
      - alert: RaftsmanProblem
        expr: >-
          sum by (job, cluster, namespace, raftsman_cluster, condition) (
            raftsman:condition:generic and raftsman_condition{severity=~"problem|critical", condition!="check-failed"}
            unless (
              raftsman_condition{condition="certificate-expired"}
              and on (job, cluster, namespace, raftsman_cluster, instance) raftsman_certificate_expiry_time_seconds < time()
            )
          )
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Applications are failing or data is at risk ({{ $labels.condition }}): raftsman health shows the node and the remedy"
          runbook: raftsman docs RaftsmanProblem
      # The alerts for certificates and for file descriptors cover only some cases of their kinds.
      - alert: RaftsmanWarning
        expr: >-
          sum by (job, cluster, namespace, raftsman_cluster, condition) (
            raftsman:condition:generic unless raftsman_condition{severity=~"problem|critical", condition!="check-failed"}
            or raftsman_condition{condition="certificate-expiring"}
            unless on (job, cluster, namespace, raftsman_cluster, instance) ALERTS{alertname=~"RaftsmanCertificateExpir.*"}
            or raftsman_condition{condition="connections-filling"}
            unless on (job, cluster, namespace, raftsman_cluster, instance) ALERTS{alertname="RaftsmanFilesRunOut"}
          )
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A node reports the warning {{ $labels.condition }}: raftsman health shows the node and the remedy"
          runbook: raftsman docs RaftsmanWarning
      # The node.id of each active controller, which shows whether two targets are the same node.
      - record: raftsman:controller:id
        expr: >-
          (kafka_server_raftmetrics_current_leader and kafka_controller_kafkacontroller_activecontrollercount == 1)
          + ignoring (raftsman_cluster_id) group_right () 0 * raftsman:node
      # The number of active controllers of a cluster that has several. With equal scrape labels, they share a name or an
      # ID, or shared an ID within a day. With different scrape labels, they must share both a name and an ID.
      - record: raftsman:controller:conflicts
        expr: >-
          (
            sum by (job, cluster, namespace, raftsman_cluster) (kafka_controller_kafkacontroller_activecontrollercount{raftsman_cluster!=""}) > 1
            or max by (job, cluster, namespace, raftsman_cluster) (count by (job, cluster, namespace, raftsman_cluster, raftsman_cluster_id) (
              (raftsman:node or last_over_time(raftsman:node{raftsman_cluster_id!=""}[1d]))
              and ignoring (raftsman_cluster_id) kafka_controller_kafkacontroller_activecontrollercount == 1
            )) > 1
          )
          unless max by (job, cluster, namespace, raftsman_cluster) (raftsman:controller:id) == min by (job, cluster, namespace, raftsman_cluster) (raftsman:controller:id)
          or max by (job, cluster, namespace, raftsman_cluster) (
            raftsman:controller:id{raftsman_cluster!="", raftsman_cluster_id!=""} ^ 0
            * on (raftsman_cluster, raftsman_cluster_id) group_left () (
              count by (raftsman_cluster, raftsman_cluster_id) (raftsman:controller:id)
              and max by (raftsman_cluster, raftsman_cluster_id) (raftsman:controller:id) != min by (raftsman_cluster, raftsman_cluster_id) (raftsman:controller:id)
            )
          )
      # Applies to clusters that respond, and whose controllers were scraped within a day. An active controller of unknown
      # ID counts for a cluster that knows of a leader. The last operand also works if relabeling defeats the matching.
      - alert: RaftsmanNoController
        expr: >-
          raftsman:controller:conflicts
          or group by (job, cluster, namespace, raftsman_cluster, raftsman_cluster_id) (raftsman:node:responding)
          and on (raftsman_cluster, raftsman_cluster_id) (
            last_over_time(raftsman:node[1d])
            and ignoring (raftsman_cluster_id) last_over_time(kafka_controller_kafkacontroller_activecontrollercount[1d])
          )
          unless on (raftsman_cluster, raftsman_cluster_id) (
            raftsman:node and ignoring (raftsman_cluster_id) kafka_controller_kafkacontroller_activecontrollercount == 1
            or raftsman:node{raftsman_cluster_id=""} and on (raftsman_cluster) kafka_controller_kafkacontroller_activecontrollercount == 1
            or raftsman:node and ignoring (raftsman_cluster_id) kafka_server_raftmetrics_current_leader >= 0
            and on (raftsman_cluster) (raftsman:node{raftsman_cluster_id=""} and ignoring (raftsman_cluster_id) kafka_controller_kafkacontroller_activecontrollercount == 1)
          )
          or on (raftsman_cluster) (
            group by (job, cluster, namespace, raftsman_cluster) (kafka_controller_kafkacontroller_activecontrollercount)
            unless on (raftsman_cluster) kafka_controller_kafkacontroller_activecontrollercount == 1
          )
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ if gt $value 1.0 }}Several controllers are active: run raftsman health{{ else }}There is no active controller: topics cannot be changed, and leaders that die are not replaced{{ end }}"
          runbook: raftsman docs RaftsmanNoController
      # Either clusters share an ID and hide each other's outages, or the nodes of a named cluster have formed two.
      - alert: RaftsmanSeveralControllers
        expr: >-
          group by (job, cluster, namespace, raftsman_cluster, raftsman_cluster_id) (raftsman:node)
          and on (raftsman_cluster, raftsman_cluster_id) count by (raftsman_cluster, raftsman_cluster_id) (
            raftsman:node and ignoring (raftsman_cluster_id) kafka_controller_kafkacontroller_activecontrollercount == 1
          ) > 1
          or on (job, cluster, namespace, raftsman_cluster) sum by (job, cluster, namespace, raftsman_cluster) (
            kafka_controller_kafkacontroller_activecontrollercount{raftsman_cluster!=""}
          ) > 1
        for: 10m  # after a restart of Prometheus, a relabeled target counts twice for five minutes
        labels: {severity: warning}
        annotations:
          summary: "Several controllers are active: give each cluster its own raftsman_cluster label, or run raftsman health if there should be one cluster"
          runbook: raftsman docs RaftsmanSeveralControllers
      - alert: RaftsmanPartitionsOffline
        expr: max by (job, cluster, namespace, raftsman_cluster) (kafka_controller_kafkacontroller_offlinepartitionscount) > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions have no leader: they can be neither written nor read"
          runbook: raftsman docs RaftsmanPartitionsOffline
      - alert: RaftsmanTooFewInSync
        expr: sum by (job, cluster, namespace, raftsman_cluster) (kafka_server_replicamanager_underminisrpartitioncount) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions have fewer in-sync replicas than min.insync.replicas: writes with acks=all fail"
          runbook: raftsman docs RaftsmanTooFewInSync
      - alert: RaftsmanUnderReplicated
        expr: sum by (job, cluster, namespace, raftsman_cluster) (kafka_server_replicamanager_underreplicatedpartitions) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions are under-replicated"
          runbook: raftsman docs RaftsmanUnderReplicated
      # increase() misses an election between a controller's startup and its first scrape.
      - alert: RaftsmanUncleanLeaderElection
        expr: >-
          group by (job, cluster, namespace, raftsman_cluster) (
            increase(kafka_controller_controllerstats_uncleanleaderelections_total[1h]) > 0
            or (kafka_controller_controllerstats_uncleanleaderelections_total > 0 and time() - process_start_time_seconds < 3600)
          )
        labels: {severity: critical}
        annotations:
          summary: "An unclean leader election may have lost acknowledged records: the controller's log names the partitions"
          runbook: raftsman docs RaftsmanUncleanLeaderElection
      - alert: RaftsmanCertificateExpiring  # lower both thresholds for short-lived certificates
        expr: raftsman_certificate_expiry_time_seconds - time() < 14 * 86400 >= 86400
        labels: {severity: warning}
        annotations:
          summary: "The certificate of listener {{ $labels.listener }} on {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          runbook: raftsman docs RaftsmanCertificateExpiring
      - alert: RaftsmanCertificateExpiryImminent
        expr: raftsman_certificate_expiry_time_seconds - time() < 86400
        labels: {severity: critical}
        annotations:
          summary: "The certificate of listener {{ $labels.listener }} on {{ $labels.instance }} has expired or expires within a day"
          runbook: raftsman docs RaftsmanCertificateExpiryImminent
      - alert: RaftsmanBrokerDemoted
        expr: >-
          label_replace(max by (job, cluster, namespace, raftsman_cluster, broker, cause) (raftsman_broker_demoted{cause!="maintenance"}), "resource", "$1", "cause", "(disk|cpu)") > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Broker {{ $labels.broker }} is demoted ({{ $labels.cause }}): other brokers lead its partitions, and it has left the ISRs that can spare it"
          runbook: raftsman docs RaftsmanBrokerDemoted
      - alert: RaftsmanMaintenanceForgotten
        expr: max by (job, cluster, namespace, raftsman_cluster, broker) (max_over_time(raftsman_broker_demoted{cause="maintenance"}[2m])) > 0
        for: 4h
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.broker }} has been in maintenance for four hours: if the work is done, run raftsman maintenance stop {{ $labels.broker }}"
          runbook: raftsman docs RaftsmanMaintenanceForgotten
      - alert: RaftsmanBrokerLinkBroken
        expr: max by (job, cluster, namespace, raftsman_cluster) (raftsman_broken_broker_links) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Running brokers cannot reach each other: raftsman health names the links"
          runbook: raftsman docs RaftsmanBrokerLinkBroken
      - alert: RaftsmanDirectoryFailed
        expr: raftsman_log_directory_offline == 1
        labels: {severity: critical}
        annotations:
          summary: "Log directory {{ $labels.directory }} of {{ $labels.instance }} has failed"
          runbook: raftsman docs RaftsmanDirectoryFailed
      - alert: RaftsmanDiskFull
        expr: raftsman_log_directory_full == 1
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.directory }} of {{ $labels.instance }} is full: produce requests are rejected"
          runbook: raftsman docs RaftsmanDiskFull
      - alert: RaftsmanDiskFillsUp
        expr: raftsman_log_directory_free_bytes < 2e9 or predict_linear(raftsman_log_directory_free_bytes[6h], 86400) < 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.directory }} of {{ $labels.instance }} will be full within a day"
          runbook: raftsman docs RaftsmanDiskFillsUp
      - alert: RaftsmanFlushesSlow
        expr: histogram_quantile(0.99, sum by (job, cluster, namespace, raftsman_cluster, le, instance, directory) (rate(kafka_log_logflushstats_logflushrateandtimems_bucket[5m]))) > 500
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Flushes to {{ $labels.directory }} of {{ $labels.instance }} take {{ $value }} ms"
          runbook: raftsman docs RaftsmanFlushesSlow
      # When a group last had members or committed, as long as that is recent.
      - record: raftsman:group:used
        expr: time() - (min by (job, cluster, namespace, raftsman_cluster, consumergroup) (raftsman_consumergroup_idle_seconds) < 600)
      # A group whose uses have once spanned half an hour within a day belongs to an application, for as long as it exists.
      - record: raftsman:group:established
        expr: >-
          max_over_time(raftsman:group:used[1d]) - min_over_time(raftsman:group:used[1d]) >= 1800
          or max_over_time(raftsman:group:established[1d]) and on (job, cluster, namespace, raftsman_cluster, consumergroup) raftsman_consumergroup_idle_seconds
      # Any other idle group is abandoned.
      - record: raftsman:group:abandoned
        expr: >-
          min by (job, cluster, namespace, raftsman_cluster, consumergroup) (raftsman_consumergroup_idle_seconds) >= 180
          unless raftsman:group:established
        labels: {abandoned: "true"}
      - alert: RaftsmanConsumerBehind
        expr: >-
          (max by (job, cluster, namespace, raftsman_cluster, consumergroup, topic) (kafka_consumergroup_lag_seconds) > 600)
            + on (job, cluster, namespace, raftsman_cluster, consumergroup) group_left (abandoned) 0 * raftsman:group:abandoned
          or ignoring (abandoned) max by (job, cluster, namespace, raftsman_cluster, consumergroup, topic) (kafka_consumergroup_lag_seconds) > 600
        for: 5m
        labels: {severity: "{{ if $labels.abandoned }}info{{ else }}warning{{ end }}"}
        annotations:
          summary: "Consumer lag: group {{ $labels.consumergroup }} is {{ $value | humanizeDuration }} behind in {{ $labels.topic }}"
          runbook: raftsman docs RaftsmanConsumerBehind
      # Only information, because the group may have skipped the records on purpose.
      - alert: RaftsmanConsumerLagUnknown
        expr: >-
          sum by (job, cluster, namespace, raftsman_cluster, consumergroup, topic) (raftsman_consumergroup_uncommitted_records unless kafka_consumergroup_lag)
          and on (job, cluster, namespace, raftsman_cluster, consumergroup)
            (raftsman_consumergroup_idle_seconds >= 600 or resets(raftsman_consumergroup_idle_seconds[10m]) >= 3)
        for: 5m
        labels: {severity: info}
        annotations:
          summary: "Stopped group {{ $labels.consumergroup }} may have up to {{ $value }} unread records in partitions of {{ $labels.topic }} without a committed offset"
          runbook: raftsman docs RaftsmanConsumerLagUnknown
      - alert: RaftsmanConsumerOutOfRange
        expr: >-
          (max by (job, cluster, namespace, raftsman_cluster, consumergroup, topic) (raftsman_consumergroup_offset_out_of_range) > 0)
            + on (job, cluster, namespace, raftsman_cluster, consumergroup) group_left (abandoned) 0 * raftsman:group:abandoned
          or ignoring (abandoned) max by (job, cluster, namespace, raftsman_cluster, consumergroup, topic) (raftsman_consumergroup_offset_out_of_range) > 0
        for: 1m
        labels: {severity: "{{ if $labels.abandoned }}info{{ else }}warning{{ end }}"}
        annotations:
          summary: "The offset of group {{ $labels.consumergroup }} in {{ $labels.topic }} is out of range, so it may have missed records: see raftsman groups describe"
          runbook: raftsman docs RaftsmanConsumerOutOfRange
      - alert: RaftsmanGroupMembersTimeOut
        expr: sum by (job, cluster, namespace, raftsman_cluster, group) (increase(raftsman_group_member_timeouts_total[1h])) >= 3
        labels: {severity: warning}
        annotations:
          summary: "Members of group {{ $labels.group }} keep timing out: see raftsman groups history"
          runbook: raftsman docs RaftsmanGroupMembersTimeOut
      # Jobs in their backoff count only while no job succeeds.
      - alert: RaftsmanQueueBehind  # raise the threshold for jobs that run longer
        expr: >-
          max by (job, cluster, namespace, raftsman_cluster, group, topic) (raftsman_share_oldest_due_age_seconds{group!~".+[.]redrive"}) > 600
          or max by (job, cluster, namespace, raftsman_cluster, group, topic) (raftsman_share_oldest_unfinished_age_seconds{group!~".+[.]redrive"}) > 600
          unless sum by (job, cluster, namespace, raftsman_cluster, group, topic) (increase(raftsman_share_accepted_jobs_total[10m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A job of group {{ $labels.group }} in {{ $labels.topic }} has been due for {{ $value | humanizeDuration }}: check the workers"
          runbook: raftsman docs RaftsmanQueueBehind
      - alert: RaftsmanQueueBacklogGrows
        expr: >-
          sum by (job, cluster, namespace, raftsman_cluster, group, topic) (delta(raftsman_share_backlog_records[10m])) > 1000
          and (
            max by (job, cluster, namespace, raftsman_cluster, group, topic) (raftsman_share_oldest_due_age_seconds{group!~".+[.]redrive"}) > 60
            or max by (job, cluster, namespace, raftsman_cluster, group, topic) (raftsman_share_oldest_unfinished_age_seconds{group!~".+[.]redrive"}) > 60
          )
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The backlog of group {{ $labels.group }} in {{ $labels.topic }} keeps growing: add workers"
          runbook: raftsman docs RaftsmanQueueBacklogGrows
      - alert: RaftsmanQueueAtLimit
        expr: max by (job, cluster, namespace, raftsman_cluster, group, topic) (raftsman_share_waiting_limit_reached and raftsman_share_oldest_due_age_seconds > 60) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Too many jobs of group {{ $labels.group }} in {{ $labels.topic }} wait, so due jobs are late: raftsman health shows the remedy"
          runbook: raftsman docs RaftsmanQueueAtLimit
      - alert: RaftsmanDeadLettersBlocked
        expr: sum by (job, cluster, namespace, raftsman_cluster, group, topic) (raftsman_share_pending_dead_letters) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Failed jobs of group {{ $labels.group }} in {{ $labels.topic }} cannot be written to the dead-letter topic: raftsman health shows the cause"
          runbook: raftsman docs RaftsmanDeadLettersBlocked
      - alert: RaftsmanJobsFailing
        expr: >-
          sum by (job, cluster, namespace, raftsman_cluster, group, topic) (raftsman_share_failing_jobs) >= 10
          unless sum by (job, cluster, namespace, raftsman_cluster, group, topic) (increase(raftsman_share_accepted_jobs_total[5m])) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Every job of group {{ $labels.group }} in {{ $labels.topic }} fails: check the workers' logs"
          runbook: raftsman docs RaftsmanJobsFailing
      # A new partition leader briefly counts redriven dead letters too. Queues that share a dead-letter topic have only the counter.
      - alert: RaftsmanJobsDying  # raise the threshold if some failed jobs are normal
        expr: >-
          sum by (job, cluster, namespace, raftsman_cluster, group, topic) (delta(raftsman_share_dead_letters[15m]) > 0) > 0
          or sum by (job, cluster, namespace, raftsman_cluster, group) (increase(raftsman_share_written_dead_letters_total[15m])) > 0
          unless on (job, cluster, namespace, raftsman_cluster, group) last_over_time(raftsman_share_dead_letters[15m])
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Jobs of queue {{ $labels.group }} have become dead letters{{ with $labels.topic }} in {{ . }}{{ end }}: check the workers' logs"
          runbook: raftsman docs RaftsmanJobsDying
      # increase() misses a counter that is above 0 at its first scrape, as with a new group or a new partition leader.
      - alert: RaftsmanJobsAbandoned
        expr: >-
          sum by (job, cluster, namespace, raftsman_cluster, group, topic) (
            increase(raftsman_share_abandoned_records_total[15m]) > 0
            or (raftsman_share_abandoned_records_total unless raftsman_share_abandoned_records_total offset 15m)
            and on (job, cluster, namespace, raftsman_cluster, instance) raftsman_node_ready offset 15m
          ) > 0
        labels: {severity: warning}
        annotations:
          summary: "Failed jobs of group {{ $labels.group }} in {{ $labels.topic }} were given up without dead letters: the broker's log has their offsets"
          runbook: raftsman docs RaftsmanJobsAbandoned
      - alert: RaftsmanJobsDeleted
        expr: increase(raftsman_share_waiting_records_removed_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Retention or DeleteRecords removed unfinished jobs on {{ $labels.instance }}: the broker's log names the group"
          runbook: raftsman docs RaftsmanJobsDeleted
      - alert: RaftsmanTransactionHangs  # transaction.max.timeout.ms is 900 seconds
        expr: raftsman_transactions_oldest_seconds > 1000
        labels: {severity: warning}
        annotations:
          summary: "A transaction on {{ $labels.instance }} is stuck and blocks read_committed consumers"
          runbook: raftsman docs RaftsmanTransactionHangs
      - alert: RaftsmanLinkFailed
        expr: sum by (job, cluster, namespace, raftsman_cluster, link, topic) (raftsman_link_failed_partitions) > 0
        labels: {severity: critical}
        annotations:
          summary: "Link {{ $labels.link }} has stopped copying {{ $labels.topic }}: raftsman link describe shows the remedy"
          runbook: raftsman docs RaftsmanLinkFailed
      - alert: RaftsmanLinkIncomplete
        expr: raftsman_link_problems != 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Link {{ $labels.link }} leaves out topics, records or group offsets, or cannot read its source: raftsman link describe shows the cause"
          runbook: raftsman docs RaftsmanLinkIncomplete
      - alert: RaftsmanLinkSourceUnavailable
        expr: >-
          max by (job, cluster, namespace, raftsman_cluster, link) (raftsman_link_last_response_age_seconds
          and on (job, cluster, namespace, raftsman_cluster, link, topic) raftsman_link_partitions{state=~"following|checking|promoting|unavailable"}) > 60
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Link {{ $labels.link }} has been unable to fetch from its source for {{ $value | humanizeDuration }}"
          runbook: raftsman docs RaftsmanLinkSourceUnavailable
      - alert: RaftsmanLinkCannotWrite
        expr: >-
          sum by (job, cluster, namespace, raftsman_cluster, link, topic) (raftsman_link_partitions{state="unavailable"}) > 0
          unless max by (job, cluster, namespace, raftsman_cluster, link, topic) (raftsman_link_last_response_age_seconds) > 60
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Link {{ $labels.link }} cannot copy {{ $labels.topic }}: raftsman link describe shows the cause"
          runbook: raftsman docs RaftsmanLinkCannotWrite
      - alert: RaftsmanLinkOffsetsOld
        expr: raftsman_link_last_sync_age_seconds > 300
        labels: {severity: warning}
        annotations:
          summary: "Link {{ $labels.link }} has not copied group offsets or new topics for {{ $value | humanizeDuration }}"
          runbook: raftsman docs RaftsmanLinkOffsetsOld
      - alert: RaftsmanLinkLagGrows
        expr: min_over_time(raftsman_link_lag_offsets[15m]) > max_over_time(raftsman_link_lag_offsets[15m] offset 30m)
        labels: {severity: warning}
        annotations:
          summary: "Link {{ $labels.link }} copies {{ $labels.topic }} more slowly than the source receives records"
          runbook: raftsman docs RaftsmanLinkLagGrows
      - alert: RaftsmanDeletionSuspended
        expr: max by (job, cluster, namespace, raftsman_cluster, cause) (raftsman_deletion_suspended) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Retention and compaction are suspended ({{ $labels.cause }}), so disks fill up: raftsman health says what to do"
          runbook: raftsman docs RaftsmanDeletionSuspended
      - alert: RaftsmanCompactionFails
        expr: raftsman_log_cleaner_uncleanable_partitions > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot compact {{ $value }} partitions: check its disk space and its log"
          runbook: raftsman docs RaftsmanCompactionFails
      - alert: RaftsmanCompactionBacklogGrows
        expr: min_over_time(raftsman_log_cleaner_backlog_bytes[1h]) > max_over_time(raftsman_log_cleaner_backlog_bytes[1h] offset 2h)
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Compaction on {{ $labels.instance }} is falling behind: check log.cleaner.threads and log.cleaner.io.max.bytes.per.second"
          runbook: raftsman docs RaftsmanCompactionBacklogGrows
      - alert: RaftsmanRecordsUnrecoverable
        expr: raftsman_corrupt_ranges{state="unrecoverable"} > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has corrupt records of which no intact copy exists: raftsman health names them"
          runbook: raftsman docs RaftsmanRecordsUnrecoverable
      - alert: RaftsmanRepairStuck
        expr: raftsman_corrupt_ranges{state="repairing"} > 0
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot repair corrupt records: raftsman health says why"
          runbook: raftsman docs RaftsmanRepairStuck
      - alert: RaftsmanCorruptionFound
        expr: increase(raftsman_corrupt_segments_total[1d]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has found corrupt records within the last day: check its disks"
          runbook: raftsman docs RaftsmanCorruptionFound
      - alert: RaftsmanScrubOverdue
        expr: raftsman_scrub_overdue > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.directory }} on {{ $labels.instance }} is not scrubbed in time: raise log.scrub.max.bytes.per.second"
          runbook: raftsman docs RaftsmanScrubOverdue
      - alert: RaftsmanBackupOld
        expr: raftsman_backup_age_seconds > 2 * raftsman_backup_interval_seconds
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The last backup is {{ $value | humanizeDuration }} old: the log of {{ $labels.instance }} says why"
          runbook: raftsman docs RaftsmanBackupOld
      - alert: RaftsmanBucketFails
        expr: increase(kafka_server_brokertopicmetrics_remotecopyerrors_total[5m]) + increase(kafka_server_brokertopicmetrics_remotefetcherrors_total[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps failing to read from or write to object storage: its log has the reason"
          runbook: raftsman docs RaftsmanBucketFails
      - alert: RaftsmanCopyingLags  # A busy topic always has some lag, so this looks for one that stands still or grows.
        expr: min_over_time(kafka_server_brokertopicmetrics_remotecopylagbytes[15m]) > 0 >= max_over_time(kafka_server_brokertopicmetrics_remotecopylagbytes[15m] offset 15m)
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanize }}B of {{ $labels.topic }} on {{ $labels.instance }} await upload to object storage and cannot be removed from local disk"
          runbook: raftsman docs RaftsmanCopyingLags
      - alert: RaftsmanTransactionHoldsUpCopying  # transaction.max.timeout.ms is 900 seconds
        expr: raftsman_remote_copy_waits_for_transaction == 1 and changes(raftsman_remote_end_offset[20m]) == 0
        for: 20m
        labels: {severity: warning}
        annotations:
          summary: "An open transaction keeps {{ $labels.topic }}-{{ $labels.partition }} from being copied: see kafka-transactions find-hanging"
          runbook: raftsman docs RaftsmanTransactionHoldsUpCopying
      - alert: RaftsmanClientBudgetFills
        expr: raftsman_memory_budget_used_bytes{budget=~"transactional_ids|groups|offsets"} / raftsman_memory_budget_bytes > 0.75
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.budget }} budget of {{ $labels.instance }} is {{ $value | humanizePercentage }} full: raftsman health names the client"
          runbook: raftsman docs RaftsmanClientBudgetFills
      - alert: RaftsmanClientBudgetLacksReserve
        expr: raftsman_memory_budget_failover_ratio > 0.75 unless raftsman_memory_budget_used_bytes / raftsman_memory_budget_bytes > 0.75
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "If another broker stops, the {{ $labels.budget }} budget of {{ $labels.instance }} will be {{ $value | humanizePercentage }} full: see raftsman health"
          runbook: raftsman docs RaftsmanClientBudgetLacksReserve
      - alert: RaftsmanConsumerLagOmitted
        expr: raftsman_consumergroup_omitted_offsets{cause="unavailable"} > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot measure the lag of {{ $value }} offsets, because their leaders do not respond"
          runbook: raftsman docs RaftsmanConsumerLagOmitted
      # Groups in use are reported first. If no idle group has followed them, some of them may be missing.
      - alert: RaftsmanConsumerLagTruncated
        expr: >-
          sum by (job, cluster, namespace, raftsman_cluster, instance) (raftsman_consumergroup_omitted_offsets{cause!="unavailable"}) > 0
          and max by (job, cluster, namespace, raftsman_cluster, instance) (raftsman_consumergroup_idle_seconds) < 600
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} omits the lag of {{ $value }} offsets, probably also of groups in use: adjust the metrics.lag.* settings"
          runbook: raftsman docs RaftsmanConsumerLagTruncated
      - alert: RaftsmanClientBudgetRejects
        expr: increase(raftsman_memory_budget_rejections_total[5m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} rejects new {{ $labels.budget }}: raftsman health names the client and the setting"
          runbook: raftsman docs RaftsmanClientBudgetRejects
      - alert: RaftsmanEstablishedProducersEvicted
        expr: increase(raftsman_established_producers_evicted_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} evicts recently active producers, whose retries can be written twice: raise producer.ids.max.bytes"
          runbook: raftsman docs RaftsmanEstablishedProducersEvicted
      - alert: RaftsmanPartitionBudgetFills
        expr: raftsman_partition_budget_used_bytes / raftsman_partition_budget_bytes > 0.75
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The partition budget of {{ $labels.instance }} is {{ $value | humanizePercentage }} full: delete topics, or raise partitions.max.bytes"
          runbook: raftsman docs RaftsmanPartitionBudgetFills
      # Connections may use only half of the file descriptors, so the second operand fires at 80% of that half.
      - alert: RaftsmanFilesRunOut
        expr: >-
          (
            process_open_fds / process_max_fds > 0.9
            or 0.4 * process_max_fds < on (job, cluster, namespace, raftsman_cluster, instance) group_left ()
            sum by (job, cluster, namespace, raftsman_cluster, instance) (kafka_server_socket_server_metrics_connections)
          ) and raftsman_node_ready
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is close to its file descriptor limit"
          runbook: raftsman docs RaftsmanFilesRunOut
