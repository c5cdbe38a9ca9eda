"""Decides which spec is in force, and completes it.

spec_in_force.py  accepts or refuses the spec. Start here
defaults.py       the value of each missing field
sources.py        the spec waits until a pod has fetched from its source
same_apply.py     one apply changes both the pod template and the named version
app_metrics.py    where agents look for the app's metrics
"""
