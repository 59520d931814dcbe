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
# Scrape at least once a minute. The severities are critical, warning and info.
#
# Checked by: promtool check rules rules.yaml; promtool test rules *_test.yaml
groups:
  - name: weir
    rules:
      - alert: WeirNodeDown
        expr: up{job="weir"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: If most voters are up, the replicas of its partitions have taken over with their copies of the counts. See why it ended before more do; without a majority of voters, policies and table stand still.
          runbook_url: https://github.com/weir-io/weir/blob/main/docs/runbooks.md#weirnodedown

      - alert: WeirNoLeader
        # Each node sets the state it is in to 1. No series at all is WeirNodeDown's to tell.
        expr: sum by (job) (weir_raft_state{job="weir", state="leader"}) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: no leader for 30 s
          description: Checks go on, but policies and the table stand still, and rows of a node that dies now get no new owner. Admin writes name the voters that are missing.
          runbook_url: https://github.com/weir-io/weir/blob/main/docs/runbooks.md#weirnoleader

      - alert: WeirChecksFail
        # Errors, not denials: the asker got no verdict.
        expr: |
          sum by (job) (rate(weir_checks_total{job="weir", outcome="error"}[5m]))
            / sum by (job) (rate(weir_checks_total{job="weir"}[5m])) > 0.001
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanizePercentage }} of checks get no verdict"
          description: Shed for overload, out of time, or asked of a node that is still starting. What clients do without a verdict is up to them.
          runbook_url: https://github.com/weir-io/weir/blob/main/docs/runbooks.md#weirchecksfail

      - alert: WeirNodesDisagree
        # Versions differ for a moment with every change; that they go on to is a node
        # that no longer follows the log.
        expr: |
          (max by (job) (weir_policy_version{job="weir"}) - min by (job) (weir_policy_version{job="weir"}) > 0)
            or (max by (job) (weir_table_epoch{job="weir"}) - min by (job) (weir_table_epoch{job="weir"}) > 0)
            or (max by (job) (weir_members{job="weir", state="up"}) - min by (job) (weir_members{job="weir", state="up"}) > 0)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: nodes have followed different policies, tables or members for a minute
          description: Compare weir_policy_version, weir_table_epoch and weir_members by instance. The one behind is cut off from the leader, or its log is stuck.
          runbook_url: https://github.com/weir-io/weir/blob/main/docs/runbooks.md#weirnodesdisagree

      - alert: WeirInexact
        expr: |
          sum by (job) (increase(weir_accuracy_wrong_total{job="weir", kind="over"}[10m]))
            / sum by (job) (increase(weir_accuracy_judged_total{job="weir"}[10m])) > 0.001
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the judged checks were admitted beyond their limit"
          description: Sampled keys got more than their policies allow, and the answers were not marked as degraded.
          runbook_url: https://github.com/weir-io/weir/blob/main/docs/runbooks.md#weirinexact

      - alert: WeirPoliciesDiffer
        expr: max by (job) (weir_policy_conflicts{job="weir"}) > 0
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: nodes have different policies at the same version
          description: An acknowledged change was lost on some of them, as by a restored backup. /readyz of those that most others contradict says so. Move the data directory of each of them away and start it again.
          runbook_url: https://github.com/weir-io/weir/blob/main/docs/runbooks.md#weirpoliciesdiffer

      - alert: WeirAuditStopped
        expr: weir_audit_up{job="weir"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot write its audit log"
          description: Changes are refused, and checks go on. The node's log says why. Look at the space and the permissions of audit_file.
          runbook_url: https://github.com/weir-io/weir/blob/main/docs/runbooks.md#weirauditstopped

      - alert: WeirAttack
        expr: max by (job) (weir_incidents_open{job="weir", severity="critical"}) > 0
        labels: {severity: critical}
        annotations:
          summary: an attack goes on
          description: The command `weir security list --open` shows who attacks what, and the proposed response.
          runbook_url: https://github.com/weir-io/weir/blob/main/docs/runbooks.md#weirattack

      - alert: WeirCertificateExpires
        # It goes on beside the critical one, so that no "resolved" is sent on the last day.
        expr: weir_certificate_not_after_seconds{job="weir"} - time() < 7 * 86400
        labels: {severity: warning}
        annotations:
          summary: "the {{ $labels.use }} certificate of {{ $labels.instance }} has less than 7 days left"
          description: Replace its file. The node reads it again without a restart.
          runbook_url: https://github.com/weir-io/weir/blob/main/docs/runbooks.md#weircertificateexpires

      - alert: WeirCertificateExpires
        expr: weir_certificate_not_after_seconds{job="weir"} - time() < 86400
        labels: {severity: critical}
        annotations:
          summary: "the {{ $labels.use }} certificate of {{ $labels.instance }} has less than 24 hours left"
          description: Replace its file now. Peers and clients refuse a certificate that has expired.
          runbook_url: https://github.com/weir-io/weir/blob/main/docs/runbooks.md#weircertificateexpires

      - alert: WeirDegraded
        # All reasons together, except cold, which WeirCold tells.
        expr: |
          sum by (job) (rate(weir_degraded_total{job="weir", reason!="cold"}[2m]))
            / sum by (job) (rate(weir_checks_total{job="weir"}[2m])) > 0.01
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of checks are degraded"
          description: These checks were not decided by their key's owner. weir_degraded_total has the reasons.
          runbook_url: https://github.com/weir-io/weir/blob/main/docs/runbooks.md#weirdegraded

      - alert: WeirChecksSlow
        # A 99th percentile needs a hundred calls.
        expr: |
          histogram_quantile(0.99, sum by (job, instance, le) (rate(weir_check_duration_seconds_bucket{job="weir", path="local"}[5m]))) > 0.01
            and sum by (job, instance) (increase(weir_check_duration_seconds_bucket{job="weir", path="local", le="+Inf"}[5m])) >= 100
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "one in a hundred local calls at {{ $labels.instance }} takes {{ $value | humanizeDuration }}"
          description: A local check should take microseconds. The node lacks processor time, or its batches are very large.
          runbook_url: https://github.com/weir-io/weir/blob/main/docs/runbooks.md#weirchecksslow

      - alert: WeirForwardsSlow
        expr: |
          histogram_quantile(0.99, sum by (job, le) (rate(weir_check_duration_seconds_bucket{job="weir", path="forwarded"}[5m]))) > 0.05
            and sum by (job) (increase(weir_check_duration_seconds_bucket{job="weir", path="forwarded", le="+Inf"}[5m])) >= 100
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "one in a hundred forwarded checks takes {{ $value | humanizeDuration }}"
          description: A hop should take about a millisecond. Look at weir_peer_queue_items for a peer that lags, and at its processor. From forward_timeout on (250 ms) such checks turn degraded.
          runbook_url: https://github.com/weir-io/weir/blob/main/docs/runbooks.md#weirforwardsslow

      - alert: WeirMemoryNearlyFull
        # A domain is full from about 70 % of bucket_memory on, so keys that find no room count too.
        expr: |
          max by (job, instance) (weir_bucket_bytes{job="weir"} / weir_bucket_memory_bytes{job="weir"}) > 0.9
            or sum by (job, instance) (rate(weir_degraded_total{job="weir", reason="memory"}[2m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is short of memory for new keys"
          description: Its buckets take over 90 % of bucket_memory, or new keys that it is asked for find no room and follow their fail_mode.
          runbook_url: https://github.com/weir-io/weir/blob/main/docs/runbooks.md#weirmemorynearlyfull

      - alert: WeirPeerUnreachable
        expr: count by (job, peer) (weir_peer_breaker_state{job="weir"} == 1)
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.peer }} is out of reach for {{ $value }} of its peers"
          description: Checks of its keys go through other members or to replicas, and may be degraded.
          runbook_url: https://github.com/weir-io/weir/blob/main/docs/runbooks.md#weirpeerunreachable

      - alert: WeirShedding
        # One burst leaves the window before the two minutes are over.
        expr: sum by (job, instance, where) (rate(weir_shed_total{job="weir"}[2m])) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refuses work for overload: {{ $labels.where }}"
          description: Clients get UNAVAILABLE or 503, and may try again.
          runbook_url: https://github.com/weir-io/weir/blob/main/docs/runbooks.md#weirshedding

      - alert: WeirClockSkew
        expr: abs(weir_clock_skew_seconds{job="weir"}) > 0.1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "the clock of {{ $labels.instance }} is off by {{ $value | humanizeDuration }}"
          description: Check its time service. Beyond 0.5 s the node gets no further partitions, beyond 2 s it is drained.
          runbook_url: https://github.com/weir-io/weir/blob/main/docs/runbooks.md#weirclockskew

      - alert: WeirDenySurge
        # Both spans need 20 checks, and the policy must be an hour old.
        expr: |
          sum by (job, domain, policy) (increase(weir_checks_total{job="weir", policy!~"_none|_other", outcome="denied"}[10m]))
            / (sum by (job, domain, policy) (increase(weir_checks_total{job="weir"}[10m])) >= 20) > 0.5
          and
          sum by (job, domain, policy) (increase(weir_checks_total{job="weir", outcome="denied"}[1h] offset 10m))
            / (sum by (job, domain, policy) (increase(weir_checks_total{job="weir"}[1h] offset 10m)) >= 20) < 0.1
          and
          count by (job, domain, policy) (weir_checks_total{job="weir"} offset 1h)
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.domain }}/{{ $labels.policy }} denies {{ $value | humanizePercentage }} of its checks"
          description: It denied under 10 % in the hour before. A client has changed its traffic, or the policy was changed.
          runbook_url: https://github.com/weir-io/weir/blob/main/docs/runbooks.md#weirdenysurge

      - alert: WeirUnusualTraffic
        # The hour before ends 10 minutes ago, so the rise is not part of it until the alert has fired.
        # The domain must be an hour old.
        expr: |
          sum by (job, domain) (rate(weir_checks_total{job="weir"}[5m])) > 10
          and
          sum by (job, domain) (rate(weir_checks_total{job="weir"}[5m]))
            > 4 * sum by (job, domain) (rate(weir_checks_total{job="weir"}[1h] offset 10m))
          and
          count by (job, domain) (weir_checks_total{job="weir"} offset 1h)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.domain }} gets {{ $value | humanize }} checks a second"
          description: That is over four times its rate in the hour before.
          runbook_url: https://github.com/weir-io/weir/blob/main/docs/runbooks.md#weirunusualtraffic

      - alert: WeirNotificationsFail
        # A message that fails is sent again about once a minute.
        expr: sum by (job, receiver) (rate(weir_notifications_total{job="weir", outcome="failed"}[3m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "messages to the receiver {{ $labels.receiver }} fail"
          description: The receiver hears of no alerts. weir keeps trying, and the leader's log has the error.
          runbook_url: https://github.com/weir-io/weir/blob/main/docs/runbooks.md#weirnotificationsfail

      - alert: WeirCold
        expr: sum by (job) (weir_cold_rows{job="weir", state="half"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions have lost their counts"
          description: Their keys start as their cold_start says. If no node will return with the counts, `weir cluster warm` ends this.
          runbook_url: https://github.com/weir-io/weir/blob/main/docs/runbooks.md#weircold

      - alert: WeirLocalCopyStale
        expr: weir_local_copy_lag_seconds{job="weir"} > 60
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has not written its local copy of counts for {{ $value | humanizeDuration }}"
          description: Checks are not affected. If all nodes stopped now, counts since then could be lost. The log says what is wrong with the disk.
          runbook_url: https://github.com/weir-io/weir/blob/main/docs/runbooks.md#weirlocalcopystale

      - alert: WeirPolicyFilesInvalid
        expr: weir_policy_files_invalid{job="weir"} > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "the policy files of {{ $labels.instance }} are invalid"
          description: The last good policies stay in force. The node's log says what is wrong with the files.
          runbook_url: https://github.com/weir-io/weir/blob/main/docs/runbooks.md#weirpolicyfilesinvalid

      - alert: WeirPolicyFilesDiffer
        expr: weir_policy_files_differ{job="weir"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the policy files of {{ $labels.instance }} are not in force"
          description: Most nodes that follow files must have the same ones. The node's log says what each has.
          runbook_url: https://github.com/weir-io/weir/blob/main/docs/runbooks.md#weirpolicyfilesdiffer

      - alert: WeirSnapshotStale
        expr: weir_snapshot_lag_seconds{job="weir"} > 60
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has not written its snapshot for {{ $value | humanizeDuration }}"
          description: Checks are not affected. If all nodes stopped now, counts since then would be lost. The log says what the store answers.
          runbook_url: https://github.com/weir-io/weir/blob/main/docs/runbooks.md#weirsnapshotstale

      - alert: WeirSnapshotRefused
        # Copies are mostly refused before the first scrape of a process, which shows no increase.
        expr: |
          sum by (job, why) (
            (weir_snapshot_refused_total{job="weir"} > 0 and on (job, instance) time() - process_start_time_seconds{job="weir"} < 600)
              or increase(weir_snapshot_refused_total{job="weir"}[10m])
          ) > 0
        labels: {severity: warning}
        annotations:
          summary: "snapshots of partitions are refused: {{ $labels.why }}"
          description: Keys of these partitions start as their cold_start says, until their periods are over. `weir snapshot verify` names what is wrong.
          runbook_url: https://github.com/weir-io/weir/blob/main/docs/runbooks.md#weirsnapshotrefused

      - alert: WeirSlowNode
        expr: max by (job, member) (weir_member_unfit{job="weir", why=~"gray|fenced"}) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.member }} is drained because it does not answer checks in time"
          description: Check its processor and its network. It gets partitions again by itself.
          runbook_url: https://github.com/weir-io/weir/blob/main/docs/runbooks.md#weirslownode

      - alert: WeirReplicasLag
        expr: weir_replica_lag_seconds{job="weir"} > 0.5
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "the replicas of {{ $labels.instance }} are {{ $value | humanizeDuration }} behind"
          description: A crash of the node would lose what it admitted in that time. Check its links to the other nodes, and their processors.
          runbook_url: https://github.com/weir-io/weir/blob/main/docs/runbooks.md#weirreplicaslag

      - alert: WeirLoginsFail
        # Of all nodes and reasons together. The short window keeps one burst from lasting five minutes.
        expr: sum by (job) (rate(weir_auth_failures_total{job="weir"}[2m])) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanize }} logins fail each second"
          description: weir_auth_failures_total has the reasons, and access.jsonl of each node the addresses. A client may still use an expired or revoked key.
          runbook_url: https://github.com/weir-io/weir/blob/main/docs/runbooks.md#weirloginsfail

      - alert: WeirSuspicion
        expr: max by (job) (weir_incidents_open{job="weir", severity="warning"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: some traffic looks like an attack
          description: The command `weir security list --open` shows the evidence beside its baseline.
          runbook_url: https://github.com/weir-io/weir/blob/main/docs/runbooks.md#weirsuspicion

      - alert: WeirPolicyChanged
        # weir_policy_changes_total also rises when a node starts and replays its log. Version 0 is a node that starts.
        expr: |
          max by (job) (weir_policy_version{job="weir"})
            > min_over_time((max by (job) (weir_policy_version{job="weir"}) > 0)[10m:15s])
        labels: {severity: info}
        annotations:
          summary: "the policies have changed to version {{ $value | printf \"%.0f\" }}"
          description: The change is less than 10 minutes old. `weir policy history` has its actor and its reason.
          runbook_url: https://github.com/weir-io/weir/blob/main/docs/runbooks.md#weirpolicychanged

      - alert: WeirMembersChanged
        # A node that starts knows no members yet.
        expr: max by (job) (changes((weir_members{job="weir", state="up"} > 0)[10m:15s])) > 0
        labels: {severity: info}
        annotations:
          summary: "the number of members that are up has changed"
          description: A node has joined, left or gone silent in the last 10 minutes. `weir cluster members` lists them.
          runbook_url: https://github.com/weir-io/weir/blob/main/docs/runbooks.md#weirmemberschanged

      - alert: WeirResponseApplied
        expr: sum by (job) (increase(weir_responses_total{job="weir", mode="apply"}[10m])) > 0
        labels: {severity: info}
        annotations:
          summary: a response to an attack was applied
          description: It ends by itself within an hour. `weir security undo ID` ends it at once.
          runbook_url: https://github.com/weir-io/weir/blob/main/docs/runbooks.md#weirresponseapplied

      - alert: WeirLimitNear
        # It needs 20 allowed checks in 5 minutes.
        expr: |
          sum by (job, domain, policy) (increase(weir_near_limit_total{job="weir", policy!="_other"}[5m]))
            / (sum by (job, domain, policy) (increase(weir_checks_total{job="weir", outcome="allowed"}[5m])) >= 20) > 0.3
        for: 15m
        labels: {severity: info}
        annotations:
          summary: "{{ $value | humanizePercentage }} of what {{ $labels.domain }}/{{ $labels.policy }} allows is near its limit"
          description: These checks leave less than 20 % of their limit. A little more traffic will be denied.
          runbook_url: https://github.com/weir-io/weir/blob/main/docs/runbooks.md#weirlimitnear

  # This rule reads two days of samples, so it runs less often.
  - name: weir-usage
    interval: 4m
    rules:
      - alert: WeirUsageGrows
        # It needs 1,000 checks in the day, and a domain that was there when the day a week ago began.
        expr: |
          (sum by (job, domain) (increase(weir_checks_total{job="weir"}[1d])) >= 1000)
            / (sum by (job, domain) (increase(weir_checks_total{job="weir"}[1d] offset 7d)) > 0) > 1.5
          and
          count by (job, domain) (last_over_time(weir_checks_total{job="weir"}[1h] offset 7d23h))
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.domain }} had {{ $value | printf \"%.1f\" }} times the checks of the same day a week ago"
          description: See who has grown, and whether limits and nodes still fit.
          runbook_url: https://github.com/weir-io/weir/blob/main/docs/runbooks.md#weirusagegrows
