"""The webhooks. Only the modules with `webhook` or `reader` in their names do IO.

webhook.py             injects launcher and agent into new pods: inject.py, twin.py
rollout_webhook.py     holds the rollout of a changed workload: hold.py
controller_webhook.py  keeps its controller from replacing pods: held_controllers.py
"""
