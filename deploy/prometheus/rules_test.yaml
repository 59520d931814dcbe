# Cases of the alerts that look back for minutes; hours_test.yaml and week_test.yaml have the others.
#
# Each query counts the firing alerts of one name, by the labels that its summary shows. A query without
# exp_samples says that the alert is silent. "3x2" is three samples of 3, and "0+5x2" is 0, 5, 10.
rule_files: [rules.yaml]
evaluation_interval: 15s
tests:
  - name: one node misses three scrapes, another stays away, and a target of another job is down
    interval: 15s
    input_series:
      - {series: 'up{job="weir", instance="n1"}', values: 1x3 0x2 1x9}
      - {series: 'up{job="weir", instance="n2"}', values: 1x3 0x12}
      - {series: 'up{job="other", instance="db"}', values: 0x16}
    promql_expr_test:
      - {eval_time: 1m45s, expr: 'count by (instance) (ALERTS{alertname="WeirNodeDown", alertstate="firing"})'}
      - eval_time: 2m
        expr: count by (instance) (ALERTS{alertname="WeirNodeDown", alertstate="firing"})
        exp_samples: [{labels: '{instance="n2"}', value: 1}]

  - name: a pod vanishes and is given up, and later the last one vanishes
    interval: 1m
    input_series:
      - {series: 'up{job="weir", instance="n1"}', values: 1x16 stale}
      - {series: 'up{job="weir", instance="n2"}', values: 1x2 stale}
      - {series: 'weir_members{job="weir", instance="n1", state="up"}', values: 2x2 1x13 stale}
      - {series: 'weir_members{job="weir", instance="n1", state="silent"}', values: 0x2 1x9 0x3 stale}
    promql_expr_test:
      - {eval_time: 4m, expr: 'count by (severity) (ALERTS{alertname="WeirTargetsMissing", alertstate="firing"})'}
      - eval_time: 5m
        expr: count by (severity) (ALERTS{alertname="WeirTargetsMissing", alertstate="firing"})
        exp_samples: [{labels: '{severity="critical"}', value: 1}]
      - eval_time: 15m
        expr: count by (severity) (ALERTS{alertname="WeirTargetsMissing", alertstate="firing"})
        exp_samples: [{labels: '{severity="warning"}', value: 1}]
      - eval_time: 20m
        expr: count by (severity) (ALERTS{alertname="WeirTargetsMissing", alertstate="firing"})
        exp_samples: [{labels: '{severity="critical"}', value: 1}]

  - name: one feed fails briefly and another for good, and a receiver is gone
    interval: 1m
    input_series:
      - {series: 'weir_feed_up{job="weir", instance="n1", domain="d", list="brief"}', values: 1 0x5 1x10}
      - {series: 'weir_feed_up{job="weir", instance="n1", domain="d", list="drop"}', values: 1 0x16}
      - {series: 'weir_receiver_up{job="weir", instance="n1", receiver="chat"}', values: 1 0x16}
    promql_expr_test:
      - {eval_time: 15m, expr: 'count by (domain, list) (ALERTS{alertname="WeirFeedFails", alertstate="firing"})'}
      - eval_time: 16m
        expr: count by (domain, list) (ALERTS{alertname="WeirFeedFails", alertstate="firing"})
        exp_samples: [{labels: '{domain="d", list="drop"}', value: 1}]
      - eval_time: 11m
        expr: count by (receiver) (ALERTS{alertname="WeirNotificationsFail", alertstate="firing"})
        exp_samples: [{labels: '{receiver="chat"}', value: 1}]

  - name: an election takes two scrapes, and later no node leads
    interval: 15s
    input_series:
      - {series: 'weir_raft_state{job="weir", instance="n1", state="leader"}', values: 1x3 0x20}
      - {series: 'weir_raft_state{job="weir", instance="n2", state="leader"}', values: 0x5 1x5 0x12}
      - {series: 'weir_raft_state{job="weir", instance="n1", state="follower"}', values: 0x3 1x20}
    promql_expr_test:
      - {eval_time: 1m15s, expr: 'count(ALERTS{alertname="WeirNoLeader", alertstate="firing"})'}
      - {eval_time: 1m30s, expr: 'count(ALERTS{alertname="WeirNoLeader", alertstate="firing"})'}
      - {eval_time: 3m15s, expr: 'count(ALERTS{alertname="WeirNoLeader", alertstate="firing"})'}
      - eval_time: 3m30s
        expr: count(ALERTS{alertname="WeirNoLeader", alertstate="firing"})
        exp_samples: [{value: 1}]

  - name: half of the checks are denied; 0.05 % fail, and after 6 minutes 1 %
    interval: 15s
    input_series:
      - {series: 'weir_checks_total{job="weir", instance="n1", domain="d", policy="p", outcome="allowed"}', values: 0+990x50}
      - {series: 'weir_checks_total{job="weir", instance="n2", domain="d", policy="p", outcome="denied"}', values: 0+990x50}
      - series: 'weir_checks_total{job="weir", instance="n2", domain="d", policy="_none", outcome="error"}'
        values: 0+1x24 44+20x25
    promql_expr_test:
      - {eval_time: 6m, expr: 'count(ALERTS{alertname="WeirChecksFail", alertstate="firing"})'}
      - {eval_time: 11m, expr: 'count(ALERTS{alertname="WeirChecksFail", alertstate="firing"})'}
      - eval_time: 12m
        expr: count(ALERTS{alertname="WeirChecksFail", alertstate="firing"})
        exp_samples: [{value: 1}]
    alert_rule_test:
      - eval_time: 12m
        alertname: WeirChecksFail
        exp_alerts:
          - exp_labels: {severity: critical, job: weir}
            exp_annotations:
              summary: 1% of checks get no verdict
              description: These checks were refused for overload, timed out, or reached a node that is still starting. Each client decides what to do without a verdict.
              runbook_url: https://github.com/weir-io/weir/blob/main/docs/runbooks.md#weirchecksfail

  - name: a node learns of one policy version 45 s late, and of the next never
    interval: 15s
    input_series:
      - {series: 'weir_policy_version{job="weir", instance="n1"}', values: 3x3 4x7 5x8}
      - {series: 'weir_policy_version{job="weir", instance="n2"}', values: 3x6 4x13}
    promql_expr_test:
      - {eval_time: 1m30s, expr: 'count(ALERTS{alertname="WeirNodesDisagree", alertstate="firing"})'}
      - {eval_time: 2m, expr: 'count(ALERTS{alertname="WeirNodesDisagree", alertstate="firing"})'}
      - {eval_time: 3m45s, expr: 'count(ALERTS{alertname="WeirNodesDisagree", alertstate="firing"})'}
      - eval_time: 4m
        expr: count(ALERTS{alertname="WeirNodesDisagree", alertstate="firing"})
        exp_samples: [{value: 1}]

  - name: a node learns of one table 45 s late, and of the next never
    interval: 15s
    input_series:
      - {series: 'weir_table_epoch{job="weir", instance="n1"}', values: 3x3 4x7 5x8}
      - {series: 'weir_table_epoch{job="weir", instance="n2"}', values: 3x6 4x13}
    promql_expr_test:
      - {eval_time: 1m30s, expr: 'count(ALERTS{alertname="WeirNodesDisagree", alertstate="firing"})'}
      - {eval_time: 2m, expr: 'count(ALERTS{alertname="WeirNodesDisagree", alertstate="firing"})'}
      - {eval_time: 3m45s, expr: 'count(ALERTS{alertname="WeirNodesDisagree", alertstate="firing"})'}
      - eval_time: 4m
        expr: count(ALERTS{alertname="WeirNodesDisagree", alertstate="firing"})
        exp_samples: [{value: 1}]

  - name: a node learns of one member 45 s late, and of the next never
    interval: 15s
    input_series:
      - {series: 'weir_members{job="weir", instance="n1", state="up"}', values: 3x3 4x7 5x8}
      - {series: 'weir_members{job="weir", instance="n2", state="up"}', values: 3x6 4x13}
      - {series: 'weir_members{job="weir", instance="n1", state="silent"}', values: 0x20}
      - {series: 'weir_members{job="weir", instance="n2", state="silent"}', values: 0x20}
    promql_expr_test:
      - {eval_time: 1m30s, expr: 'count(ALERTS{alertname="WeirNodesDisagree", alertstate="firing"})'}
      - {eval_time: 2m, expr: 'count(ALERTS{alertname="WeirNodesDisagree", alertstate="firing"})'}
      - {eval_time: 3m45s, expr: 'count(ALERTS{alertname="WeirNodesDisagree", alertstate="firing"})'}
      - eval_time: 4m
        expr: count(ALERTS{alertname="WeirNodesDisagree", alertstate="firing"})
        exp_samples: [{value: 1}]

  - name: one in 2,000 is admitted wrongly and one in 50 denied wrongly; after 5 minutes one in 50 is admitted wrongly
    interval: 15s
    input_series:
      - {series: 'weir_accuracy_judged_total{job="weir", instance="n1"}', values: 0+2000x28}
      - {series: 'weir_accuracy_wrong_total{job="weir", instance="n1", kind="under"}', values: 0+40x28}
      - {series: 'weir_accuracy_wrong_total{job="weir", instance="n1", kind="over"}', values: 0+1x20 60+40x7}
    promql_expr_test:
      - {eval_time: 5m, expr: 'count(ALERTS{alertname="WeirInexact", alertstate="firing"})'}
      - eval_time: 5m30s
        expr: count(ALERTS{alertname="WeirInexact", alertstate="firing"})
        exp_samples: [{value: 1}]

  - name: nothing is judged
    interval: 15s
    input_series:
      - {series: 'weir_accuracy_judged_total{job="weir", instance="n1"}', values: 0x8}
      - {series: 'weir_accuracy_wrong_total{job="weir", instance="n1", kind="over"}', values: 0x8}
    promql_expr_test:
      - {eval_time: 2m, expr: 'count(ALERTS{alertname="WeirInexact", alertstate="firing"})'}

  - name: policies conflict at one scrape, and later for good
    interval: 15s
    input_series:
      - {series: 'weir_policy_conflicts{job="weir", instance="n1"}', values: 0x3 1 0x2 1x4}
      - {series: 'weir_policy_conflicts{job="weir", instance="n2"}', values: 0x12}
    promql_expr_test:
      - {eval_time: 1m, expr: 'count(ALERTS{alertname="WeirPoliciesDiffer", alertstate="firing"})'}
      - {eval_time: 1m15s, expr: 'count(ALERTS{alertname="WeirPoliciesDiffer", alertstate="firing"})'}
      - {eval_time: 2m, expr: 'count(ALERTS{alertname="WeirPoliciesDiffer", alertstate="firing"})'}
      - eval_time: 2m15s
        expr: count(ALERTS{alertname="WeirPoliciesDiffer", alertstate="firing"})
        exp_samples: [{value: 1}]

  - name: the audit log stops briefly at one node, and for good at another
    interval: 15s
    input_series:
      - {series: 'weir_audit_up{job="weir", instance="n1"}', values: 1x3 0x2 1x20}
      - {series: 'weir_audit_up{job="weir", instance="n2"}', values: 1x3 0x23}
    promql_expr_test:
      - {eval_time: 1m45s, expr: 'count by (instance) (ALERTS{alertname="WeirAuditStopped", alertstate="firing"})'}
      - eval_time: 2m
        expr: count by (instance) (ALERTS{alertname="WeirAuditStopped", alertstate="firing"})
        exp_samples: [{labels: '{instance="n2"}', value: 1}]

  - name: a disk fails, and a document is quarantined
    interval: 15s
    input_series:
      - {series: 'weir_disk_writable{job="weir", instance="n1"}', values: 1x3 0x8}
      - {series: 'weir_policy_quarantined{job="weir", instance="n2"}', values: 0x3 1x8}
    promql_expr_test:
      - {eval_time: 1m45s, expr: 'count by (instance) (ALERTS{alertname="WeirDiskFails", alertstate="firing"})'}
      - {eval_time: 1m45s, expr: 'count by (instance) (ALERTS{alertname="WeirQuarantined", alertstate="firing"})'}
      - eval_time: 2m
        expr: count by (instance) (ALERTS{alertname="WeirDiskFails", alertstate="firing"})
        exp_samples: [{labels: '{instance="n1"}', value: 1}]
      - eval_time: 2m
        expr: count by (instance) (ALERTS{alertname="WeirQuarantined", alertstate="firing"})
        exp_samples: [{labels: '{instance="n2"}', value: 1}]

  - name: certificates end in 7 days and 5 minutes and in 24 hours and 5 minutes, and are replaced
    interval: 1m
    input_series:
      - {series: 'weir_certificate_not_after_seconds{job="weir", instance="n1", use="ca"}', values: 605100x6 9000000x2}
      - {series: 'weir_certificate_not_after_seconds{job="weir", instance="n2", use="node"}', values: 86700x6 9000000x2}
    promql_expr_test:
      - eval_time: 4m
        expr: count by (severity, instance, use) (ALERTS{alertname="WeirCertificateExpires", alertstate="firing"})
        exp_samples: [{labels: '{severity="warning", instance="n2", use="node"}', value: 1}]
      - eval_time: 6m
        expr: count by (severity, instance, use) (ALERTS{alertname="WeirCertificateExpires", alertstate="firing"})
        exp_samples:
          - {labels: '{severity="warning", instance="n1", use="ca"}', value: 1}
          - {labels: '{severity="warning", instance="n2", use="node"}', value: 1}
          - {labels: '{severity="critical", instance="n2", use="node"}', value: 1}
      - {eval_time: 7m, expr: 'count by (severity, instance, use) (ALERTS{alertname="WeirCertificateExpires", alertstate="firing"})'}

  - name: certificates of 24 hours have 8, 4 and 2 hours left
    interval: 1m
    input_series:
      - {series: 'weir_certificate_not_after_seconds{job="weir", instance="n1", use="node"}', values: 28800x3}
      - {series: 'weir_certificate_lifetime_seconds{job="weir", instance="n1", use="node"}', values: 86400x3}
      - {series: 'weir_certificate_not_after_seconds{job="weir", instance="n2", use="node"}', values: 14400x3}
      - {series: 'weir_certificate_lifetime_seconds{job="weir", instance="n2", use="node"}', values: 86400x3}
      - {series: 'weir_certificate_not_after_seconds{job="weir", instance="n3", use="node"}', values: 7200x3}
      - {series: 'weir_certificate_lifetime_seconds{job="weir", instance="n3", use="node"}', values: 86400x3}
    promql_expr_test:
      - eval_time: 2m
        expr: count by (severity, instance) (ALERTS{alertname="WeirCertificateExpires", alertstate="firing"})
        exp_samples:
          - {labels: '{severity="warning", instance="n2"}', value: 1}
          - {labels: '{severity="warning", instance="n3"}', value: 1}
          - {labels: '{severity="critical", instance="n3"}', value: 1}

  - name: half of the checks are cold, a tenth lack a region, and 0.7 % degraded; after 3 minutes a second reason adds 0.7 %
    interval: 15s
    input_series:
      - {series: 'weir_checks_total{job="weir", instance="n1", domain="d", policy="p", outcome="allowed"}', values: 0+1000x28}
      - {series: 'weir_degraded_total{job="weir", instance="n1", reason="cold"}', values: 0+500x28}
      - {series: 'weir_degraded_total{job="weir", instance="n1", reason="region"}', values: 0+100x28}
      - {series: 'weir_degraded_total{job="weir", instance="n1", reason="own_right"}', values: 0+7x28}
      - {series: 'weir_degraded_total{job="weir", instance="n2", reason="memory"}', values: 0x12 7+7x15}
    promql_expr_test:
      - {eval_time: 3m, expr: 'count(ALERTS{alertname="WeirDegraded", alertstate="firing"})'}
      - {eval_time: 5m30s, expr: 'count(ALERTS{alertname="WeirDegraded", alertstate="firing"})'}
      - eval_time: 6m30s
        expr: count(ALERTS{alertname="WeirDegraded", alertstate="firing"})
        exp_samples: [{value: 1}]

  - name: of local calls, 0.5 % are slow at one node, 10 % at another, and all five a minute at a third
    interval: 1m
    input_series:
      - {series: 'weir_check_duration_seconds_bucket{job="weir", instance="n1", path="local", le="0.01"}', values: 0+995x7}
      - {series: 'weir_check_duration_seconds_bucket{job="weir", instance="n1", path="local", le="0.025"}', values: 0+1000x7}
      - {series: 'weir_check_duration_seconds_bucket{job="weir", instance="n1", path="local", le="+Inf"}', values: 0+1000x7}
      - {series: 'weir_check_duration_seconds_bucket{job="weir", instance="n1", path="forwarded", le="0.01"}', values: 0x7}
      - {series: 'weir_check_duration_seconds_bucket{job="weir", instance="n1", path="forwarded", le="0.025"}', values: 0+1000x7}
      - {series: 'weir_check_duration_seconds_bucket{job="weir", instance="n1", path="forwarded", le="+Inf"}', values: 0+1000x7}
      - {series: 'weir_check_duration_seconds_bucket{job="weir", instance="n2", path="local", le="0.01"}', values: 0+900x7}
      - {series: 'weir_check_duration_seconds_bucket{job="weir", instance="n2", path="local", le="0.025"}', values: 0+1000x7}
      - {series: 'weir_check_duration_seconds_bucket{job="weir", instance="n2", path="local", le="+Inf"}', values: 0+1000x7}
      - {series: 'weir_check_duration_seconds_bucket{job="weir", instance="n3", path="local", le="0.01"}', values: 0x7}
      - {series: 'weir_check_duration_seconds_bucket{job="weir", instance="n3", path="local", le="0.025"}', values: 0+5x7}
      - {series: 'weir_check_duration_seconds_bucket{job="weir", instance="n3", path="local", le="+Inf"}', values: 0+5x7}
    promql_expr_test:
      - {eval_time: 5m45s, expr: 'count by (instance) (ALERTS{alertname="WeirChecksSlow", alertstate="firing"})'}
      - eval_time: 6m30s
        expr: count by (instance) (ALERTS{alertname="WeirChecksSlow", alertstate="firing"})
        exp_samples: [{labels: '{instance="n2"}', value: 1}]

  - name: 10 % of forwarded calls take over 50 ms
    interval: 1m
    input_series:
      - {series: 'weir_check_duration_seconds_bucket{job="weir", instance="n1", path="forwarded", le="0.05"}', values: 0+900x7}
      - {series: 'weir_check_duration_seconds_bucket{job="weir", instance="n1", path="forwarded", le="0.1"}', values: 0+1000x7}
      - {series: 'weir_check_duration_seconds_bucket{job="weir", instance="n1", path="forwarded", le="+Inf"}', values: 0+1000x7}
    promql_expr_test:
      - {eval_time: 5m45s, expr: 'count(ALERTS{alertname="WeirForwardsSlow", alertstate="firing"})'}
      - eval_time: 6m30s
        expr: count(ALERTS{alertname="WeirForwardsSlow", alertstate="firing"})
        exp_samples: [{value: 1}]
    alert_rule_test:
      - eval_time: 6m30s
        alertname: WeirForwardsSlow
        exp_alerts:
          - exp_labels: {severity: warning, job: weir}
            exp_annotations:
              summary: one in a hundred forwarded checks takes 95ms
              description: A hop should take about a millisecond. Look at weir_peer_queue_items for a peer that lags, and at its processor. Checks that take longer than forward_timeout (250 ms) are degraded.
              runbook_url: https://github.com/weir-io/weir/blob/main/docs/runbooks.md#weirforwardsslow

  - name: 0.5 % of forwarded calls take over 50 ms
    interval: 1m
    input_series:
      - {series: 'weir_check_duration_seconds_bucket{job="weir", instance="n1", path="forwarded", le="0.05"}', values: 0+995x7}
      - {series: 'weir_check_duration_seconds_bucket{job="weir", instance="n1", path="forwarded", le="0.1"}', values: 0+1000x7}
      - {series: 'weir_check_duration_seconds_bucket{job="weir", instance="n1", path="forwarded", le="+Inf"}', values: 0+1000x7}
    promql_expr_test:
      - {eval_time: 6m30s, expr: 'count(ALERTS{alertname="WeirForwardsSlow", alertstate="firing"})'}

  - name: buckets take 89 % at one node and 91 % at another; at a third, new keys find no room at 75 %
    interval: 15s
    input_series:
      - {series: 'weir_bucket_memory_bytes{job="weir", instance="n1"}', values: 1000x28}
      - {series: 'weir_bucket_memory_bytes{job="weir", instance="n2"}', values: 1000x28}
      - {series: 'weir_bucket_memory_bytes{job="weir", instance="n3"}', values: 1000x28}
      - {series: 'weir_bucket_bytes{job="weir", instance="n1"}', values: 890x28}
      - {series: 'weir_bucket_bytes{job="weir", instance="n2"}', values: 910x28}
      - {series: 'weir_bucket_bytes{job="weir", instance="n3"}', values: 750x28}
      - {series: 'weir_degraded_total{job="weir", instance="n1", reason="memory"}', values: 0x28}
      - {series: 'weir_degraded_total{job="weir", instance="n3", reason="memory"}', values: 0x4 5+5x23}
    promql_expr_test:
      - {eval_time: 4m45s, expr: 'count by (instance) (ALERTS{alertname="WeirMemoryNearlyFull", alertstate="firing"})'}
      - eval_time: 5m
        expr: count by (instance) (ALERTS{alertname="WeirMemoryNearlyFull", alertstate="firing"})
        exp_samples: [{labels: '{instance="n2"}', value: 1}]
      - eval_time: 6m30s
        expr: count by (instance) (ALERTS{alertname="WeirMemoryNearlyFull", alertstate="firing"})
        exp_samples:
          - {labels: '{instance="n2"}', value: 1}
          - {labels: '{instance="n3"}', value: 1}

  - name: one peer is out of reach for 45 s, and another stays so for two nodes
    interval: 15s
    input_series:
      - {series: 'weir_peer_breaker_state{job="weir", instance="n1", peer="n2"}', values: 0x3 1x2 0x5}
      - {series: 'weir_peer_breaker_state{job="weir", instance="n1", peer="n3"}', values: 0x3 1x8}
      - {series: 'weir_peer_breaker_state{job="weir", instance="n2", peer="n3"}', values: 0x3 1x8}
    promql_expr_test:
      - {eval_time: 1m45s, expr: 'count by (peer) (ALERTS{alertname="WeirPeerUnreachable", alertstate="firing"})'}
      - eval_time: 2m
        expr: count by (peer) (ALERTS{alertname="WeirPeerUnreachable", alertstate="firing"})
        exp_samples: [{labels: '{peer="n3"}', value: 1}]

  - name: one caller overloads a node, and another loses a few calls
    interval: 15s
    input_series:
      - {series: 'weir_overload_refused_total{job="weir", instance="n1", domain="shop", caller="10.0.0.7"}', values: 0x4 900+900x8}
      - {series: 'weir_overload_refused_total{job="weir", instance="n1", domain="bank", caller="10.0.0.8"}', values: 0x4 3+3x8}
    promql_expr_test:
      - {eval_time: 1m, expr: 'count by (instance, domain, caller) (ALERTS{alertname="WeirOverloaded", alertstate="firing"})'}
      - eval_time: 2m
        expr: count by (instance, domain, caller) (ALERTS{alertname="WeirOverloaded", alertstate="firing"})
        exp_samples: [{labels: '{instance="n1", domain="shop", caller="10.0.0.7"}', value: 1}]

  - name: one node sheds in one burst, and another goes on
    interval: 15s
    input_series:
      - {series: 'weir_shed_total{job="weir", instance="n1", where="request_memory"}', values: 0x3 5000x12}
      - {series: 'weir_shed_total{job="weir", instance="n2", where="peer_queue"}', values: 0x3 1+1x12}
      - {series: 'weir_shed_total{job="weir", instance="n2", where="request_memory"}', values: 0x16}
    promql_expr_test:
      - {eval_time: 2m45s, expr: 'count by (instance, where) (ALERTS{alertname="WeirShedding", alertstate="firing"})'}
      - eval_time: 3m
        expr: count by (instance, where) (ALERTS{alertname="WeirShedding", alertstate="firing"})
        exp_samples: [{labels: '{instance="n2", where="peer_queue"}', value: 1}]
      - eval_time: 3m15s
        expr: count by (instance, where) (ALERTS{alertname="WeirShedding", alertstate="firing"})
        exp_samples: [{labels: '{instance="n2", where="peer_queue"}', value: 1}]

  - name: clocks are 0.09 s ahead, 0.11 s ahead and 0.11 s behind
    interval: 15s
    input_series:
      - {series: 'weir_clock_skew_seconds{job="weir", instance="n1"}', values: 0.09x8}
      - {series: 'weir_clock_skew_seconds{job="weir", instance="n2"}', values: 0.11x8}
      - {series: 'weir_clock_skew_seconds{job="weir", instance="n3"}', values: -0.11x8}
    promql_expr_test:
      - {eval_time: 1m45s, expr: 'count by (instance) (ALERTS{alertname="WeirClockSkew", alertstate="firing"})'}
      - eval_time: 2m
        expr: count by (instance) (ALERTS{alertname="WeirClockSkew", alertstate="firing"})
        exp_samples:
          - {labels: '{instance="n2"}', value: 1}
          - {labels: '{instance="n3"}', value: 1}

  - name: one receiver fails for 5 minutes, another for good, and a third never
    interval: 1m
    input_series:
      - {series: 'weir_notifications_total{job="weir", instance="n1", receiver="chat", outcome="failed"}', values: 0+1x5 5x6}
      - {series: 'weir_notifications_total{job="weir", instance="n1", receiver="pager", outcome="failed"}', values: 0+1x12}
      - {series: 'weir_notifications_total{job="weir", instance="n1", receiver="hook", outcome="sent"}', values: 0+1x12}
    promql_expr_test:
      - {eval_time: 10m45s, expr: 'count by (receiver) (ALERTS{alertname="WeirNotificationsFail", alertstate="firing"})'}
      - eval_time: 11m
        expr: count by (receiver) (ALERTS{alertname="WeirNotificationsFail", alertstate="firing"})
        exp_samples: [{labels: '{receiver="pager"}', value: 1}]

  - name: one node is behind with us, which has other policies; asia has another peer; au differs for 3 minutes
    interval: 1m
    input_series:
      - {series: 'weir_region_in_sync{job="weir", instance="n1", peer_region="us"}', values: 0+0x6}
      - {series: 'weir_region_in_sync{job="weir", instance="n2", peer_region="us"}', values: 1x6}
      - {series: 'weir_region_in_sync{job="weir", instance="n1", peer_region="asia"}', values: 1x6}
      - {series: 'weir_region_differing_domains{job="weir", instance="n1", peer_region="us"}', values: 2x6}
      - {series: 'weir_region_differing_domains{job="weir", instance="n1", peer_region="au"}', values: 1x2 0x3}
      - {series: 'weir_region_unjoined_regions{job="weir", instance="n1", peer_region="asia"}', values: 1x6}
    promql_expr_test:
      - {eval_time: 45s, expr: 'count(ALERTS{alertname="WeirRegionBehind", alertstate="firing"})'}
      - eval_time: 1m
        expr: count by (peer_region) (ALERTS{alertname="WeirRegionBehind", alertstate="firing"})
        exp_samples: [{labels: '{peer_region="us"}', value: 1}]
      - {eval_time: 4m45s, expr: 'count(ALERTS{alertname="WeirRegionsDiffer", alertstate="firing"})'}
      - eval_time: 5m
        expr: count by (peer_region) (ALERTS{alertname="WeirRegionsDiffer", alertstate="firing"})
        exp_samples: [{labels: '{peer_region="us"}', value: 1}, {labels: '{peer_region="asia"}', value: 1}]

  - name: partitions stay cold
    interval: 1m
    input_series:
      - {series: 'weir_cold_rows{job="weir", instance="n1", state="half"}', values: 7x10}
    promql_expr_test:
      - {eval_time: 9m45s, expr: 'count(ALERTS{alertname="WeirCold", alertstate="firing"})'}
      - eval_time: 10m
        expr: count(ALERTS{alertname="WeirCold", alertstate="firing"})
        exp_samples: [{value: 1}]

  - name: partitions are warm after 8 minutes, and others are still read
    interval: 1m
    input_series:
      - {series: 'weir_cold_rows{job="weir", instance="n1", state="half"}', values: 7x7 0x2}
      - {series: 'weir_cold_rows{job="weir", instance="n1", state="replaying"}', values: 7x10}
    promql_expr_test:
      - {eval_time: 10m, expr: 'count(ALERTS{alertname="WeirCold", alertstate="firing"})'}

  - name: the local copy is 50 s old at one node, 70 s for 3 minutes at another, and stays 90 s at a third
    interval: 1m
    input_series:
      - {series: 'weir_local_copy_lag_seconds{job="weir", instance="n1"}', values: 50x5}
      - {series: 'weir_local_copy_lag_seconds{job="weir", instance="n2"}', values: 70x2 1x2}
      - {series: 'weir_local_copy_lag_seconds{job="weir", instance="n3"}', values: 90x5}
    promql_expr_test:
      - {eval_time: 4m45s, expr: 'count by (instance) (ALERTS{alertname="WeirLocalCopyStale", alertstate="firing"})'}
      - eval_time: 5m
        expr: count by (instance) (ALERTS{alertname="WeirLocalCopyStale", alertstate="firing"})
        exp_samples: [{labels: '{instance="n3"}', value: 1}]

  - name: policy files are invalid for a moment at one node, and stay so at another
    interval: 1m
    input_series:
      - {series: 'weir_policy_files_invalid{job="weir", instance="n1"}', values: 1 0 0}
      - {series: 'weir_policy_files_invalid{job="weir", instance="n2"}', values: 1x2}
    promql_expr_test:
      - {eval_time: 45s, expr: 'count by (instance) (ALERTS{alertname="WeirPolicyFilesInvalid", alertstate="firing"})'}
      - eval_time: 1m
        expr: count by (instance) (ALERTS{alertname="WeirPolicyFilesInvalid", alertstate="firing"})
        exp_samples: [{labels: '{instance="n2"}', value: 1}]

  - name: policy files differ for 3 minutes at one node, and stay so at another
    interval: 1m
    input_series:
      - {series: 'weir_policy_files_differ{job="weir", instance="n1"}', values: 1x2 0x2}
      - {series: 'weir_policy_files_differ{job="weir", instance="n2"}', values: 1x5}
    promql_expr_test:
      - {eval_time: 4m45s, expr: 'count by (instance) (ALERTS{alertname="WeirPolicyFilesDiffer", alertstate="firing"})'}
      - eval_time: 5m
        expr: count by (instance) (ALERTS{alertname="WeirPolicyFilesDiffer", alertstate="firing"})
        exp_samples: [{labels: '{instance="n2"}', value: 1}]

  - name: the snapshot is 50 s old at one node, 70 s for 3 minutes at another, and stays 90 s at a third
    interval: 1m
    input_series:
      - {series: 'weir_snapshot_lag_seconds{job="weir", instance="n1"}', values: 50x5}
      - {series: 'weir_snapshot_lag_seconds{job="weir", instance="n2"}', values: 70x2 1x2}
      - {series: 'weir_snapshot_lag_seconds{job="weir", instance="n3"}', values: 90x5}
    promql_expr_test:
      - {eval_time: 4m45s, expr: 'count by (instance) (ALERTS{alertname="WeirSnapshotStale", alertstate="firing"})'}
      - eval_time: 5m
        expr: count by (instance) (ALERTS{alertname="WeirSnapshotStale", alertstate="firing"})
        exp_samples: [{labels: '{instance="n3"}', value: 1}]

  - name: copies are refused before the first scrape of a new node and of a restarted one
    interval: 1m
    input_series:
      - {series: 'weir_snapshot_refused_total{job="weir", instance="n1", why="damaged"}', values: _x12 7x15}
      - {series: 'weir_snapshot_refused_total{job="weir", instance="n1", why="later"}', values: _x12 0x15}
      - {series: 'process_start_time_seconds{job="weir", instance="n1"}', values: _x12 710x15}
      - {series: 'weir_snapshot_refused_total{job="weir", instance="n2", why="version"}', values: 7x27}
      - {series: 'process_start_time_seconds{job="weir", instance="n2"}', values: 0x11 710x15}
    promql_expr_test:
      - {eval_time: 11m, expr: 'count by (why) (ALERTS{alertname="WeirSnapshotRefused", alertstate="firing"})'}
      - eval_time: 14m
        expr: count by (why) (ALERTS{alertname="WeirSnapshotRefused", alertstate="firing"})
        exp_samples:
          - {labels: '{why="damaged"}', value: 1}
          - {labels: '{why="version"}', value: 1}
      - {eval_time: 22m, expr: 'count by (why) (ALERTS{alertname="WeirSnapshotRefused", alertstate="firing"})'}

  - name: copies are refused at a node that has run for an hour
    interval: 1m
    input_series:
      - {series: 'weir_snapshot_refused_total{job="weir", instance="n1", why="damaged"}', values: 0x1 7x1}
      - {series: 'process_start_time_seconds{job="weir", instance="n1"}', values: -3600x3}
    promql_expr_test:
      - {eval_time: 1m, expr: 'count by (why) (ALERTS{alertname="WeirSnapshotRefused", alertstate="firing"})'}
      - eval_time: 2m
        expr: count by (why) (ALERTS{alertname="WeirSnapshotRefused", alertstate="firing"})
        exp_samples: [{labels: '{why="damaged"}', value: 1}]

  - name: one member has just returned, and another is slow for a minute
    interval: 15s
    input_series:
      - {series: 'weir_member_unfit{job="weir", instance="n1", member="n2", why="returned"}', values: 1x12}
      - {series: 'weir_member_unfit{job="weir", instance="n1", member="n3", why="gray"}', values: _x4 1x3 stale}
    promql_expr_test:
      - {eval_time: 45s, expr: 'count by (member) (ALERTS{alertname="WeirSlowNode", alertstate="firing"})'}
      - eval_time: 1m
        expr: count by (member) (ALERTS{alertname="WeirSlowNode", alertstate="firing"})
        exp_samples: [{labels: '{member="n3"}', value: 1}]
      - {eval_time: 2m, expr: 'count by (member) (ALERTS{alertname="WeirSlowNode", alertstate="firing"})'}

  - name: replicas are 0.4 s behind at one node, 2 s for a moment at another, and stay 0.6 s at a third
    interval: 15s
    input_series:
      - {series: 'weir_replica_lag_seconds{job="weir", instance="n1"}', values: 0.4x4}
      - {series: 'weir_replica_lag_seconds{job="weir", instance="n2"}', values: 2x2 0x1}
      - {series: 'weir_replica_lag_seconds{job="weir", instance="n3"}', values: 0.6x4}
    promql_expr_test:
      - {eval_time: 45s, expr: 'count by (instance) (ALERTS{alertname="WeirReplicasLag", alertstate="firing"})'}
      - eval_time: 1m
        expr: count by (instance) (ALERTS{alertname="WeirReplicasLag", alertstate="firing"})
        exp_samples: [{labels: '{instance="n3"}', value: 1}]

  - name: logins fail in one burst, then 0.8 a second at one node, then at two
    interval: 15s
    input_series:
      - {series: 'weir_auth_failures_total{job="weir", instance="n1", reason="missing"}', values: 0x3 5000x64}
      - {series: 'weir_auth_failures_total{job="weir", instance="n1", reason="unknown"}', values: 0+12x68}
      - {series: 'weir_auth_failures_total{job="weir", instance="n2", reason="revoked"}', values: 0x35 0+12x32}
    promql_expr_test:
      - {eval_time: 6m, expr: 'count(ALERTS{alertname="WeirLoginsFail", alertstate="firing"})'}
      - {eval_time: 9m, expr: 'count(ALERTS{alertname="WeirLoginsFail", alertstate="firing"})'}
      - {eval_time: 14m, expr: 'count(ALERTS{alertname="WeirLoginsFail", alertstate="firing"})'}
      - eval_time: 16m
        expr: count(ALERTS{alertname="WeirLoginsFail", alertstate="firing"})
        exp_samples: [{value: 1}]
    alert_rule_test:
      - eval_time: 16m
        alertname: WeirLoginsFail
        exp_alerts:
          - exp_labels: {severity: warning, job: weir}
            exp_annotations:
              summary: 1.6 logins fail each second
              description: weir_auth_failures_total has the reasons, and access.jsonl of each node the addresses. A client may still use an expired or revoked key.
              runbook_url: https://github.com/weir-io/weir/blob/main/docs/runbooks.md#weirloginsfail

  - name: a remark is open, and for five minutes an incident of severity critical
    interval: 15s
    input_series:
      - {series: 'weir_incidents_open{job="weir", instance="n1", severity="info"}', values: 1x60}
      - {series: 'weir_incidents_open{job="weir", instance="n1", severity="critical"}', values: 0x19 1x19 0x20}
    promql_expr_test:
      - {eval_time: 4m, expr: 'count(ALERTS{alertname="WeirAttack", alertstate="firing"})'}
      - eval_time: 8m
        expr: count(ALERTS{alertname="WeirAttack", alertstate="firing"})
        exp_samples: [{value: 1}]
      - {eval_time: 12m, expr: 'count(ALERTS{alertname="WeirAttack", alertstate="firing"})'}
    alert_rule_test:
      - eval_time: 8m
        alertname: WeirAttack
        exp_alerts:
          - exp_labels: {severity: critical, job: weir}
            exp_annotations:
              summary: an attack is in progress
              description: The command `weir security list --open` shows who attacks what, and the proposed response.
              runbook_url: https://github.com/weir-io/weir/blob/main/docs/runbooks.md#weirattack

  - name: a remark is open, and for five minutes an incident of severity warning
    interval: 15s
    input_series:
      - {series: 'weir_incidents_open{job="weir", instance="n1", severity="info"}', values: 1x60}
      - {series: 'weir_incidents_open{job="weir", instance="n1", severity="warning"}', values: 0x19 1x19 0x20}
    promql_expr_test:
      - {eval_time: 6m, expr: 'count(ALERTS{alertname="WeirSuspicion", alertstate="firing"})'}
      - eval_time: 8m
        expr: count(ALERTS{alertname="WeirSuspicion", alertstate="firing"})
        exp_samples: [{value: 1}]
      - {eval_time: 12m, expr: 'count(ALERTS{alertname="WeirSuspicion", alertstate="firing"})'}
    alert_rule_test:
      - eval_time: 8m
        alertname: WeirSuspicion
        exp_alerts:
          - exp_labels: {severity: warning, job: weir}
            exp_annotations:
              summary: some traffic looks like an attack
              description: The command `weir security list --open` shows the evidence beside its baseline.
              runbook_url: https://github.com/weir-io/weir/blob/main/docs/runbooks.md#weirsuspicion

  - name: a response is proposed, and later one is applied
    interval: 15s
    input_series:
      - {series: 'weir_responses_total{job="weir", instance="n1", action="deny", mode="propose"}', values: 0x3 1x76}
      - {series: 'weir_responses_total{job="weir", instance="n1", action="deny", mode="apply"}', values: 0x19 1x60}
    promql_expr_test:
      - {eval_time: 4m, expr: 'count(ALERTS{alertname="WeirResponseApplied", alertstate="firing"})'}
      - eval_time: 7m
        expr: count(ALERTS{alertname="WeirResponseApplied", alertstate="firing"})
        exp_samples: [{value: 1}]
      - {eval_time: 17m, expr: 'count(ALERTS{alertname="WeirResponseApplied", alertstate="firing"})'}
    alert_rule_test:
      - eval_time: 7m
        alertname: WeirResponseApplied
        exp_alerts:
          - exp_labels: {severity: info, job: weir}
            exp_annotations:
              summary: a response to an attack was applied
              description: It ends by itself within an hour. `weir security undo ID` ends it at once.
              runbook_url: https://github.com/weir-io/weir/blob/main/docs/runbooks.md#weirresponseapplied

  - name: a node restarts and replays its log, and later the policies change
    interval: 1m
    input_series:
      - {series: 'weir_policy_version{job="weir", instance="n1"}', values: 7x3 8x11}
      - {series: 'weir_policy_version{job="weir", instance="n2"}', values: 7 0 3 7 8x11}
    promql_expr_test:
      - {eval_time: 3m, expr: 'count(ALERTS{alertname="WeirPolicyChanged", alertstate="firing"})'}
      - eval_time: 4m
        expr: count(ALERTS{alertname="WeirPolicyChanged", alertstate="firing"})
        exp_samples: [{value: 1}]
      - eval_time: 13m
        expr: count(ALERTS{alertname="WeirPolicyChanged", alertstate="firing"})
        exp_samples: [{value: 1}]
      - {eval_time: 14m15s, expr: 'count(ALERTS{alertname="WeirPolicyChanged", alertstate="firing"})'}

  - name: the only node starts
    interval: 15s
    input_series:
      - {series: 'weir_policy_version{job="weir", instance="n1"}', values: 0x1 7x6}
    promql_expr_test:
      - {eval_time: 2m, expr: 'count(ALERTS{alertname="WeirPolicyChanged", alertstate="firing"})'}

  - name: nodes start, and later one goes silent
    interval: 1m
    input_series:
      - {series: 'weir_members{job="weir", instance="n1", state="up"}', values: 0 3x2 2x11}
      - {series: 'weir_members{job="weir", instance="n2", state="up"}', values: 0 3x2 2x11}
      - {series: 'weir_members{job="weir", instance="n1", state="silent"}', values: 0x3 1x11}
    promql_expr_test:
      - {eval_time: 3m, expr: 'count(ALERTS{alertname="WeirMembersChanged", alertstate="firing"})'}
      - eval_time: 4m
        expr: count(ALERTS{alertname="WeirMembersChanged", alertstate="firing"})
        exp_samples: [{value: 1}]
      - eval_time: 13m
        expr: count(ALERTS{alertname="WeirMembersChanged", alertstate="firing"})
        exp_samples: [{value: 1}]
      - {eval_time: 14m15s, expr: 'count(ALERTS{alertname="WeirMembersChanged", alertstate="firing"})'}

  - name: near their limit are 25 % of what one policy allows, 35 % for another, and all three a minute for a third
    interval: 1m
    input_series:
      - {series: 'weir_checks_total{job="weir", instance="n1", domain="d", policy="wide", outcome="allowed"}', values: 0+100x17}
      - {series: 'weir_near_limit_total{job="weir", instance="n1", domain="d", policy="wide"}', values: 0+25x17}
      - {series: 'weir_checks_total{job="weir", instance="n1", domain="d", policy="tight", outcome="allowed"}', values: 0+100x17}
      - {series: 'weir_checks_total{job="weir", instance="n1", domain="d", policy="tight", outcome="denied"}', values: 0+100x17}
      - {series: 'weir_near_limit_total{job="weir", instance="n1", domain="d", policy="tight"}', values: 0+35x17}
      - {series: 'weir_checks_total{job="weir", instance="n1", domain="d", policy="rare", outcome="allowed"}', values: 0+3x17}
      - {series: 'weir_near_limit_total{job="weir", instance="n1", domain="d", policy="rare"}', values: 0+3x17}
    promql_expr_test:
      - {eval_time: 15m45s, expr: 'count by (domain, policy) (ALERTS{alertname="WeirLimitNear", alertstate="firing"})'}
      - eval_time: 16m
        expr: count by (domain, policy) (ALERTS{alertname="WeirLimitNear", alertstate="firing"})
        exp_samples: [{labels: '{domain="d", policy="tight"}', value: 1}]
