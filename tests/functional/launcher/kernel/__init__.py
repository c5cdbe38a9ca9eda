"""Trapped calls, users, terminals and limits: where the launcher depends on the kernel."""
