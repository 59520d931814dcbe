# Cases of the alert that looks back for a week, written as in rules_test.yaml.
rule_files: [rules.yaml]
evaluation_interval: 1d
tests:
  - name: on the ninth day domains have twice and 1.4 times their checks; a small one and a new one have twice theirs
    interval: 1h
    input_series:
      - series: 'weir_checks_total{job="weir", instance="n1", domain="double", policy="p", outcome="allowed"}'
        values: 0+100x192 19400+200x23
      - series: 'weir_checks_total{job="weir", instance="n1", domain="steady", policy="p", outcome="allowed"}'
        values: 0+100x192 19340+140x23
      - series: 'weir_checks_total{job="weir", instance="n1", domain="small", policy="p", outcome="allowed"}'
        values: 0+10x192 1940+20x23
      - series: 'weir_checks_total{job="weir", instance="n1", domain="new", policy="p", outcome="allowed"}'
        values: _x36 0+100x156 15800+200x23
    promql_expr_test:
      - {eval_time: 8d, expr: 'count by (domain) (ALERTS{alertname="WeirUsageGrows", alertstate="firing"})'}
      - eval_time: 9d
        expr: count by (domain) (ALERTS{alertname="WeirUsageGrows", alertstate="firing"})
        exp_samples: [{labels: '{domain="double"}', value: 1}]
    alert_rule_test:
      - eval_time: 9d
        alertname: WeirUsageGrows
        exp_alerts:
          - exp_labels: {severity: info, job: weir, domain: double}
            exp_annotations:
              summary: double had 2.0 times the checks of the same day a week ago
              description: Find out whose traffic has grown, and whether the limits and the number of nodes are still adequate.
              runbook_url: https://github.com/weir-io/weir/blob/main/docs/runbooks.md#weirusagegrows
