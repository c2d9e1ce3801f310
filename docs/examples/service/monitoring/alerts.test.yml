# promtool test rules alerts.test.yml
rule_files: [alerts.yml]
evaluation_interval: 1m

tests:
  - name: too few nodes vote
    interval: 1m
    input_series:
      - {series: redlock_doctor_exit_code, values: "0 69x3 0"}
      - {series: redlock_doctor_spare_nodes, values: "2 0x3 2"}
    alert_rule_test:
      - {eval_time: 3m, alertname: RedlockNoQuorum}
      - eval_time: 4m
        alertname: RedlockNoQuorum
        exp_alerts:
          - exp_labels: {severity: page}
            exp_annotations: {summary: "Too few lock nodes vote: nobody gets a lock"}
      - {eval_time: 4m, alertname: RedlockNoSpareNode}
      - {eval_time: 5m, alertname: RedlockNoQuorum}

  - name: one of five nodes is away
    interval: 1m
    input_series:
      - {series: redlock_doctor_exit_code, values: "0 1x20"}
      - {series: redlock_doctor_spare_nodes, values: "2 1x20"}
      - {series: 'redlock_doctor_node_votes{node="a:6379"}', values: "1 0x20"}
      - {series: 'redlock_doctor_node_votes{node="b:6379"}', values: "1x21"}
    alert_rule_test:
      - {eval_time: 3m, alertname: RedlockNodeHasNoVote}
      - eval_time: 4m
        alertname: RedlockNodeHasNoVote
        exp_alerts:
          - exp_labels: {severity: ticket, node: "a:6379"}
            exp_annotations: {summary: "Lock node a:6379 has no vote"}
      - {eval_time: 10m, alertname: RedlockNoSpareNode}
      - eval_time: 16m
        alertname: RedlockDoctorWarns
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations: {summary: "redlock doctor has findings: run it and read them"}

  - name: one of three nodes is away, so there is no spare node
    interval: 1m
    input_series:
      - {series: redlock_doctor_exit_code, values: "0 1x5"}
      - {series: redlock_doctor_spare_nodes, values: "1 0x5"}
      - {series: 'redlock_doctor_node_votes{node="a"}', values: "1x6"}
      - {series: 'redlock_doctor_node_votes{node="b"}', values: "1x6"}
    alert_rule_test:
      - eval_time: 4m
        alertname: RedlockNoSpareNode
        exp_alerts:
          - exp_labels: {severity: page}
            exp_annotations: {summary: "No spare lock node: one more failure, and nobody gets a lock"}

  - name: a single server pages nobody, even if the doctor warns
    interval: 1m
    input_series:
      - {series: redlock_doctor_exit_code, values: "1x5"}
      - {series: redlock_doctor_spare_nodes, values: "0x5"}
      - {series: 'redlock_doctor_node_votes{node="a"}', values: "1x5"}
    alert_rule_test:
      - {eval_time: 4m, alertname: RedlockNoSpareNode, exp_alerts: []}

  - name: the doctor cannot run
    interval: 1m
    input_series:
      - {series: redlock_doctor_exit_code, values: "127x10"}
    alert_rule_test:
      - eval_time: 6m
        alertname: RedlockDoctorFails
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations: {summary: "redlock doctor cannot run: exit code 127"}

  - name: the doctor's script stopped
    interval: 1m
    input_series:
      - {series: redlock_doctor_exit_code, values: "0x10"}
      - {series: 'node_textfile_mtime_seconds{file="/var/lib/redlock.prom"}', values: "0x10"}
    alert_rule_test:
      - {eval_time: 5m, alertname: RedlockDoctorSilent}
      - eval_time: 6m
        alertname: RedlockDoctorSilent
        exp_alerts:
          - exp_labels: {severity: ticket, file: /var/lib/redlock.prom}
            exp_annotations: {summary: "No news from redlock doctor"}

  - name: a loss, in a process that was scraped before
    interval: 1m
    input_series:
      - {series: 'redlock_events_total{kind="lost", instance="a"}', values: "0 0 1x20"}
    alert_rule_test:
      - {eval_time: 1m, alertname: RedlockLost}
      - eval_time: 2m
        alertname: RedlockLost
        exp_alerts:
          - exp_labels: {severity: page, kind: lost, instance: a}
            exp_annotations: {summary: "A holder lost its lock and was told to stop"}
      - {eval_time: 20m, alertname: RedlockLost}

  - name: a mistake in the list of nodes, which is noticed before the first scrape
    interval: 1m
    input_series:
      - {series: 'redlock_events_total{kind="nodeMisconfigured"}', values: "_ 1x20"}
      - {series: 'redlock_events_total{kind="nodeMisconfigured", instance="quiet"}', values: "_ 0x20"}
    alert_rule_test:
      - eval_time: 1m
        alertname: RedlockMisconfigured
        exp_alerts:
          - exp_labels: {severity: ticket, kind: nodeMisconfigured}
            exp_annotations: {summary: "A client found a misconfigured node: run redlock doctor"}
      - {eval_time: 20m, alertname: RedlockMisconfigured}

  - name: renewals that fail only briefly
    interval: 1m
    input_series:
      - {series: 'redlock_events_total{kind="renewalFailed"}', values: "0 1 2 3+0x10"}
    alert_rule_test:
      - {eval_time: 6m, alertname: RedlockRenewalsFail}

  - name: extensions and votes that fail for minutes
    interval: 1m
    input_series:
      - {series: 'redlock_events_total{kind="renewalFailed"}', values: "0+1x20"}
      - {series: 'redlock_votes_total{node="a:6379", vote="timedOut"}', values: "0+3x20"}
      - {series: 'redlock_votes_total{node="a:6379", vote="granted"}', values: "0+3x20"}
      - {series: 'redlock_votes_total{node="b:6379", vote="heldByAnother"}', values: "0+3x20"}
    alert_rule_test:
      - {eval_time: 3m, alertname: RedlockRenewalsFail}
      - eval_time: 10m
        alertname: RedlockRenewalsFail
        exp_alerts:
          - exp_labels: {severity: ticket, kind: renewalFailed}
            exp_annotations:
              summary: "Renewals have been failing for minutes"
      - eval_time: 10m
        alertname: RedlockVotesFail
        exp_alerts:
          - exp_labels: {severity: ticket, node: "a:6379", vote: timedOut}
            exp_annotations: {summary: "Votes of a:6379 are timedOut"}
