"""Adds launcher, agent and twin to a pod, and builds other containers. Start with inject.py."""
