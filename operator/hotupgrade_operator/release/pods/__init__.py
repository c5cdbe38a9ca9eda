"""Decides how each pod is doing, and what follows from all of them.

health.py          whether a pod is available, and why not
budget.py          which pods may stop, or be replaced or deleted
rollout_state.py   where each pod is on its way to a revision
stability.py       when a revision becomes the stable one
second_process.py  whether a pod runs a second process, and the signs that it must not
room.py            whether a container has memory and CPU for one, and how much to add
sources.py         which pods can check a source, or pass on a file
agent_activity.py  which changes of an agent's status need a reconcile
"""
