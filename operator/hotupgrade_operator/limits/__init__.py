"""Limits of resources: of the operator's process, its HTTP ports, and the agent's containers."""
