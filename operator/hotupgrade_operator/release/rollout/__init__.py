"""Decides what a reconcile does: Wanted -> Plan -> Outcome.

A plan has these phases. features/plan.py runs the first three, and plan.py the others: start there.

    1 catch_up.py                 what the memory has missed
    2 requests.py                 promote, pause, resume, abort, retry, restart, undo
    3 features/plan.py            the state of each pod, and the measurements
    4 decision.py                 upgrade, wait or roll back (rejection.py), and the step (`pace`)
    5 actions/action_list.py      commands, labels, what `delivery` adds, and the end of the hold
    6 plan.py                     which version may have touched the data: delivery/data
    7 actions/data_annotation.py  whether the version is stable, and what the workload stores first
    8 actions/action_stages.py    the order in which the actions run, and the short-lived pods

The package `outcome` then makes the next memory, and says whether all is done.
"""
