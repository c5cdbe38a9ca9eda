"""Upgrades with both versions side by side, and an agent that is interrupted in them."""
