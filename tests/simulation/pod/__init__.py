"""What runs in containers: the real agent, and models of the launcher and the ledger."""
