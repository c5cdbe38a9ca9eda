"""Upgrades in which the old process stops first, while clients wait."""
