"""Servers and relays that run in the test's own process, on loopback."""
