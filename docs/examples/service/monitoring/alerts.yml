groups:
  - name: redlock-nodes
    rules:
      - alert: RedlockNoQuorum
        # One planned restart, with its quarantine of 36 s, fails at most two runs of the doctor. Add to this if you raise the quarantine.
        expr: redlock_doctor_exit_code == 69
        for: 150s
        labels: {severity: page}
        annotations: {summary: "Too few lock nodes vote: nobody gets a lock"}
      - alert: RedlockNoSpareNode
        # With three nodes, each planned restart looks like this for a while.
        expr: redlock_doctor_spare_nodes == 0 and redlock_doctor_exit_code == 1
          and on (instance) count by (instance) (redlock_doctor_node_votes) > 1
        for: 150s
        labels: {severity: page}
        annotations: {summary: "No spare lock node: one more failure, and nobody gets a lock"}
      - alert: RedlockNodeHasNoVote
        # Longer than a restart takes.
        expr: redlock_doctor_node_votes == 0
        for: 150s
        labels: {severity: ticket}
        annotations: {summary: "Lock node {{ $labels.node }} has no vote"}
      - alert: RedlockDoctorWarns
        # Problems or warnings with a quorum: a policy, a clock, a right, memory.
        expr: redlock_doctor_exit_code == 1
        for: 15m
        labels: {severity: ticket}
        annotations: {summary: "redlock doctor has findings: run it and read them"}
      - alert: RedlockDoctorFails
        # 64: wrong arguments; 71: no descriptor or thread; 127: no such command.
        expr: redlock_doctor_exit_code > 1 != 69
        for: 5m
        labels: {severity: ticket}
        annotations: {summary: "redlock doctor cannot run: exit code {{ $value }}"}
      - alert: RedlockDoctorSilent
        # The script has not run for five minutes, so the alerts above see old values or none.
        expr: time() - node_textfile_mtime_seconds{file=~".*redlock.*"} > 300 or absent(redlock_doctor_exit_code)
        labels: {severity: ticket}
        annotations: {summary: "No news from redlock doctor"}

  - name: redlock-clients
    rules:
      - alert: RedlockLost
        # The second half is for a loss before the first scrape: increase() does not see a counter that appears with 1.
        expr: >
          increase(redlock_events_total{kind="lost"}[10m]) > 0
          or (redlock_events_total{kind="lost"} > 0 unless redlock_events_total{kind="lost"} offset 10m)
        labels: {severity: page}
        annotations: {summary: "A holder lost its lock and was told to stop"}
      - alert: RedlockMisconfigured
        expr: >
          increase(redlock_events_total{kind="nodeMisconfigured"}[10m]) > 0
          or (redlock_events_total{kind="nodeMisconfigured"} > 0 unless redlock_events_total{kind="nodeMisconfigured"} offset 10m)
        labels: {severity: ticket}
        annotations: {summary: "A client found a misconfigured node: run redlock doctor"}
      - alert: RedlockRenewalsFail
        expr: increase(redlock_events_total{kind="renewalFailed"}[2m]) > 0
        for: 5m
        labels: {severity: ticket}
        annotations: {summary: "Renewals have been failing for minutes"}
      - alert: RedlockVotesFail
        # One quarantine does not fire this. A server that keeps evicting does.
        expr: >
          sum by (node, vote) (increase(redlock_votes_total{vote=~"unreachable|timedOut|errorReply|quarantined"}[2m])) > 0
        for: 5m
        labels: {severity: ticket}
        annotations: {summary: "Votes of {{ $labels.node }} are {{ $labels.vote }}"}
