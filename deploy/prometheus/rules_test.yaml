# promtool test rules rules_test.yaml
rule_files: [rules.yaml]
evaluation_interval: 15s
tests:
  - name: a healthy cluster is silent
    interval: 15s
    input_series:
      - {series: 'up{job="weir", instance="n1"}', values: 1x60}
      - {series: 'up{job="weir", instance="n2"}', values: 1x60}
      - {series: 'weir_raft_state{job="weir", instance="n1", state="leader"}', values: 1x60}
      - {series: 'weir_raft_state{job="weir", instance="n1", state="follower"}', values: 0x60}
      - {series: 'weir_raft_state{job="weir", instance="n2", state="leader"}', values: 0x60}
      - {series: 'weir_raft_state{job="weir", instance="n2", state="follower"}', values: 1x60}
      - {series: 'weir_policy_version{job="weir", instance="n1"}', values: 1x20 2x40}
      - {series: 'weir_policy_version{job="weir", instance="n2"}', values: 1x21 2x39}
      - {series: 'weir_policy_conflicts{job="weir", instance="n1"}', values: 0x60}
      - {series: 'weir_table_epoch{job="weir", instance="n1"}', values: 9x60}
      - {series: 'weir_table_epoch{job="weir", instance="n2"}', values: 9x60}
      - {series: 'weir_members{job="weir", instance="n1", state="up"}', values: 2x60}
      - {series: 'weir_members{job="weir", instance="n1", state="silent"}', values: 0x60}
      - {series: 'weir_members{job="weir", instance="n2", state="up"}', values: 2x60}
      - {series: 'weir_members{job="weir", instance="n2", state="silent"}', values: 0x60}
      - {series: 'weir_checks_total{job="weir", instance="n1", domain="d", policy="p", outcome="allowed"}', values: 0+1000x60}
      - {series: 'weir_checks_total{job="weir", instance="n2", domain="d", policy="p", outcome="denied"}', values: 0+1000x60}
      - {series: 'weir_checks_total{job="weir", instance="n2", domain="d", policy="_none", outcome="error"}', values: 0+1x60}
      - {series: 'weir_degraded_total{job="weir", instance="n1", reason="own_right"}', values: 0+10x60}
      - {series: 'weir_local_copy_lag_seconds{job="weir", instance="n1"}', values: 1x20 70x10 1x30}
      - {series: 'weir_snapshot_lag_seconds{job="weir", instance="n1"}', values: 1x20 70x10 1x30}
      - {series: 'weir_snapshot_refused_total{job="weir", instance="n1", why="damaged"}', values: 7x60}
      - {series: 'weir_check_duration_seconds_bucket{job="weir", instance="n1", path="forwarded", le="0.001"}', values: 0+999x60}
      - {series: 'weir_check_duration_seconds_bucket{job="weir", instance="n1", path="forwarded", le="0.1"}', values: 0+1000x60}
      - {series: 'weir_check_duration_seconds_bucket{job="weir", instance="n1", path="forwarded", le="+Inf"}', values: 0+1000x60}
    alert_rule_test:
      - {eval_time: 14m, alertname: WeirNodeDown}
      - {eval_time: 14m, alertname: WeirNoLeader}
      - {eval_time: 14m, alertname: WeirDegraded}
      - {eval_time: 14m, alertname: WeirCold}
      - {eval_time: 14m, alertname: WeirChecksFail}
      - {eval_time: 14m, alertname: WeirNodesDisagree}
      - {eval_time: 5m30s, alertname: WeirNodesDisagree}
      - {eval_time: 14m, alertname: WeirPoliciesDiffer}
      - {eval_time: 14m, alertname: WeirForwardsSlow}
      - {eval_time: 7m, alertname: WeirLocalCopyStale}
      - {eval_time: 7m, alertname: WeirSnapshotStale}
      - {eval_time: 14m, alertname: WeirSnapshotRefused}

  - name: each ill is told
    interval: 15s
    input_series:
      - {series: 'up{job="weir", instance="n1"}', values: 1x60}
      - {series: 'up{job="weir", instance="n2"}', values: 0x60}
      - {series: 'weir_raft_state{job="weir", instance="n1", state="leader"}', values: 0x60}
      - {series: 'weir_policy_version{job="weir", instance="n1"}', values: 2x60}
      - {series: 'weir_policy_version{job="weir", instance="n2"}', values: 2x60}
      - {series: 'weir_policy_conflicts{job="weir", instance="n1"}', values: 1x60}
      - {series: 'weir_table_epoch{job="weir", instance="n1"}', values: 9x60}
      - {series: 'weir_table_epoch{job="weir", instance="n2"}', values: 7x60}
      - {series: 'weir_checks_total{job="weir", instance="n1", domain="d", policy="p", outcome="allowed"}', values: 0+1000x60}
      - {series: 'weir_checks_total{job="weir", instance="n1", domain="d", policy="_none", outcome="error"}', values: 0+100x60}
      - {series: 'weir_degraded_total{job="weir", instance="n1", reason="memory"}', values: 0+550x60}
      - {series: 'weir_degraded_total{job="weir", instance="n1", reason="cold"}', values: 0+100x60}
      - {series: 'weir_cold_rows{job="weir", instance="n1", state="half"}', values: 7x60}
      - {series: 'weir_local_copy_lag_seconds{job="weir", instance="n1"}', values: 90x60}
      - {series: 'weir_snapshot_lag_seconds{job="weir", instance="n1"}', values: 90x60}
      - {series: 'weir_snapshot_refused_total{job="weir", instance="n1", why="damaged"}', values: 0x30 7x30}
      - {series: 'weir_check_duration_seconds_bucket{job="weir", instance="n1", path="forwarded", le="0.05"}', values: 0+900x60}
      - {series: 'weir_check_duration_seconds_bucket{job="weir", instance="n1", path="forwarded", le="0.1"}', values: 0+1000x60}
      - {series: 'weir_check_duration_seconds_bucket{job="weir", instance="n1", path="forwarded", le="+Inf"}', values: 0+1000x60}
    alert_rule_test:
      - eval_time: 14m
        alertname: WeirNodeDown
        exp_alerts:
          - exp_labels: {severity: page, job: weir, instance: n2}
            exp_annotations:
              summary: n2 does not answer
              description: If most voters are up, the replicas of its partitions have taken over with their copies of the counts. See why it ended before more do; without a majority of voters, policies and table stand still.
      - eval_time: 14m
        alertname: WeirLocalCopyStale
        exp_alerts:
          - exp_labels: {severity: warn, job: weir, instance: n1}
            exp_annotations:
              summary: n1 has not written its local copy of counts for 1m 30s
              description: Checks are not affected. If all nodes stopped now, counts since then could be lost. The log says what is wrong with the disk.
      - eval_time: 14m
        alertname: WeirSnapshotStale
        exp_alerts:
          - exp_labels: {severity: warn, job: weir, instance: n1}
            exp_annotations:
              summary: n1 has not written its snapshot for 1m 30s
              description: Checks are not affected. If all nodes stopped now, counts since then would be lost. The log says what the store answers.
      - eval_time: 14m
        alertname: WeirSnapshotRefused
        exp_alerts:
          - exp_labels: {severity: warn, job: weir, why: damaged}
            exp_annotations:
              summary: "snapshots of partitions are refused: damaged"
              description: Keys of these partitions start as their cold_start says, until their periods are over. `weir snapshot verify` names what is wrong.
      - eval_time: 14m
        alertname: WeirNoLeader
        exp_alerts:
          - exp_labels: {severity: page, job: weir}
            exp_annotations:
              summary: no leader for 30 s
              description: Checks go on, but policies and the table stand still, and rows of a node that dies now get no new owner. Admin writes name the voters that are missing.
      - eval_time: 14m
        alertname: WeirDegraded
        exp_alerts:
          - exp_labels: {severity: warn, job: weir, reason: memory}
            exp_annotations:
              summary: "50% of checks are degraded: memory"
              description: The count of these checks is not one for all. Reasons memory and closed have remedies of their own (bucket_memory; the policy's fail_mode); for the others look for a node, or a way between nodes, that is gone.
      - eval_time: 14m
        alertname: WeirCold
        exp_alerts:
          - exp_labels: {severity: warn, job: weir}
            exp_annotations:
              summary: 7 partitions have lost their counts
              description: Their keys start as their cold_start says. If no node will return with the counts, `weir cluster warm` ends this.
      - eval_time: 14m
        alertname: WeirChecksFail
        exp_alerts:
          - exp_labels: {severity: page, job: weir}
            exp_annotations:
              summary: 9.091% of checks get no verdict
              description: Shed for overload, out of time, or asked of a node that is still starting. What clients do without a verdict is up to them.
      - eval_time: 14m
        alertname: WeirNodesDisagree
        exp_alerts:
          - exp_labels: {severity: page, job: weir}
            exp_annotations:
              summary: nodes have followed different policies, tables or members for a minute
              description: Compare weir_policy_version, weir_table_epoch and weir_members by instance. The one behind is cut off from the leader, or its log is stuck.
      - eval_time: 14m
        alertname: WeirPoliciesDiffer
        exp_alerts:
          - exp_labels: {severity: page, job: weir}
            exp_annotations:
              summary: nodes have different policies at the same version
              description: An acknowledged change was lost on some of them, as by a restored backup. /readyz of those that most others contradict says so. Move the data directory of each of them away and start it again.
      - eval_time: 14m
        alertname: WeirForwardsSlow
        exp_alerts:
          - exp_labels: {severity: warn, job: weir}
            exp_annotations:
              summary: "one in a hundred forwarded checks takes 95ms"
              description: A hop should take about a millisecond. Look at weir_peer_queue_items for a peer that lags, and at its processor. From forward_timeout on (250 ms) such checks turn degraded.

  - name: copies are refused before the first scrape of a new node and of a restarted one
    interval: 1m
    input_series:
      - {series: 'weir_snapshot_refused_total{job="weir", instance="n1", why="damaged"}', values: _x15 7x15}
      - {series: 'weir_snapshot_refused_total{job="weir", instance="n1", why="later"}', values: _x15 0x15}
      - {series: 'process_start_time_seconds{job="weir", instance="n1"}', values: _x15 890x15}
      - {series: 'weir_snapshot_refused_total{job="weir", instance="n2", why="version"}', values: 7x30}
      - {series: 'process_start_time_seconds{job="weir", instance="n2"}', values: 0x14 890x15}
    alert_rule_test:
      - {eval_time: 14m, alertname: WeirSnapshotRefused}
      - eval_time: 17m
        alertname: WeirSnapshotRefused
        exp_alerts:
          - exp_labels: {severity: warn, job: weir, why: damaged}
            exp_annotations:
              summary: "snapshots of partitions are refused: damaged"
              description: Keys of these partitions start as their cold_start says, until their periods are over. `weir snapshot verify` names what is wrong.
          - exp_labels: {severity: warn, job: weir, why: version}
            exp_annotations:
              summary: "snapshots of partitions are refused: version"
              description: Keys of these partitions start as their cold_start says, until their periods are over. `weir snapshot verify` names what is wrong.
      - {eval_time: 27m, alertname: WeirSnapshotRefused}

  - name: the audit log stops briefly at one node, and for good at another
    interval: 15s
    input_series:
      - {series: 'weir_audit_up{job="weir", instance="n1"}', values: 1x3 0x2 1x20}
      - {series: 'weir_audit_up{job="weir", instance="n2"}', values: 1x3 0x23}
    alert_rule_test:
      - {eval_time: 1m45s, alertname: WeirAuditStopped}
      - eval_time: 2m
        alertname: WeirAuditStopped
        exp_alerts:
          - exp_labels: {severity: critical, job: weir, instance: n2}
            exp_annotations:
              summary: n2 cannot write its audit log
              description: Changes are refused, and checks go on. The node's log says why. Look at the space and the permissions of audit_file.

  - name: certificates end in 7 days and 5 minutes and in 24 hours and 5 minutes, and are replaced
    interval: 1m
    input_series:
      - {series: 'weir_certificate_not_after_seconds{job="weir", instance="n1", use="ca"}', values: 605100x9 9000000x5}
      - {series: 'weir_certificate_not_after_seconds{job="weir", instance="n2", use="node"}', values: 86700x9 9000000x5}
    alert_rule_test:
      - eval_time: 4m
        alertname: WeirCertificateExpires
        exp_alerts:
          - &week
            exp_labels: {severity: warning, job: weir, instance: n2, use: node}
            exp_annotations:
              summary: the node certificate of n2 has less than 7 days left
              description: Replace its file. The node reads it again without a restart.
      - eval_time: 6m
        alertname: WeirCertificateExpires
        exp_alerts:
          - *week
          - exp_labels: {severity: warning, job: weir, instance: n1, use: ca}
            exp_annotations:
              summary: the ca certificate of n1 has less than 7 days left
              description: Replace its file. The node reads it again without a restart.
          - exp_labels: {severity: critical, job: weir, instance: n2, use: node}
            exp_annotations:
              summary: the node certificate of n2 has less than 24 hours left
              description: Replace its file now. Peers and clients refuse a certificate that has expired.
      - {eval_time: 11m, alertname: WeirCertificateExpires}

  - name: logins fail in one burst, then 0.8 a second at one node, then at two
    interval: 15s
    input_series:
      - {series: 'weir_auth_failures_total{job="weir", instance="n1", reason="missing"}', values: 0x3 5000x120}
      - {series: 'weir_auth_failures_total{job="weir", instance="n1", reason="unknown"}', values: 0+12x120}
      - {series: 'weir_auth_failures_total{job="weir", instance="n2", reason="revoked"}', values: 0x59 0+12x60}
    alert_rule_test:
      - {eval_time: 6m, alertname: WeirLoginsFail}
      - {eval_time: 14m, alertname: WeirLoginsFail}
      - {eval_time: 20m, alertname: WeirLoginsFail}
      - eval_time: 22m
        alertname: WeirLoginsFail
        exp_alerts:
          - exp_labels: {severity: warning, job: weir}
            exp_annotations:
              summary: 1.6 logins fail each second
              description: weir_auth_failures_total has the reasons, and access.jsonl of each node the addresses. A client may still use an expired or revoked key.
