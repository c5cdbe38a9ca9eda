"""Turns a decision into actions. model/actions.py has their types.

action_list.py      collects them. Start here
pod_commands.py     the commands to agents
source_actions.py   what pods are told about sources
tracks.py           the labels of pods, and the weights of a route
end_of_hold.py      when the hold of a rollout ends
data_annotation.py  what the workload must store first
action_stages.py    the order in which they run
"""
