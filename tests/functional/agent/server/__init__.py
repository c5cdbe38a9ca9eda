"""The agent's two ports: who may call them, and what they answer."""
