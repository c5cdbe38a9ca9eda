"""Decides what a reconcile does: Wanted -> Plan. No IO: time is an argument.

Start with plan.make. Its phases, in order:

    status_recovery   what the status has missed
    requests          promote, pause, resume, abort, retry, restart, undo (stable_versions)
    analysis_step     what the analysis measured
    decision          upgrade, wait or roll back (rejection); then the step (steps, stage, waves)
    action_list       the commands to agents (pod_commands, start_upgrade, resizes) and routes, what
                      the package `ways` adds, and the end of the hold (hold)
"""
