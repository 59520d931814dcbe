# Alerts on a cluster of weir. They take the job's name to be weir, as in
#
#   scrape_configs:
#     - job_name: weir
#       static_configs: [{targets: [n1:7072, n2:7072, n3:7072]}]
#       # With TLS and credentials; the key needs the role reader and domain *.
#       scheme: https
#       tls_config: {ca_file: ca.crt}
#       authorization: {credentials_file: prometheus.key}
#
# Checked by: promtool check rules rules.yaml; promtool test rules rules_test.yaml
groups:
  - name: weir
    rules:
      - alert: WeirNodeDown
        expr: up{job="weir"} == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: If most voters are up, the replicas of its partitions have taken over with their copies of the counts. See why it ended before more do; without a majority of voters, policies and table stand still.

      - alert: WeirNoLeader
        # Each node sets the state it is in to 1. No series at all is WeirNodeDown's to tell.
        expr: sum by (job) (weir_raft_state{job="weir", state="leader"}) == 0
        for: 30s
        labels: {severity: page}
        annotations:
          summary: no leader for 30 s
          description: Checks go on, but policies and the table stand still, and rows of a node that dies now get no new owner. Admin writes name the voters that are missing.

      - alert: WeirDegraded
        # Part of all checks, by what decided them in the owner's place.
        expr: |
          sum by (job, reason) (rate(weir_degraded_total{job="weir", reason!="cold"}[2m]))
            / on (job) group_left () sum by (job) (rate(weir_checks_total{job="weir"}[2m])) > 0.01
        for: 2m
        labels: {severity: warn}
        annotations:
          summary: "{{ $value | humanizePercentage }} of checks are degraded: {{ $labels.reason }}"
          description: The count of these checks is not one for all. Reasons memory and closed have remedies of their own (bucket_memory; the policy's fail_mode); for the others look for a node, or a way between nodes, that is gone.

      - alert: WeirCold
        expr: sum by (job) (weir_cold_rows{job="weir", state="half"}) > 0
        for: 10m
        labels: {severity: warn}
        annotations:
          summary: "{{ $value }} partitions have lost their counts"
          description: Their keys start as their cold_start says. If no node will return with the counts, `weir cluster warm` ends this.

      - alert: WeirChecksFail
        # Errors, not denials: the asker got no verdict.
        expr: |
          sum by (job) (rate(weir_checks_total{job="weir", outcome="error"}[5m]))
            / sum by (job) (rate(weir_checks_total{job="weir"}[5m])) > 0.001
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $value | humanizePercentage }} of checks get no verdict"
          description: Shed for overload, out of time, or asked of a node that is still starting. What clients do without a verdict is up to them.

      - alert: WeirLocalCopyStale
        expr: weir_local_copy_lag_seconds{job="weir"} > 60
        for: 5m
        labels: {severity: warn}
        annotations:
          summary: "{{ $labels.instance }} has not written its local copy of counts for {{ $value | humanizeDuration }}"
          description: Checks are not affected. If all nodes stopped now, counts since then could be lost. The log says what is wrong with the disk.

      - alert: WeirSnapshotStale
        expr: weir_snapshot_lag_seconds{job="weir"} > 60
        for: 5m
        labels: {severity: warn}
        annotations:
          summary: "{{ $labels.instance }} has not written its snapshot for {{ $value | humanizeDuration }}"
          description: Checks are not affected. If all nodes stopped now, counts since then would be lost. The log says what the store answers.

      - alert: WeirSnapshotRefused
        # Copies are mostly refused before the first scrape of a process, which shows no increase.
        expr: |
          sum by (job, why) (
            (weir_snapshot_refused_total{job="weir"} > 0 and on (job, instance) time() - process_start_time_seconds{job="weir"} < 600)
              or increase(weir_snapshot_refused_total{job="weir"}[10m])
          ) > 0
        labels: {severity: warn}
        annotations:
          summary: "snapshots of partitions are refused: {{ $labels.why }}"
          description: Keys of these partitions start as their cold_start says, until their periods are over. `weir snapshot verify` names what is wrong.

      - alert: WeirNodesDisagree
        # Versions differ for a moment with every change; that they go on to is a node
        # that no longer follows the log.
        expr: |
          (max by (job) (weir_policy_version{job="weir"}) - min by (job) (weir_policy_version{job="weir"}) > 0)
            or (max by (job) (weir_table_epoch{job="weir"}) - min by (job) (weir_table_epoch{job="weir"}) > 0)
            or (max by (job) (weir_members{job="weir", state="up"}) - min by (job) (weir_members{job="weir", state="up"}) > 0)
        for: 1m
        labels: {severity: page}
        annotations:
          summary: nodes have followed different policies, tables or members for a minute
          description: Compare weir_policy_version, weir_table_epoch and weir_members by instance. The one behind is cut off from the leader, or its log is stuck.

      - alert: WeirPoliciesDiffer
        expr: max by (job) (weir_policy_conflicts{job="weir"}) > 0
        for: 15s
        labels: {severity: page}
        annotations:
          summary: nodes have different policies at the same version
          description: An acknowledged change was lost on some of them, as by a restored backup. /readyz of those that most others contradict says so. Move the data directory of each of them away and start it again.

      - alert: WeirClockSkew
        expr: abs(weir_clock_skew_seconds{job="weir"}) > 0.1
        for: 2m
        labels: {severity: warn}
        annotations:
          summary: "the clock of {{ $labels.instance }} is off by {{ $value | humanizeDuration }}"
          description: Check its time service. Beyond 0.5 s the node gets no further partitions, beyond 2 s it is drained.

      - alert: WeirSlowNode
        expr: max by (job, member) (weir_member_unfit{job="weir", why=~"gray|fenced"}) > 0
        labels: {severity: warn}
        annotations:
          summary: "{{ $labels.member }} is drained because it does not answer checks in time"
          description: Check its processor and its network. It gets partitions again by itself.

      - alert: WeirReplicasLag
        expr: weir_replica_lag_seconds{job="weir"} > 0.5
        for: 1m
        labels: {severity: warn}
        annotations:
          summary: "the replicas of {{ $labels.instance }} are {{ $value | humanizeDuration }} behind"
          description: A crash of the node would lose what it admitted in that time. Check its links to the other nodes, and their processors.

      - alert: WeirForwardsSlow
        expr: |
          histogram_quantile(0.99, sum by (job, le) (rate(weir_check_duration_seconds_bucket{job="weir", path="forwarded"}[5m]))) > 0.05
        for: 10m
        labels: {severity: warn}
        annotations:
          summary: "one in a hundred forwarded checks takes {{ $value | humanizeDuration }}"
          description: A hop should take about a millisecond. Look at weir_peer_queue_items for a peer that lags, and at its processor. From forward_timeout on (250 ms) such checks turn degraded.

      # The alerts on security have the severities critical and warning: route them as page and warn.
      - alert: WeirAuditStopped
        expr: weir_audit_up{job="weir"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot write its audit log"
          description: Changes are refused, and checks go on. The node's log says why. Look at the space and the permissions of audit_file.

      - alert: WeirCertificateExpires
        # It goes on beside the critical one, so that no "resolved" is sent on the last day.
        expr: weir_certificate_not_after_seconds{job="weir"} - time() < 7 * 86400
        labels: {severity: warning}
        annotations:
          summary: "the {{ $labels.use }} certificate of {{ $labels.instance }} has less than 7 days left"
          description: Replace its file. The node reads it again without a restart.

      - alert: WeirCertificateExpires
        expr: weir_certificate_not_after_seconds{job="weir"} - time() < 86400
        labels: {severity: critical}
        annotations:
          summary: "the {{ $labels.use }} certificate of {{ $labels.instance }} has less than 24 hours left"
          description: Replace its file now. Peers and clients refuse a certificate that has expired.

      - alert: WeirLoginsFail
        # Of all nodes and reasons together. The short window keeps one burst from lasting five minutes.
        expr: sum by (job) (rate(weir_auth_failures_total{job="weir"}[2m])) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanize }} logins fail each second"
          description: weir_auth_failures_total has the reasons, and access.jsonl of each node the addresses. A client may still use an expired or revoked key.
