"""Decides how a new version gets into running pods.

The scope says how the version's files get into a pod. A pod keeps the way with which it began, so
the plan asks the modules of both scopes, and each acts only on its own pods.

image_copy.py    scope Path: a second process in the app's container
whole_image.py   scope Image: a second container runs that process, or only keeps the sockets
image_check.py   tries an image first
stop_first.py    no second process, in either scope: the order of the pods
init_runs.py     runs init containers again, before the process starts
"""
