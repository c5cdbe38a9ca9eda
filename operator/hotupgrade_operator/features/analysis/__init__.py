"""Decides what is measured during an upgrade, and evaluates the results.

metric_kinds     what measures a metric
queries          which measurements are due, and what each needs
evaluation, cel  judge numbers by a metric's conditions
webhook          the request to a webhook, and the verdict in its answer
rank_test        judges samples of the new version by those of the stable one
processes        judges the new process by the old one
metric_status    counts the results in the status
"""
