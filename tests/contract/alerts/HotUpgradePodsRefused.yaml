rule_files: [../../../charts/hotupgrade/monitoring/alerts.yaml]
evaluation_interval: 1m
tests:
- name: fires while a controller tries again, and ends afterwards
  interval: 1m
  input_series:
  - series: 'apiserver_validating_admission_policy_check_total{policy="hotupgrade-operator-deployment-version", enforcement_action="deny"}'
    values: _ _ 13 14 15 15 16 16x20
  promql_expr_test:
  - expr: 'ALERTS{alertname="HotUpgradePodsRefused", alertstate="firing"}'
    eval_time: 5m
    exp_samples:
    - labels: 'ALERTS{alertname="HotUpgradePodsRefused", alertstate="firing", severity="critical", policy="hotupgrade-operator-deployment-version"}'
      value: 1
  - expr: 'ALERTS{alertname="HotUpgradePodsRefused", alertstate="firing"}'
    eval_time: 20m
    exp_samples: []

- name: the refusals of other policies are none
  interval: 1m
  input_series:
  - series: 'apiserver_validating_admission_policy_check_total{policy="hotupgrade-operator-workloads", enforcement_action="deny"}'
    values: 0+1x10
  - series: 'apiserver_validating_admission_policy_check_total{policy="image-version", enforcement_action="deny"}'
    values: 0+1x10
  promql_expr_test:
  - expr: 'ALERTS{alertname="HotUpgradePodsRefused", alertstate="firing"}'
    eval_time: 5m
    exp_samples: []
