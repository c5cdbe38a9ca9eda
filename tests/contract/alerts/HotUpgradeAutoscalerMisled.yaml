rule_files: [../../../charts/hotupgrade/monitoring/alerts.yaml]
evaluation_interval: 1m
tests:
- name: an autoscaler stays misled, and two replicas report it
  interval: 1m
  input_series:
  - series: 'hotupgrade_misled_autoscalers{namespace="shop", name="web", instance="a"}'
    values: 1x10
  - series: 'hotupgrade_misled_autoscalers{namespace="shop", name="web", instance="b"}'
    values: 1x10
  promql_expr_test:
  - expr: 'ALERTS{alertname="HotUpgradeAutoscalerMisled", alertstate="firing"}'
    eval_time: 6m
    exp_samples:
    - labels: 'ALERTS{alertname="HotUpgradeAutoscalerMisled", alertstate="firing", name="web", namespace="shop", severity="warning"}'
      value: 1

- name: it is changed soon after the workload was enabled
  interval: 1m
  input_series:
  - series: 'hotupgrade_misled_autoscalers{namespace="shop", name="web"}'
    values: 0 1 1 1 0x6
  promql_expr_test:
  - expr: 'ALERTS{alertname="HotUpgradeAutoscalerMisled", alertstate="firing"}'
    eval_time: 3m
    exp_samples: []
  - expr: 'ALERTS{alertname="HotUpgradeAutoscalerMisled", alertstate="firing"}'
    eval_time: 9m
    exp_samples: []
