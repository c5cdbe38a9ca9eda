"""Observation -> Wanted: the spec in force, the revision that it asks for, and the pods' state.

find.py         `find_wanted` classifies the release, and chooses its delivery. Start here
spec            which spec is in force, and its defaults
validation.py   what is wrong with a spec
image.py        follows the workload's image, and resolves its tag
inspections.py  learns the commands and stop signals of images
injection.py    suspends the injection while it would keep new pods from starting
restart.py      begins and ends restarts for new configuration
recovery.py     what a restored HotUpgrade learns from other objects
pods.py         assesses each pod, with drift.py
"""
