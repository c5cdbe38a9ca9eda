"""The agent stops the old process first, and runs init containers in the gap."""
