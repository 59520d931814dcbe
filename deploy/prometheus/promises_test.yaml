# Cases of the alerts about the promises that weir doctor checks. rules_test.yaml explains the notation.
rule_files: [rules.yaml]
evaluation_interval: 15s
tests:
  - name: n2 restarts, and n3 stops for good
    interval: 1m
    input_series:
      - {series: 'weir_node_up{job="weir", instance="n1", member="n2"}', values: 1 0x2 1x16}
      - {series: 'weir_node_up{job="weir", instance="n1", member="n3"}', values: 1x4 0x15}
      - {series: 'weir_spare_voters{job="weir", instance="n1"}', values: 1 0x2 1 0x15}
    promql_expr_test:
      - {eval_time: 9m, expr: 'count by (member) (ALERTS{alertname="WeirNodeMissing", alertstate="firing"})'}
      - eval_time: 10m
        expr: count by (member) (ALERTS{alertname="WeirNodeMissing", alertstate="firing"})
        exp_samples: [{labels: '{member="n3"}', value: 1}]
      - {eval_time: 19m, expr: 'count(ALERTS{alertname="WeirQuorumAtRisk", alertstate="firing"})'}
      - eval_time: 20m
        expr: count(ALERTS{alertname="WeirQuorumAtRisk", alertstate="firing"})
        exp_samples: [{value: 1}]

  - name: n1 starts slowly, and n2 loses its data directory and stays unready
    interval: 1m
    input_series:
      - {series: 'weir_ready{job="weir", instance="n1"}', values: 0x2 1x5}
      - {series: 'weir_ready{job="weir", instance="n2"}', values: 1 0x7}
      - {series: 'weir_data_dir_usable{job="weir", instance="n1"}', values: 1x8}
      - {series: 'weir_data_dir_usable{job="weir", instance="n2"}', values: 1 0x7}
    promql_expr_test:
      - {eval_time: 1m, expr: 'count by (instance) (ALERTS{alertname="WeirDataDirUnusable", alertstate="firing"})'}
      - eval_time: 2m
        expr: count by (instance) (ALERTS{alertname="WeirDataDirUnusable", alertstate="firing"})
        exp_samples: [{labels: '{instance="n2"}', value: 1}]
      - {eval_time: 5m, expr: 'count by (instance) (ALERTS{alertname="WeirNotReady", alertstate="firing"})'}
      - eval_time: 6m
        expr: count by (instance) (ALERTS{alertname="WeirNotReady", alertstate="firing"})
        exp_samples: [{labels: '{instance="n2"}', value: 1}]

  - name: the peers of n1 start late, and the seeds of n2 fail for good
    interval: 15s
    input_series:
      - {series: 'weir_alone{job="weir", instance="n1"}', values: 1x2 0x5}
      - {series: 'weir_alone{job="weir", instance="n2"}', values: 1x8}
    promql_expr_test:
      - {eval_time: 45s, expr: 'count by (instance) (ALERTS{alertname="WeirNodeAlone", alertstate="firing"})'}
      - eval_time: 1m
        expr: count by (instance) (ALERTS{alertname="WeirNodeAlone", alertstate="firing"})
        exp_samples: [{labels: '{instance="n2"}', value: 1}]

  - name: the provider of users' tokens fails for a moment at n1, and for good at n2
    interval: 1m
    input_series:
      - {series: 'weir_jwt_keys_stale{job="weir", instance="n1"}', values: 1x2 0x5}
      - {series: 'weir_jwt_keys_stale{job="weir", instance="n2"}', values: 0 1x7}
    promql_expr_test:
      - {eval_time: 5m, expr: 'count by (instance) (ALERTS{alertname="WeirTokenKeysStale", alertstate="firing"})'}
      - eval_time: 6m
        expr: count by (instance) (ALERTS{alertname="WeirTokenKeysStale", alertstate="firing"})
        exp_samples: [{labels: '{instance="n2"}', value: 1}]

  - name: one call has a revoked key, a service has an expired one, a scanner knocks, and later a service has no key
    interval: 15s
    input_series:
      - {series: 'weir_caller_refusals_total{job="weir", instance="n1", principal="once", reason="revoked"}', values: 0x3 1x50}
      - {series: 'weir_caller_refusals_total{job="weir", instance="n1", principal="shop", reason="expired"}', values: 0x8 1+1x11 12x33}
      - {series: 'weir_caller_refusals_total{job="weir", instance="n1", principal="_unknown", reason="missing"}', values: 0x3 500x19 530+30x30}
    promql_expr_test:
      - {eval_time: 3m, expr: 'count by (principal, reason) (ALERTS{alertname="WeirCallerRefused", alertstate="firing"})'}
      - eval_time: 4m30s
        expr: count by (principal, reason) (ALERTS{alertname="WeirCallerRefused", alertstate="firing"})
        exp_samples: [{labels: '{principal="shop", reason="expired"}', value: 1}]
      - {eval_time: 7m, expr: 'count by (principal, reason) (ALERTS{alertname="WeirCallerRefused", alertstate="firing"})'}
      - {eval_time: 10m, expr: 'count by (reason) (ALERTS{alertname="WeirChecksUnauthenticated", alertstate="firing"})'}
      - eval_time: 12m
        expr: count by (reason) (ALERTS{alertname="WeirChecksUnauthenticated", alertstate="firing"})
        exp_samples: [{labels: '{reason="missing"}', value: 1}]

  - name: a key near its end comes into use
    interval: 1m
    input_series:
      - {series: 'weir_key_not_after_seconds{job="weir", instance="n1", principal="shop"}', values: _x2 4000x10}
    promql_expr_test:
      - {eval_time: 1m, expr: 'count by (principal, severity) (ALERTS{alertname="WeirKeyExpires", alertstate="firing"})'}
      - eval_time: 3m
        expr: count by (principal, severity) (ALERTS{alertname="WeirKeyExpires", alertstate="firing"})
        exp_samples: [{labels: '{principal="shop", severity="warning"}', value: 1}]
      - eval_time: 8m
        expr: count by (principal, severity) (ALERTS{alertname="WeirKeyExpires", alertstate="firing"})
        exp_samples: [{labels: '{principal="shop", severity="warning"}', value: 1}, {labels: '{principal="shop", severity="critical"}', value: 1}]

  - name: a burst goes to an unknown domain, and later steady traffic does
    interval: 15s
    input_series:
      - {series: 'weir_checks_total{job="weir", instance="n1", domain="_unknown", policy="_none", outcome="allowed"}', values: 0x3 500x19 530+30x30}
    promql_expr_test:
      - {eval_time: 10m, expr: 'count(ALERTS{alertname="WeirUnknownDomain", alertstate="firing"})'}
      - eval_time: 12m
        expr: count(ALERTS{alertname="WeirUnknownDomain", alertstate="firing"})
        exp_samples: [{value: 1}]

  - name: most checks of blog are anonymous, all of shop lack the attribute, and only a cap limits those of api
    interval: 15s
    input_series:
      - {series: 'weir_key_attribute_missing_total{job="weir", instance="n1", domain="blog", policy="p", attribute="user", limited="no"}', values: 0+90x28}
      - {series: 'weir_checks_total{job="weir", instance="n1", domain="blog", policy="p", outcome="allowed"}', values: 0+10x28}
      - {series: 'weir_key_attribute_missing_total{job="weir", instance="n1", domain="shop", policy="p", attribute="user", limited="no"}', values: 0+90x28}
      - {series: 'weir_checks_total{job="weir", instance="n1", domain="shop", policy="_none", outcome="allowed"}', values: 0+90x28}
      - {series: 'weir_key_attribute_missing_total{job="weir", instance="n1", domain="api", policy="p", attribute="user", limited="yes"}', values: 0+90x28}
      - {series: 'weir_checks_total{job="weir", instance="n1", domain="api", policy="cap", outcome="allowed"}', values: 0+90x28}
    promql_expr_test:
      - {eval_time: 4m, expr: 'count by (domain) (ALERTS{alertname="WeirAttributeMissing", alertstate="firing"})'}
      - eval_time: 7m
        expr: count by (domain) (ALERTS{alertname="WeirAttributeMissing", alertstate="firing"})
        exp_samples: [{labels: '{domain="shop"}', value: 1}, {labels: '{domain="api"}', value: 1}]

  - name: one bypass lasts an hour, and a later one a week
    interval: 1m
    input_series:
      - {series: 'weir_bypass_seconds{job="weir", instance="n1", emergency="brief"}', values: 3600x4}
      - {series: 'weir_bypass_seconds{job="weir", instance="n1", emergency="long"}', values: _x2 604800x2}
    promql_expr_test:
      - {eval_time: 1m, expr: 'count by (emergency) (ALERTS{alertname="WeirLongBypass", alertstate="firing"})'}
      - eval_time: 3m
        expr: count by (emergency) (ALERTS{alertname="WeirLongBypass", alertstate="firing"})
        exp_samples: [{labels: '{emergency="long"}', value: 1}]

  - name: after 20 minutes two domains are edited, of which one has always denied much, and a third denies without an edit
    interval: 15s
    input_series:
      - {series: 'weir_checks_total{job="weir", instance="n1", domain="typo", policy="p", outcome="allowed"}', values: 0+50x80 4000x20}
      - {series: 'weir_checks_total{job="weir", instance="n1", domain="typo", policy="p", outcome="denied"}', values: 0x80 50+50x20}
      - {series: 'weir_checks_total{job="weir", instance="n1", domain="usual", policy="p", outcome="denied"}', values: 0+50x101}
      - {series: 'weir_checks_total{job="weir", instance="n1", domain="flood", policy="p", outcome="denied"}', values: 0x80 50+50x20}
      - {series: 'weir_policy_edit_age_seconds{job="weir", instance="n1", domain="typo"}', values: _x80 0+15x21}
      - {series: 'weir_policy_edit_age_seconds{job="weir", instance="n1", domain="usual"}', values: _x80 0+15x21}
    promql_expr_test:
      - {eval_time: 20m30s, expr: 'count by (domain) (ALERTS{alertname="WeirEditDenies", alertstate="firing"})'}
      - eval_time: 23m
        expr: count by (domain) (ALERTS{alertname="WeirEditDenies", alertstate="firing"})
        exp_samples: [{labels: '{domain="typo"}', value: 1}]

  - name: one setting is rolled out in ten minutes, and another stays different
    interval: 1m
    input_series:
      - {series: 'weir_setting_digest{job="weir", instance="n1", setting="voters"}', values: 7x32}
      - {series: 'weir_setting_digest{job="weir", instance="n2", setting="voters"}', values: 5x9 7x22}
      - {series: 'weir_setting_digest{job="weir", instance="n1", setting="auth"}', values: 1x32}
      - {series: 'weir_setting_digest{job="weir", instance="n2", setting="auth"}', values: 1 2x31}
    promql_expr_test:
      - {eval_time: 30m, expr: 'count by (setting) (ALERTS{alertname="WeirSettingsDiffer", alertstate="firing"})'}
      - eval_time: 31m
        expr: count by (setting) (ALERTS{alertname="WeirSettingsDiffer", alertstate="firing"})
        exp_samples: [{labels: '{setting="auth"}', value: 1}]
