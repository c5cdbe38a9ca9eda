"""What the process needs for itself: its settings, its limits, tasks and metrics."""
