# Alerts for Prometheus. docs/metrics.md explains the metrics.
groups:
  - name: raftsman
    rules:
      - alert: RaftsmanNodeDown
        expr: up{job="raftsman"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is unreachable"
      - alert: RaftsmanNotReady
        expr: raftsman_node_ready == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is running but not ready: see its log for the cause"
      - alert: RaftsmanNoController
        expr: sum(kafka_controller_kafkacontroller_activecontrollercount) != 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "There is no active controller: topics cannot be changed, and leaders that die are not replaced"
      - alert: RaftsmanPartitionsOffline
        expr: max(kafka_controller_kafkacontroller_offlinepartitionscount) > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions have no leader: they can be neither written nor read"
      - alert: RaftsmanTooFewInSync
        expr: sum(kafka_server_replicamanager_underminisrpartitioncount) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions have fewer in-sync replicas than min.insync.replicas: writes with acks=all fail"
      - alert: RaftsmanUnderReplicated
        expr: sum(kafka_server_replicamanager_underreplicatedpartitions) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions are under-replicated"
      - alert: RaftsmanBrokerDemoted
        expr: label_replace(max by (broker, cause) (raftsman_broker_demoted{cause!="maintenance"}), "resource", "$1", "cause", "(disk|cpu)") > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Broker {{ $labels.broker }} is demoted ({{ $labels.cause }}): other brokers lead its partitions, and it has left the ISRs that can spare it"
      - alert: RaftsmanBrokerLinkBroken
        expr: max(raftsman_broken_broker_links) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Running brokers cannot reach each other: raftsman health names the links"
      - alert: RaftsmanDirectoryFailed
        expr: raftsman_log_directory_offline == 1
        labels: {severity: critical}
        annotations:
          summary: "Log directory {{ $labels.directory }} of {{ $labels.instance }} has failed"
      - alert: RaftsmanDiskFull
        expr: raftsman_log_directory_full == 1
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.directory }} of {{ $labels.instance }} is full: produce requests are rejected"
      - alert: RaftsmanDiskFillsUp
        expr: raftsman_log_directory_free_bytes < 2e9 or predict_linear(raftsman_log_directory_free_bytes[6h], 86400) < 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.directory }} of {{ $labels.instance }} will be full within a day"
      - alert: RaftsmanFlushesSlow
        expr: histogram_quantile(0.99, sum by (le, instance, directory) (rate(kafka_log_logflushstats_logflushrateandtimems_bucket[5m]))) > 500
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Flushes to {{ $labels.directory }} of {{ $labels.instance }} take {{ $value }} ms"
      - alert: RaftsmanConsumerBehind
        expr: max by (consumergroup, topic) (kafka_consumergroup_lag_seconds) > 600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Consumer lag: group {{ $labels.consumergroup }} is {{ $value | humanizeDuration }} behind in {{ $labels.topic }}"
      - alert: RaftsmanConsumerOutOfRange
        expr: max by (consumergroup, topic) (raftsman_consumergroup_offset_out_of_range) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The offset of group {{ $labels.consumergroup }} in {{ $labels.topic }} is out of range, so it may have missed records: see raftsman groups describe"
      - alert: RaftsmanQueueBehind  # raise the threshold for jobs that run longer
        expr: max by (group, topic) (raftsman_share_oldest_due_age_seconds{group!~".+[.]redrive"}) > 600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A job of group {{ $labels.group }} in {{ $labels.topic }} has been due for {{ $value | humanizeDuration }}: check the workers"
      - alert: RaftsmanQueueBacklogGrows
        expr: sum by (group, topic) (delta(raftsman_share_backlog_records[10m])) > 1000 and max by (group, topic) (raftsman_share_oldest_due_age_seconds{group!~".+[.]redrive"}) > 60
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The backlog of group {{ $labels.group }} in {{ $labels.topic }} keeps growing: add workers"
      - alert: RaftsmanQueueAtLimit
        expr: max by (group, topic) (raftsman_share_waiting_limit_reached and raftsman_share_oldest_due_age_seconds > 60) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Too many jobs of group {{ $labels.group }} in {{ $labels.topic }} wait, so due jobs are late: raftsman health shows the remedy"
      - alert: RaftsmanDeadLettersBlocked
        expr: sum by (group, topic) (raftsman_share_pending_dead_letters) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Failed jobs of group {{ $labels.group }} in {{ $labels.topic }} cannot be written to the dead-letter topic: raftsman health shows the cause"
      - alert: RaftsmanJobsAbandoned
        expr: sum by (group, topic) (increase(raftsman_share_abandoned_records_total[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "Failed jobs of group {{ $labels.group }} in {{ $labels.topic }} were given up without dead letters: the broker's log has their offsets"
      - alert: RaftsmanJobsDeleted
        expr: increase(raftsman_share_waiting_records_removed_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Retention or DeleteRecords removed unfinished jobs on {{ $labels.instance }}: the broker's log names the group"
      - alert: RaftsmanTransactionHangs  # transaction.max.timeout.ms is 900 seconds
        expr: raftsman_transactions_oldest_seconds > 1000
        labels: {severity: warning}
        annotations:
          summary: "A transaction on {{ $labels.instance }} is stuck and blocks read_committed consumers"
      - alert: RaftsmanLinkFailed
        expr: sum by (link, topic) (raftsman_link_failed_partitions) > 0
        labels: {severity: critical}
        annotations:
          summary: "Link {{ $labels.link }} has stopped copying {{ $labels.topic }}: raftsman link describe shows the remedy"
      - alert: RaftsmanLinkIncomplete
        expr: raftsman_link_problems != 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Link {{ $labels.link }} leaves out topics, records or group offsets, or cannot read its source: raftsman link describe shows the cause"
      - alert: RaftsmanLinkSourceUnavailable
        expr: max by (link) (raftsman_link_last_response_age_seconds and on (link, topic) raftsman_link_partitions{state=~"following|checking|promoting|unavailable"}) > 60
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Link {{ $labels.link }} has been unable to fetch from its source for {{ $value | humanizeDuration }}"
      - alert: RaftsmanLinkCannotWrite
        expr: sum by (link, topic) (raftsman_link_partitions{state="unavailable"}) > 0 unless max by (link, topic) (raftsman_link_last_response_age_seconds) > 60
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Link {{ $labels.link }} cannot copy {{ $labels.topic }}: raftsman link describe shows the cause"
      - alert: RaftsmanLinkOffsetsOld
        expr: raftsman_link_last_sync_age_seconds > 300
        labels: {severity: warning}
        annotations:
          summary: "Link {{ $labels.link }} has not copied group offsets or new topics for {{ $value | humanizeDuration }}"
      - alert: RaftsmanLinkLagGrows
        expr: min_over_time(raftsman_link_lag_offsets[15m]) > max_over_time(raftsman_link_lag_offsets[15m] offset 30m)
        labels: {severity: warning}
        annotations:
          summary: "Link {{ $labels.link }} copies {{ $labels.topic }} more slowly than the source receives records"
      - alert: RaftsmanDeletionSuspended
        expr: max by (cause) (raftsman_deletion_suspended) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Retention and compaction are suspended ({{ $labels.cause }}), so disks fill up: raftsman health says what to do"
      - alert: RaftsmanCompactionFails
        expr: raftsman_log_cleaner_uncleanable_partitions > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot compact {{ $value }} partitions: check its disk space and its log"
      - alert: RaftsmanCompactionBacklogGrows
        expr: min_over_time(raftsman_log_cleaner_backlog_bytes[1h]) > max_over_time(raftsman_log_cleaner_backlog_bytes[1h] offset 2h)
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Compaction on {{ $labels.instance }} is falling behind: check log.cleaner.threads and log.cleaner.io.max.bytes.per.second"
      - alert: RaftsmanRecordsUnrecoverable
        expr: raftsman_corrupt_ranges{state="unrecoverable"} > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has corrupt records of which no intact copy exists: raftsman health names them"
      - alert: RaftsmanRepairStuck
        expr: raftsman_corrupt_ranges{state="repairing"} > 0
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot repair corrupt records: raftsman health says why"
      - alert: RaftsmanCorruptionFound
        expr: increase(raftsman_corrupt_segments_total[1d]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has found corrupt records within the last day: check its disks"
      - alert: RaftsmanScrubOverdue
        expr: raftsman_scrub_overdue > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.directory }} on {{ $labels.instance }} is not scrubbed in time: raise log.scrub.max.bytes.per.second"
      - alert: RaftsmanBackupOld
        expr: raftsman_backup_age_seconds > 2 * raftsman_backup_interval_seconds
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The last backup is {{ $value | humanizeDuration }} old: the log of {{ $labels.instance }} says why"
      - alert: RaftsmanBucketFails
        expr: increase(kafka_server_brokertopicmetrics_remotecopyerrors_total[5m]) + increase(kafka_server_brokertopicmetrics_remotefetcherrors_total[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps failing to read from or write to object storage: its log has the reason"
      - alert: RaftsmanCopyingLags  # A busy topic always has some lag, so this looks for one that stands still or grows.
        expr: min_over_time(kafka_server_brokertopicmetrics_remotecopylagbytes[15m]) > 0 >= max_over_time(kafka_server_brokertopicmetrics_remotecopylagbytes[15m] offset 15m)
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanize }}B of {{ $labels.topic }} on {{ $labels.instance }} await upload to object storage and cannot be removed from local disk"
      - alert: RaftsmanTransactionHoldsUpCopying  # transaction.max.timeout.ms is 900 seconds
        expr: raftsman_remote_copy_waits_for_transaction == 1 and changes(raftsman_remote_end_offset[20m]) == 0
        for: 20m
        labels: {severity: warning}
        annotations:
          summary: "An open transaction keeps {{ $labels.topic }}-{{ $labels.partition }} from being copied: see kafka-transactions find-hanging"
      - alert: RaftsmanClientBudgetFills
        expr: raftsman_memory_budget_used_bytes{budget=~"producer_ids|transactional_ids|groups|offsets"} / raftsman_memory_budget_bytes > 0.75
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.budget }} budget of {{ $labels.instance }} is {{ $value | humanizePercentage }} full: raftsman health names the client"
      - alert: RaftsmanClientBudgetRejects
        expr: increase(raftsman_memory_budget_rejections_total[5m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} rejects new {{ $labels.budget }}: raftsman health names the client and the setting"
      - alert: RaftsmanEstablishedProducersEvicted
        expr: increase(raftsman_established_producers_evicted_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} evicts established producers, whose retries can be written twice: raise producer.ids.max.bytes"
      - alert: RaftsmanPartitionBudgetFills
        expr: raftsman_partition_budget_used_bytes / raftsman_partition_budget_bytes > 0.75
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The partition budget of {{ $labels.instance }} is {{ $value | humanizePercentage }} full: delete topics, or raise partitions.max.bytes"
      - alert: RaftsmanFilesRunOut
        expr: process_open_fds{job="raftsman"} / process_max_fds > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is close to its file descriptor limit"
