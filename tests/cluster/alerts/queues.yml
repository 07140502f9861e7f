# Queues.
rule_files: [../../../deploy/metrics/alerts.yml]
tests:
  - name: a job stays due, and dead letters wait for a redrive
    interval: 1m
    input_series:
      - {series: 'raftsman_share_oldest_due_age_seconds{namespace="a", instance="kafka-0", group="workers", topic="jobs", partition="0"}', values: 900x5}
      - {series: 'raftsman_share_oldest_due_age_seconds{namespace="b", instance="kafka-0", group="workers", topic="jobs", partition="0"}', values: 600x5}
      - {series: 'raftsman_share_oldest_due_age_seconds{namespace="a", instance="kafka-0", group="workers.redrive", topic="dead", partition="0"}', values: 9000x5}
    alert_rule_test:
      - {eval_time: 4m, alertname: RaftsmanQueueBehind, exp_alerts: []}
      - eval_time: 5m
        alertname: RaftsmanQueueBehind
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, group: workers, topic: jobs}
            exp_annotations: {summary: "A job of group workers in jobs has been due for 15m 0s: check the workers", runbook: raftsman docs RaftsmanQueueBehind}

  - name: due jobs pile up, and elsewhere only scheduled jobs or dead letters
    interval: 1m
    input_series:
      - {series: 'raftsman_share_backlog_records{namespace="a", instance="kafka-0", group="workers", topic="jobs", partition="0"}', values: 0+200x25}
      - {series: 'raftsman_share_backlog_records{namespace="b", instance="kafka-0", group="workers", topic="jobs", partition="0"}', values: 0+200x25}
      - {series: 'raftsman_share_oldest_due_age_seconds{namespace="a", instance="kafka-0", group="workers", topic="jobs", partition="0"}', values: 120x25}
      - {series: 'raftsman_share_oldest_due_age_seconds{namespace="b", instance="kafka-0", group="workers", topic="jobs", partition="0"}', values: 0x25}
      - {series: 'raftsman_share_backlog_records{namespace="a", instance="kafka-0", group="workers.redrive", topic="dead", partition="0"}', values: 0+200x25}
      - {series: 'raftsman_share_oldest_due_age_seconds{namespace="a", instance="kafka-0", group="workers.redrive", topic="dead", partition="0"}', values: 9000x25}
    alert_rule_test:
      - {eval_time: 15m, alertname: RaftsmanQueueBacklogGrows, exp_alerts: []}
      - eval_time: 25m
        alertname: RaftsmanQueueBacklogGrows
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, group: workers, topic: jobs}
            exp_annotations: {summary: "The backlog of group workers in jobs keeps growing: add workers", runbook: raftsman docs RaftsmanQueueBacklogGrows}

  - name: a large backlog shrinks while its leader changes
    interval: 1m
    input_series:
      - {series: 'raftsman_share_backlog_records{namespace="a", instance="kafka-0", group="workers", topic="jobs", partition="0"}', values: 90000-200x9 stale}
      - {series: 'raftsman_share_backlog_records{namespace="a", instance="kafka-1", group="workers", topic="jobs", partition="0"}', values: _x10 88000-200x20}
      - {series: 'raftsman_share_oldest_due_age_seconds{namespace="a", instance="kafka-0", group="workers", topic="jobs", partition="0"}', values: 120x9 stale}
      - {series: 'raftsman_share_oldest_due_age_seconds{namespace="a", instance="kafka-1", group="workers", topic="jobs", partition="0"}', values: _x10 120x20}
    alert_rule_test:
      - {eval_time: 18m, alertname: RaftsmanQueueBacklogGrows, exp_alerts: []}
      - {eval_time: 30m, alertname: RaftsmanQueueBacklogGrows, exp_alerts: []}

  - name: the limit makes due jobs late, and elsewhere no job is due
    interval: 1m
    input_series:
      - {series: 'raftsman_share_waiting_limit_reached{namespace="a", instance="kafka-0", group="workers", topic="jobs", partition="0"}', values: 1x5}
      - {series: 'raftsman_share_waiting_limit_reached{namespace="b", instance="kafka-0", group="workers", topic="jobs", partition="0"}', values: 1x5}
      - {series: 'raftsman_share_oldest_due_age_seconds{namespace="a", instance="kafka-0", group="workers", topic="jobs", partition="0"}', values: 120x5}
      - {series: 'raftsman_share_oldest_due_age_seconds{namespace="b", instance="kafka-0", group="workers", topic="jobs", partition="0"}', values: 0x5}
    alert_rule_test:
      - {eval_time: 4m, alertname: RaftsmanQueueAtLimit, exp_alerts: []}
      - eval_time: 5m
        alertname: RaftsmanQueueAtLimit
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, group: workers, topic: jobs}
            exp_annotations: {summary: "Too many jobs of group workers in jobs wait, so due jobs are late: raftsman health shows the remedy", runbook: raftsman docs RaftsmanQueueAtLimit}

  - name: dead letters stay pending, and elsewhere only briefly
    interval: 1m
    input_series:
      - {series: 'raftsman_share_pending_dead_letters{namespace="a", instance="kafka-0", group="workers", topic="jobs", partition="0"}', values: 2x5}
      - {series: 'raftsman_share_pending_dead_letters{namespace="b", instance="kafka-0", group="workers", topic="jobs", partition="0"}', values: 2 0 1 0 3 1}
    alert_rule_test:
      - {eval_time: 4m, alertname: RaftsmanDeadLettersBlocked, exp_alerts: []}
      - eval_time: 5m
        alertname: RaftsmanDeadLettersBlocked
        exp_alerts:
          - exp_labels: {severity: critical, namespace: a, group: workers, topic: jobs}
            exp_annotations: {summary: "Failed jobs of group workers in jobs cannot be written to the dead-letter topic: raftsman health shows the cause", runbook: raftsman docs RaftsmanDeadLettersBlocked}

  - name: jobs are abandoned, and elsewhere were long ago
    interval: 1m
    input_series:
      - {series: 'raftsman_share_abandoned_records_total{namespace="a", instance="kafka-0", group="workers", topic="jobs", partition="0"}', values: 0x4 2x20}
      - {series: 'raftsman_share_abandoned_records_total{namespace="b", instance="kafka-0", group="workers", topic="jobs", partition="0"}', values: 2x25}
      - {series: 'raftsman_node_ready{namespace="a", instance="kafka-0"}', values: 1x25}
      - {series: 'raftsman_node_ready{namespace="b", instance="kafka-0"}', values: 1x25}
    alert_rule_test:
      - {eval_time: 4m, alertname: RaftsmanJobsAbandoned, exp_alerts: []}
      - eval_time: 5m
        alertname: RaftsmanJobsAbandoned
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, group: workers, topic: jobs}
            exp_annotations: {summary: "Failed jobs of group workers in jobs were given up without dead letters: the broker's log has their offsets", runbook: raftsman docs RaftsmanJobsAbandoned}
      - {eval_time: 25m, alertname: RaftsmanJobsAbandoned, exp_alerts: []}

  - name: jobs are abandoned before the counter's first scrape
    interval: 1m
    input_series:
      - {series: 'raftsman_share_abandoned_records_total{namespace="a", instance="kafka-0", group="workers", topic="jobs", partition="0"}', values: _x20 2x20}
      - {series: 'raftsman_share_abandoned_records_total{namespace="b", instance="kafka-0", group="workers", topic="jobs", partition="0"}', values: _x20 0x20}
      - {series: 'raftsman_node_ready{namespace="a", instance="kafka-0"}', values: 1x40}
      - {series: 'raftsman_node_ready{namespace="b", instance="kafka-0"}', values: 1x40}
    alert_rule_test:
      - eval_time: 20m
        alertname: RaftsmanJobsAbandoned
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, group: workers, topic: jobs}
            exp_annotations: {summary: "Failed jobs of group workers in jobs were given up without dead letters: the broker's log has their offsets", runbook: raftsman docs RaftsmanJobsAbandoned}
      - {eval_time: 40m, alertname: RaftsmanJobsAbandoned, exp_alerts: []}

  - name: retention removes unfinished jobs
    interval: 1m
    input_series:
      - {series: 'raftsman_share_waiting_records_removed_total{namespace="a", instance="kafka-0"}', values: 0x4 3}
      - {series: 'raftsman_share_waiting_records_removed_total{namespace="b", instance="kafka-0"}', values: 3x5}
    alert_rule_test:
      - {eval_time: 4m, alertname: RaftsmanJobsDeleted, exp_alerts: []}
      - eval_time: 5m
        alertname: RaftsmanJobsDeleted
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, instance: kafka-0}
            exp_annotations: {summary: "Retention or DeleteRecords removed unfinished jobs on kafka-0: the broker's log names the group", runbook: raftsman docs RaftsmanJobsDeleted}

  - name: jobs die, and elsewhere dead letters are old, redriven, or recounted after a restart
    interval: 1m
    input_series:
      - {series: 'raftsman_share_dead_letters{namespace="a", instance="kafka-0", group="emails", topic="dlq.emails", partition="0"}', values: 0x4 1x20}
      - {series: 'raftsman_share_dead_letters{namespace="b", instance="kafka-0", group="emails", topic="dlq.emails", partition="0"}', values: 9x25}
      - {series: 'raftsman_share_dead_letters{namespace="c", instance="kafka-0", group="emails", topic="dlq.emails", partition="0"}', values: 9x4 0x20}
      - {series: 'raftsman_share_dead_letters{namespace="d", instance="kafka-0", group="emails", topic="dlq.emails", partition="0"}', values: 0x4 9 0x19}
    alert_rule_test:
      - {eval_time: 6m, alertname: RaftsmanJobsDying, exp_alerts: []}
      - eval_time: 7m
        alertname: RaftsmanJobsDying
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, group: emails, topic: dlq.emails}
            exp_annotations: {summary: "Jobs of queue emails have become dead letters in dlq.emails: check the workers' logs", runbook: raftsman docs RaftsmanJobsDying}
      - {eval_time: 25m, alertname: RaftsmanJobsDying, exp_alerts: []}

  - name: jobs die in a shared dead-letter topic, and elsewhere in their own, which is purged
    interval: 1m
    input_series:
      - {series: 'raftsman_share_written_dead_letters_total{namespace="a", instance="kafka-0", group="emails", topic="emails"}', values: 0x4 1x20}
      - {series: 'raftsman_share_written_dead_letters_total{namespace="b", instance="kafka-0", group="emails", topic="emails"}', values: 0x4 1x20}
      - {series: 'raftsman_share_dead_letters{namespace="b", instance="kafka-0", group="emails", topic="dlq.emails", partition="0"}', values: 0x25}
    alert_rule_test:
      - eval_time: 7m
        alertname: RaftsmanJobsDying
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, group: emails}
            exp_annotations: {summary: "Jobs of queue emails have become dead letters: check the workers' logs", runbook: raftsman docs RaftsmanJobsDying}
      - {eval_time: 25m, alertname: RaftsmanJobsDying, exp_alerts: []}

  - name: every job fails, and elsewhere only those of one broker, or only a few
    interval: 1m
    input_series:
      - {series: 'raftsman_share_failing_jobs{namespace="a", instance="kafka-0", group="emails", topic="emails"}', values: 5x9}
      - {series: 'raftsman_share_failing_jobs{namespace="a", instance="kafka-1", group="emails", topic="emails"}', values: 5x9}
      - {series: 'raftsman_share_accepted_jobs_total{namespace="a", instance="kafka-0", group="emails", topic="emails"}', values: 7x9}
      - {series: 'raftsman_share_failing_jobs{namespace="b", instance="kafka-0", group="emails", topic="emails"}', values: 0 10x8}
      - {series: 'raftsman_share_accepted_jobs_total{namespace="b", instance="kafka-1", group="emails", topic="emails"}', values: 0+9x9}
      - {series: 'raftsman_share_failing_jobs{namespace="c", instance="kafka-0", group="emails", topic="emails"}', values: 3x9}
    alert_rule_test:
      - {eval_time: 0m, alertname: RaftsmanJobsFailing, exp_alerts: []}
      - eval_time: 3m
        alertname: RaftsmanJobsFailing
        exp_alerts:
          - exp_labels: {severity: critical, namespace: a, group: emails, topic: emails}
            exp_annotations: {summary: "Every job of group emails in emails fails: check the workers' logs", runbook: raftsman docs RaftsmanJobsFailing}

  - name: all jobs are in their backoff and pile up, and elsewhere one is while others succeed
    interval: 1m
    input_series:
      - {series: 'raftsman_share_oldest_due_age_seconds{namespace="a", instance="kafka-0", group="emails", topic="emails", partition="0"}', values: 0x25}
      - {series: 'raftsman_share_oldest_unfinished_age_seconds{namespace="a", instance="kafka-0", group="emails", topic="emails", partition="0"}', values: 900x25}
      - {series: 'raftsman_share_oldest_due_age_seconds{namespace="b", instance="kafka-0", group="emails", topic="emails", partition="0"}', values: 0x25}
      - {series: 'raftsman_share_oldest_unfinished_age_seconds{namespace="b", instance="kafka-0", group="emails", topic="emails", partition="0"}', values: 900x25}
      - {series: 'raftsman_share_backlog_records{namespace="a", instance="kafka-0", group="emails", topic="emails", partition="0"}', values: 0+200x25}
      - {series: 'raftsman_share_accepted_jobs_total{namespace="a", instance="kafka-0", group="emails", topic="emails"}', values: 7x25}
      - {series: 'raftsman_share_accepted_jobs_total{namespace="b", instance="kafka-0", group="emails", topic="emails"}', values: 0+9x25}
    alert_rule_test:
      - eval_time: 25m
        alertname: RaftsmanQueueBehind
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, group: emails, topic: emails}
            exp_annotations: {summary: "A job of group emails in emails has been due for 15m 0s: check the workers", runbook: raftsman docs RaftsmanQueueBehind}
      - eval_time: 25m
        alertname: RaftsmanQueueBacklogGrows
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, group: emails, topic: emails}
            exp_annotations: {summary: "The backlog of group emails in emails keeps growing: add workers", runbook: raftsman docs RaftsmanQueueBacklogGrows}
