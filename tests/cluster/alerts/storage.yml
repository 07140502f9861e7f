# Disks, compaction, repairs and object storage.
rule_files: [../../../deploy/metrics/alerts.yml]
tests:
  - name: a log directory fails
    interval: 1m
    input_series:
      - {series: 'raftsman_log_directory_offline{namespace="a", instance="kafka-0", directory="/data"}', values: 0x4 1}
      - {series: 'raftsman_log_directory_offline{namespace="b", instance="kafka-0", directory="/data"}', values: 0x5}
    alert_rule_test:
      - {eval_time: 4m, alertname: RaftsmanDirectoryFailed, exp_alerts: []}
      - eval_time: 5m
        alertname: RaftsmanDirectoryFailed
        exp_alerts:
          - exp_labels: {severity: critical, namespace: a, instance: kafka-0, directory: /data}
            exp_annotations: {summary: "Log directory /data of kafka-0 has failed", runbook: raftsman docs RaftsmanDirectoryFailed}

  - name: a disk is full
    interval: 1m
    input_series:
      - {series: 'raftsman_log_directory_full{namespace="a", instance="kafka-0", directory="/data"}', values: 0x4 1}
      - {series: 'raftsman_log_directory_full{namespace="b", instance="kafka-0", directory="/data"}', values: 0x5}
    alert_rule_test:
      - {eval_time: 4m, alertname: RaftsmanDiskFull, exp_alerts: []}
      - eval_time: 5m
        alertname: RaftsmanDiskFull
        exp_alerts:
          - exp_labels: {severity: critical, namespace: a, instance: kafka-0, directory: /data}
            exp_annotations: {summary: "The disk of /data of kafka-0 is full: produce requests are rejected", runbook: raftsman docs RaftsmanDiskFull}

  - name: a disk is nearly full
    interval: 1m
    input_series:
      - {series: 'raftsman_log_directory_free_bytes{namespace="a", instance="kafka-0", directory="/data"}', values: 1e9x30}
      - {series: 'raftsman_log_directory_free_bytes{namespace="b", instance="kafka-0", directory="/data"}', values: 3e9x30}
    alert_rule_test:
      - {eval_time: 29m, alertname: RaftsmanDiskFillsUp, exp_alerts: []}
      - eval_time: 30m
        alertname: RaftsmanDiskFillsUp
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, instance: kafka-0, directory: /data}
            exp_annotations: {summary: "The disk of /data of kafka-0 will be full within a day", runbook: raftsman docs RaftsmanDiskFillsUp}

  - name: a disk fills within a day, and another within a week
    interval: 1m
    input_series:
      - {series: 'raftsman_log_directory_free_bytes{namespace="a", instance="kafka-0", directory="/data"}', values: 1e11-1e8x35}
      - {series: 'raftsman_log_directory_free_bytes{namespace="b", instance="kafka-0", directory="/data"}', values: 1e11-1e7x35}
    alert_rule_test:
      - {eval_time: 29m, alertname: RaftsmanDiskFillsUp, exp_alerts: []}
      - eval_time: 35m
        alertname: RaftsmanDiskFillsUp
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, instance: kafka-0, directory: /data}
            exp_annotations: {summary: "The disk of /data of kafka-0 will be full within a day", runbook: raftsman docs RaftsmanDiskFillsUp}

  - name: flushes are slow
    interval: 1m
    input_series:
      - {series: 'kafka_log_logflushstats_logflushrateandtimems_bucket{namespace="a", instance="kafka-0", directory="/data", le="500"}', values: 0x15}
      - {series: 'kafka_log_logflushstats_logflushrateandtimems_bucket{namespace="a", instance="kafka-0", directory="/data", le="1000"}', values: 0+60x15}
      - {series: 'kafka_log_logflushstats_logflushrateandtimems_bucket{namespace="a", instance="kafka-0", directory="/data", le="+Inf"}', values: 0+60x15}
      - {series: 'kafka_log_logflushstats_logflushrateandtimems_bucket{namespace="b", instance="kafka-0", directory="/data", le="500"}', values: 0+60x15}
      - {series: 'kafka_log_logflushstats_logflushrateandtimems_bucket{namespace="b", instance="kafka-0", directory="/data", le="1000"}', values: 0+60x15}
      - {series: 'kafka_log_logflushstats_logflushrateandtimems_bucket{namespace="b", instance="kafka-0", directory="/data", le="+Inf"}', values: 0+60x15}
    alert_rule_test:
      - {eval_time: 9m, alertname: RaftsmanFlushesSlow, exp_alerts: []}
      - eval_time: 15m
        alertname: RaftsmanFlushesSlow
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, instance: kafka-0, directory: /data}
            exp_annotations: {summary: "Flushes to /data of kafka-0 take 995 ms", runbook: raftsman docs RaftsmanFlushesSlow}

  - name: deletion is suspended
    interval: 1m
    input_series:
      - {series: 'raftsman_deletion_suspended{namespace="a", instance="kafka-0", cause="clock"}', values: 1x5}
      - {series: 'raftsman_deletion_suspended{namespace="b", instance="kafka-0", cause="clock"}', values: 0x5}
    alert_rule_test:
      - {eval_time: 4m, alertname: RaftsmanDeletionSuspended, exp_alerts: []}
      - eval_time: 5m
        alertname: RaftsmanDeletionSuspended
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, cause: clock}
            exp_annotations: {summary: "Retention and compaction are suspended (clock), so disks fill up: raftsman health says what to do", runbook: raftsman docs RaftsmanDeletionSuspended}

  - name: compaction keeps failing
    interval: 1m
    input_series:
      - {series: 'raftsman_log_cleaner_uncleanable_partitions{namespace="a", instance="kafka-0"}', values: 2x30}
      - {series: 'raftsman_log_cleaner_uncleanable_partitions{namespace="b", instance="kafka-0"}', values: 2x20 0x9}
    alert_rule_test:
      - {eval_time: 29m, alertname: RaftsmanCompactionFails, exp_alerts: []}
      - eval_time: 30m
        alertname: RaftsmanCompactionFails
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, instance: kafka-0}
            exp_annotations: {summary: "kafka-0 cannot compact 2 partitions: check its disk space and its log", runbook: raftsman docs RaftsmanCompactionFails}

  - name: the compaction backlog grows, and another is constant
    interval: 5m
    input_series:
      - {series: 'raftsman_log_cleaner_backlog_bytes{namespace="a", instance="kafka-0"}', values: 0+1000x40}
      - {series: 'raftsman_log_cleaner_backlog_bytes{namespace="b", instance="kafka-0"}', values: 1000x40}
    alert_rule_test:
      - {eval_time: 2h, alertname: RaftsmanCompactionBacklogGrows, exp_alerts: []}
      - eval_time: 190m
        alertname: RaftsmanCompactionBacklogGrows
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, instance: kafka-0}
            exp_annotations: {summary: "Compaction on kafka-0 is falling behind: check log.cleaner.threads and log.cleaner.io.max.bytes.per.second", runbook: raftsman docs RaftsmanCompactionBacklogGrows}

  - name: records have no intact copy
    interval: 1m
    input_series:
      - {series: 'raftsman_corrupt_ranges{namespace="a", instance="kafka-0", state="unrecoverable"}', values: 0x4 1}
      - {series: 'raftsman_corrupt_ranges{namespace="b", instance="kafka-0", state="unrecoverable"}', values: 0x5}
      - {series: 'raftsman_corrupt_ranges{namespace="b", instance="kafka-0", state="repairing"}', values: 1x5}
    alert_rule_test:
      - {eval_time: 4m, alertname: RaftsmanRecordsUnrecoverable, exp_alerts: []}
      - eval_time: 5m
        alertname: RaftsmanRecordsUnrecoverable
        exp_alerts:
          - exp_labels: {severity: critical, namespace: a, instance: kafka-0, state: unrecoverable}
            exp_annotations: {summary: "kafka-0 has corrupt records of which no intact copy exists: raftsman health names them", runbook: raftsman docs RaftsmanRecordsUnrecoverable}

  - name: a repair does not finish
    interval: 1m
    input_series:
      - {series: 'raftsman_corrupt_ranges{namespace="a", instance="kafka-0", state="repairing"}', values: 1x15}
      - {series: 'raftsman_corrupt_ranges{namespace="b", instance="kafka-0", state="repairing"}', values: 1x9 0x5}
    alert_rule_test:
      - {eval_time: 14m, alertname: RaftsmanRepairStuck, exp_alerts: []}
      - eval_time: 15m
        alertname: RaftsmanRepairStuck
        exp_alerts:
          - exp_labels: {severity: critical, namespace: a, instance: kafka-0, state: repairing}
            exp_annotations: {summary: "kafka-0 cannot repair corrupt records: raftsman health says why", runbook: raftsman docs RaftsmanRepairStuck}

  - name: corruption is found
    interval: 1m
    input_series:
      - {series: 'raftsman_corrupt_segments_total{namespace="a", instance="kafka-0"}', values: 0x4 1}
      - {series: 'raftsman_corrupt_segments_total{namespace="b", instance="kafka-0"}', values: 1x5}
    alert_rule_test:
      - {eval_time: 4m, alertname: RaftsmanCorruptionFound, exp_alerts: []}
      - eval_time: 5m
        alertname: RaftsmanCorruptionFound
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, instance: kafka-0}
            exp_annotations: {summary: "kafka-0 has found corrupt records within the last day: check its disks", runbook: raftsman docs RaftsmanCorruptionFound}

  - name: a scrub is overdue
    interval: 1m
    input_series:
      - {series: 'raftsman_scrub_overdue{namespace="a", instance="kafka-0", directory="/data"}', values: 1x60}
      - {series: 'raftsman_scrub_overdue{namespace="b", instance="kafka-0", directory="/data"}', values: 0x60}
    alert_rule_test:
      - {eval_time: 59m, alertname: RaftsmanScrubOverdue, exp_alerts: []}
      - eval_time: 60m
        alertname: RaftsmanScrubOverdue
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, instance: kafka-0, directory: /data}
            exp_annotations: {summary: "/data on kafka-0 is not scrubbed in time: raise log.scrub.max.bytes.per.second", runbook: raftsman docs RaftsmanScrubOverdue}

  - name: backups have stopped
    interval: 1m
    input_series:
      - {series: 'raftsman_backup_age_seconds{namespace="a", instance="kafka-0"}', values: 0+60x20}
      - {series: 'raftsman_backup_age_seconds{namespace="b", instance="kafka-0"}', values: 300x20}
      - {series: 'raftsman_backup_interval_seconds{namespace="a", instance="kafka-0"}', values: 300x20}
      - {series: 'raftsman_backup_interval_seconds{namespace="b", instance="kafka-0"}', values: 300x20}
    alert_rule_test:
      - {eval_time: 15m, alertname: RaftsmanBackupOld, exp_alerts: []}
      - eval_time: 16m
        alertname: RaftsmanBackupOld
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, instance: kafka-0}
            exp_annotations: {summary: "The last backup is 16m 0s old: the log of kafka-0 says why", runbook: raftsman docs RaftsmanBackupOld}

  - name: uploads keep failing, and others fail once
    interval: 1m
    input_series:
      - {series: 'kafka_server_brokertopicmetrics_remotecopyerrors_total{namespace="a", instance="kafka-0"}', values: 0+1x15}
      - {series: 'kafka_server_brokertopicmetrics_remotecopyerrors_total{namespace="b", instance="kafka-0"}', values: 0 1x14}
      - {series: 'kafka_server_brokertopicmetrics_remotefetcherrors_total{namespace="a", instance="kafka-0"}', values: 0x15}
      - {series: 'kafka_server_brokertopicmetrics_remotefetcherrors_total{namespace="b", instance="kafka-0"}', values: 0x15}
    alert_rule_test:
      - {eval_time: 10m, alertname: RaftsmanBucketFails, exp_alerts: []}
      - eval_time: 15m
        alertname: RaftsmanBucketFails
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, instance: kafka-0}
            exp_annotations: {summary: "kafka-0 keeps failing to read from or write to object storage: its log has the reason", runbook: raftsman docs RaftsmanBucketFails}

  - name: the upload lag is constant, and another shrinks
    interval: 1m
    input_series:
      - {series: 'kafka_server_brokertopicmetrics_remotecopylagbytes{namespace="a", instance="kafka-0", topic="orders"}', values: 5000x35}
      - {series: 'kafka_server_brokertopicmetrics_remotecopylagbytes{namespace="b", instance="kafka-0", topic="orders"}', values: 5000-100x35}
    alert_rule_test:
      - {eval_time: 10m, alertname: RaftsmanCopyingLags, exp_alerts: []}
      - eval_time: 35m
        alertname: RaftsmanCopyingLags
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, instance: kafka-0, topic: orders}
            exp_annotations: {summary: "5kB of orders on kafka-0 await upload to object storage and cannot be removed from local disk", runbook: raftsman docs RaftsmanCopyingLags}

  - name: a transaction blocks uploads, and elsewhere uploads advance
    interval: 1m
    input_series:
      - {series: 'raftsman_remote_copy_waits_for_transaction{namespace="a", instance="kafka-0", topic="orders", partition="0"}', values: 1x25}
      - {series: 'raftsman_remote_copy_waits_for_transaction{namespace="b", instance="kafka-0", topic="orders", partition="0"}', values: 1x25}
      - {series: 'raftsman_remote_end_offset{namespace="a", instance="kafka-0", topic="orders", partition="0"}', values: 100x25}
      - {series: 'raftsman_remote_end_offset{namespace="b", instance="kafka-0", topic="orders", partition="0"}', values: 100+10x25}
    alert_rule_test:
      - {eval_time: 19m, alertname: RaftsmanTransactionHoldsUpCopying, exp_alerts: []}
      - eval_time: 25m
        alertname: RaftsmanTransactionHoldsUpCopying
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, instance: kafka-0, topic: orders, partition: "0"}
            exp_annotations: {summary: "An open transaction keeps orders-0 from being copied: see kafka-transactions find-hanging", runbook: raftsman docs RaftsmanTransactionHoldsUpCopying}
