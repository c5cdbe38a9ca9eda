"""Reads and patches the routes for which the package `traffic` decides. See controller.py."""
