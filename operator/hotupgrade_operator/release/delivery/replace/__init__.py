"""Decides when pods are replaced, and which.

rolling.py           a rolling update, because some pods cannot be upgraded hot. Start here
rolling_in_steps.py  the same, with steps and analysis
own_rollout.py       a workload's own rollout is held midway, because of its errors
missed_injection.py  new pods for those without a launcher
wrong_image.py       new pods for those whose label hides another image, or old variables
"""
