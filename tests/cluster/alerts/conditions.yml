# The generic alerts.
rule_files: [../../../deploy/metrics/alerts.yml]
tests:
  - name: each kind fires once per cluster, unless it has its own alert
    interval: 1m
    input_series:
      - {series: 'raftsman_condition{namespace="a", instance="kafka-0", condition="disk-hung", severity="critical"}', values: 1x5 stale}
      - {series: 'raftsman_condition{namespace="a", instance="kafka-1", condition="disk-hung", severity="critical"}', values: 2x5 stale}
      - {series: 'raftsman_condition{namespace="a", instance="kafka-0", condition="check-failed", severity="problem"}', values: 1x5 stale}
      - {series: 'raftsman_condition{namespace="b", instance="kafka-0", condition="link-paused", severity="warning"}', values: 1x5 stale}
      - {series: 'raftsman_condition{namespace="c", instance="kafka-0", condition="queues", severity="problem"}', values: 1x5 stale}
      - {series: 'raftsman_condition{namespace="c", instance="kafka-0", condition="jobs-died", severity="warning"}', values: 1x5 stale}
    alert_rule_test:
      - {eval_time: 0m, alertname: RaftsmanProblem, exp_alerts: []}
      - eval_time: 1m
        alertname: RaftsmanProblem
        exp_alerts:
          - exp_labels: {severity: critical, namespace: a, condition: disk-hung}
            exp_annotations: {summary: "Applications are failing or data is at risk (disk-hung): raftsman health shows the node and the remedy", runbook: raftsman docs RaftsmanProblem}
      - {eval_time: 4m, alertname: RaftsmanWarning, exp_alerts: []}
      - eval_time: 5m
        alertname: RaftsmanWarning
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, condition: check-failed}
            exp_annotations: {summary: "A node reports the warning check-failed: raftsman health shows the node and the remedy", runbook: raftsman docs RaftsmanWarning}
          - exp_labels: {severity: warning, namespace: b, condition: link-paused}
            exp_annotations: {summary: "A node reports the warning link-paused: raftsman health shows the node and the remedy", runbook: raftsman docs RaftsmanWarning}
      - {eval_time: 6m, alertname: RaftsmanProblem, exp_alerts: []}
      - {eval_time: 6m, alertname: RaftsmanWarning, exp_alerts: []}

  - name: an expired certificate pages once, whether or not it is a listener's
    interval: 1m
    input_series:
      - {series: 'raftsman_condition{namespace="a", instance="kafka-0", condition="certificate-expired", severity="critical"}', values: 1x2}
      - {series: 'raftsman_condition{namespace="b", instance="kafka-0", condition="certificate-expired", severity="critical"}', values: 1x2}
      - {series: 'raftsman_certificate_expiry_time_seconds{namespace="a", instance="kafka-0", listener="SSL"}', values: 9000000x2}
      - {series: 'raftsman_certificate_expiry_time_seconds{namespace="b", instance="kafka-0", listener="SSL"}', values: 0x2}
    alert_rule_test:
      - eval_time: 2m
        alertname: RaftsmanProblem
        exp_alerts:
          - exp_labels: {severity: critical, namespace: a, condition: certificate-expired}
            exp_annotations: {summary: "Applications are failing or data is at risk (certificate-expired): raftsman health shows the node and the remedy", runbook: raftsman docs RaftsmanProblem}

  - name: a certificate needs renewal, and elsewhere its own alert says so
    interval: 1m
    input_series:
      - {series: 'raftsman_condition{namespace="a", instance="kafka-0", condition="certificate-expiring", severity="warning"}', values: 1x6}
      - {series: 'raftsman_condition{namespace="b", instance="kafka-0", condition="certificate-expiring", severity="warning"}', values: 1x6}
      - {series: 'raftsman_certificate_expiry_time_seconds{namespace="b", instance="kafka-0", listener="SSL"}', values: 500000x6}
    alert_rule_test:
      - eval_time: 6m
        alertname: RaftsmanWarning
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, condition: certificate-expiring}
            exp_annotations: {summary: "A node reports the warning certificate-expiring: raftsman health shows the node and the remedy", runbook: raftsman docs RaftsmanWarning}
