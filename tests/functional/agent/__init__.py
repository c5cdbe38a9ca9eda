"""The agent with a real launcher and real servers. The tests send the operator's commands."""
