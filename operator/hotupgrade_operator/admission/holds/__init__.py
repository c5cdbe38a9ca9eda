"""Holds the rollout of a workload, so that the operator can bring the release hot.

rollout_webhook.py     begins and changes a hold, as changed_workload.py decides
controller_webhook.py  keeps the workload's controller from replacing pods: held_controllers.py
"""
