# Cases of the alerts that look back for an hour, written as in rules_test.yaml.
rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
  - name: after 70 minutes four policies deny 80 %, of which one always did, one is new and one has few checks
    interval: 1m
    input_series:
      - series: 'weir_checks_total{job="weir", instance="n1", domain="d", policy="surge", outcome="allowed"}'
        values: 0+95x70 6670+20x24
      - series: 'weir_checks_total{job="weir", instance="n1", domain="d", policy="surge", outcome="denied"}'
        values: 0+5x70 430+80x24
      - {series: 'weir_checks_total{job="weir", instance="n1", domain="d", policy="always", outcome="allowed"}', values: 0+20x95}
      - {series: 'weir_checks_total{job="weir", instance="n1", domain="d", policy="always", outcome="denied"}', values: 0+80x95}
      - series: 'weir_checks_total{job="weir", instance="n1", domain="d", policy="new", outcome="allowed"}'
        values: _x40 0+100x30 3020+20x24
      - series: 'weir_checks_total{job="weir", instance="n1", domain="d", policy="new", outcome="denied"}'
        values: _x40 0x30 80+80x24
      - series: 'weir_checks_total{job="weir", instance="n1", domain="d", policy="rare", outcome="allowed"}'
        values: 0+1x70 70.2+0.2x24
      - series: 'weir_checks_total{job="weir", instance="n1", domain="d", policy="rare", outcome="denied"}'
        values: 0x70 0.8+0.8x24
    promql_expr_test:
      - {eval_time: 70m, expr: 'count by (domain, policy) (ALERTS{alertname="WeirDenySurge", alertstate="firing"})'}
      - {eval_time: 75m, expr: 'count by (domain, policy) (ALERTS{alertname="WeirDenySurge", alertstate="firing"})'}
      - eval_time: 78m
        expr: count by (domain, policy) (ALERTS{alertname="WeirDenySurge", alertstate="firing"})
        exp_samples: [{labels: '{domain="d", policy="surge"}', value: 1}]
      - {eval_time: 90m, expr: 'count by (domain, policy) (ALERTS{alertname="WeirDenySurge", alertstate="firing"})'}

  - name: after 70 minutes a policy denies 45 %
    interval: 1m
    input_series:
      - series: 'weir_checks_total{job="weir", instance="n1", domain="d", policy="p", outcome="allowed"}'
        values: 0+100x70 7055+55x11
      - {series: 'weir_checks_total{job="weir", instance="n1", domain="d", policy="p", outcome="denied"}', values: 0x70 45+45x11}
    promql_expr_test:
      - {eval_time: 81m, expr: 'count by (domain, policy) (ALERTS{alertname="WeirDenySurge", alertstate="firing"})'}

  - name: after 70 minutes domains go from 10 a second to 50, from 10 to 35, and from 1 to 9; a new one goes to 50
    interval: 1m
    input_series:
      - series: 'weir_checks_total{job="weir", instance="n1", domain="fivefold", policy="p", outcome="allowed"}'
        values: 0+600x70 45000+3000x29
      - series: 'weir_checks_total{job="weir", instance="n1", domain="threefold", policy="p", outcome="allowed"}'
        values: 0+600x70 44100+2100x29
      - series: 'weir_checks_total{job="weir", instance="n1", domain="small", policy="p", outcome="allowed"}'
        values: 0+60x70 4740+540x29
      - series: 'weir_checks_total{job="weir", instance="n1", domain="new", policy="p", outcome="allowed"}'
        values: _x50 0+600x20 15000+3000x29
    promql_expr_test:
      - {eval_time: 70m, expr: 'count by (domain) (ALERTS{alertname="WeirUnusualTraffic", alertstate="firing"})'}
      - {eval_time: 78m, expr: 'count by (domain) (ALERTS{alertname="WeirUnusualTraffic", alertstate="firing"})'}
      - eval_time: 80m
        expr: count by (domain) (ALERTS{alertname="WeirUnusualTraffic", alertstate="firing"})
        exp_samples: [{labels: '{domain="fivefold"}', value: 1}]
      - {eval_time: 90m, expr: 'count by (domain) (ALERTS{alertname="WeirUnusualTraffic", alertstate="firing"})'}

  - name: an upgrade stays unfinished
    interval: 1m
    input_series:
      - {series: 'weir_build_info{job="weir", instance="n1", version="v1.0.0"}', values: 1x365}
      - {series: 'weir_build_info{job="weir", instance="n2", version="v1.1.0"}', values: 1x365}
    promql_expr_test:
      - {eval_time: 5h55m, expr: 'count(ALERTS{alertname="WeirVersionsDiffer", alertstate="firing"})'}
      - eval_time: 6h2m
        expr: count(ALERTS{alertname="WeirVersionsDiffer", alertstate="firing"})
        exp_samples: [{labels: '{}', value: 1}]
