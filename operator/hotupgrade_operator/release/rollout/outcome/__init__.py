"""Plan -> Outcome: decides what is remembered after a plan.

settle.py      the next memory. Start here
completion.py  whether the upgrade is complete, and how far its rolling update has got
"""
