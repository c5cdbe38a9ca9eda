"""The start, the weights and the end of processes, and the launcher's own replacement."""
