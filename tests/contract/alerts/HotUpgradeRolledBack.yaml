rule_files: [../../../charts/hotupgrade/monitoring/alerts.yaml]
evaluation_interval: 1m
tests:
- name: fires with the reason while pods go back, and after
  interval: 1m
  input_series:
  - series: 'hotupgrade_condition{namespace="shop", name="web", condition="Stalled", status="True", reason="ProbeFailed"}'
    values: 1x9
  - series: 'hotupgrade_phase{namespace="shop", name="web", phase="RollingBack"}'
    values: '1 1 1 _ _ _'
  - series: 'hotupgrade_phase{namespace="shop", name="web", phase="Aborted"}'
    values: '_ _ _ 1 1 1 1 1 1'
  promql_expr_test:
  - expr: 'ALERTS{alertname="HotUpgradeRolledBack", alertstate="firing"}'
    eval_time: 1m
    exp_samples:
    - labels: 'ALERTS{alertname="HotUpgradeRolledBack", alertstate="firing", name="web", namespace="shop", reason="ProbeFailed", severity="warning"}'
      value: 1
  - expr: 'ALERTS{alertname="HotUpgradeRolledBack", alertstate="firing"}'
    eval_time: 5m
    exp_samples:
    - labels: 'ALERTS{alertname="HotUpgradeRolledBack", alertstate="firing", name="web", namespace="shop", reason="ProbeFailed", severity="warning"}'
      value: 1

- name: the two restarts of an upgrade with scope Image are no alert, and a crash in the next one is
  interval: 1m
  input_series:
  - series: 'hotupgrade_operator_leader'
    values: 1x40
  - series: 'kube_pod_container_status_restarts_total{namespace="shop", pod="web-1", container="web-twin"}'
    values: '0 1x29 2x9'
  - series: 'kube_pod_container_status_restarts_total{namespace="shop", pod="web-1", container="web"}'
    values: '0 0 1x38'
  - series: 'hotupgrade_revisions{namespace="shop", name="web"}'
    values: '1 2 2 1x37'
  - series: 'hotupgrade_condition{namespace="shop", name="web", condition="Stalled", status="True", reason="ProcessExited"}'
    values: '_x32 1x8'
  - series: 'hotupgrade_phase{namespace="shop", name="web", phase="Aborted"}'
    values: '_x32 1x8'
  promql_expr_test:
  - expr: 'count_over_time(ALERTS{alertstate="firing"}[31m])'
    eval_time: 31m
    exp_samples: []
  - expr: 'ALERTS{alertname="HotUpgradeRolledBack", alertstate="firing"}'
    eval_time: 35m
    exp_samples:
    - labels: 'ALERTS{alertname="HotUpgradeRolledBack", alertstate="firing", name="web", namespace="shop", reason="ProcessExited", severity="warning"}'
      value: 1

- name: what somebody asked for is no alert
  interval: 1m
  input_series:
  - series: 'hotupgrade_condition{namespace="shop", name="web", condition="Stalled", status="True", reason="Aborted"}'
    values: 1x5
  - series: 'hotupgrade_condition{namespace="shop", name="api", condition="Stalled", status="True", reason="Undone"}'
    values: 1x5
  - series: 'hotupgrade_phase{namespace="shop", name="api", phase="Aborted"}'
    values: 1x5
  - series: 'hotupgrade_phase{namespace="shop", name="web", phase="Aborted"}'
    values: 1x5
  promql_expr_test:
  - expr: 'ALERTS{alertname="HotUpgradeRolledBack", alertstate="firing"}'
    eval_time: 5m
    exp_samples: []

- name: a spec that is refused was not taken back
  interval: 1m
  input_series:
  - series: 'hotupgrade_condition{namespace="shop", name="web", condition="Stalled", status="True", reason="InvalidSpec"}'
    values: 1x5
  - series: 'hotupgrade_phase{namespace="shop", name="web", phase="Invalid"}'
    values: 1x5
  promql_expr_test:
  - expr: 'ALERTS{alertname="HotUpgradeRolledBack", alertstate="firing"}'
    eval_time: 5m
    exp_samples: []

- name: another HotUpgrade's phase says nothing of this one
  interval: 1m
  input_series:
  - series: 'hotupgrade_condition{namespace="shop", name="web", condition="Stalled", status="True", reason="ProgressDeadlineExceeded"}'
    values: 1x5
  - series: 'hotupgrade_phase{namespace="shop", name="api", phase="Aborted"}'
    values: 1x5
  promql_expr_test:
  - expr: 'ALERTS{alertname="HotUpgradeRolledBack", alertstate="firing"}'
    eval_time: 5m
    exp_samples: []
