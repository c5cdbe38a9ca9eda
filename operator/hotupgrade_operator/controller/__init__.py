"""The reconcile loop. A change adds a HotUpgrade to queue.py, and reconciler.py then does this:

1. `observe` reads the cluster and the agents into an Observation, which never changes. It also
   makes the dry runs.
2. The core makes a Wanted from it, and then a Plan, which the features complete.
3. The status is written first, so that an operator that is killed loses no decision.
4. `act` carries out the stages of the plan. short_lived_pods.py creates the operator's own pods.
"""
