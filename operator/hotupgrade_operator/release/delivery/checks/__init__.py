"""Decides how a release reaches the pods: side by side, through the twin, stop first, or with
new pods.

    table.py             `delivery`, and the table of all checks. Start here
    facts.py             what the checks get. model/delivery.py and causes.py have the result
    overlap_checks.py    whether two processes may run at a time, or the old one can stop first
    lifecycle_checks.py  the probes, the preStop hook and the grace period
    workload_checks.py   the rest of the workload; other webhooks, policies, owners and nodes
    init_checks.py       the init containers that have the app's image
    pod_checks.py        running pods
    image_process.py     the command and the stop signal of an image
    prerequisites.py     what a user must still add, for warnings and the condition Ready
    predictions.py       what a template shows of causes that only pods or a release confirm
    fields.py            every field of a workload and an image, and what becomes of it

The reconcile, the webhooks and the plugin each have one constructor of `Facts`. The web page reads
the result from status.delivery.
"""
