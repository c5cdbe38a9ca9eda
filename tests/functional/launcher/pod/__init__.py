"""What the launcher does only in a pod: probes, hooks, the twin, and process 1."""
