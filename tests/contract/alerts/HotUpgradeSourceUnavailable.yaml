rule_files: [../../../charts/hotupgrade/monitoring/alerts.yaml]
evaluation_interval: 1m
tests:
- name: new pods cannot fetch from the source
  interval: 1m
  input_series:
  - series: 'hotupgrade_condition{namespace="shop", name="web", condition="Degraded", status="True", reason="SourceUnavailable"}'
    values: 1x5
  promql_expr_test:
  - expr: 'ALERTS{alertname="HotUpgradeSourceUnavailable", alertstate="firing"}'
    eval_time: 2m
    exp_samples:
    - labels: 'ALERTS{alertname="HotUpgradeSourceUnavailable", alertstate="firing", name="web", namespace="shop", severity="warning"}'
      value: 1

- name: the next check of the source has passed
  interval: 1m
  input_series:
  - series: 'hotupgrade_condition{namespace="shop", name="web", condition="Degraded", status="True", reason="SourceUnavailable"}'
    values: 1 stale
  promql_expr_test:
  - expr: 'ALERTS{alertname="HotUpgradeSourceUnavailable", alertstate="firing"}'
    eval_time: 1m
    exp_samples: []
