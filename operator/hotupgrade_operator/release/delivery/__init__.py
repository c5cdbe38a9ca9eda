"""Decides which way a release takes to the pods, and what the operator does on each way.

checks           which way: side by side, through the twin, stop first, or with new pods
hot              the new version gets into running pods
replace          new pods deliver it
data             no older version starts after one that has touched the data, on either way
orphans.py       what becomes of the pods of a deleted HotUpgrade
partial_plan.py  the part of the plan that is decided before a way adds its actions
"""
