"""Decides what a reconcile does: Observation -> Plan. No IO: time is an argument.

Start with plan.make. Its phases, in order:

    restarts          whether a restart for new configuration begins (restarted_pods)
    spec_in_force     the revision that the spec asks for
                      (image_rollout, status_recovery, stability)
    requests          promote, pause, resume, abort, retry, restart, undo (request_verbs)
    analysis_step     what the analysis measured
    decision          upgrade, wait or roll back (rejection, deadline)
    upgrade_state     the current step (steps, stage), and whether some pods need a rolling update
                      (fallback, remaining_obstacle, repeated_rollout)
    action_list       the commands to agents, routes and the workload
                      (pod_commands, start_upgrade, resizes, desired_traffic), and what brings an
                      image into a pod (image_copies, twin_images, idle_twin)

All of them count pods with pod_counts and unresponsive_pods. The package delivery says which pods
cannot go hot.
"""
