"""The launcher with real servers. Each test sends the agent's commands itself."""
