"""The agent checks the health of a new process before and after it gets users."""
