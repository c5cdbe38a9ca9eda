"""Carries out the actions of a plan. Start with executor.py."""
