"""Tests that play stories in the simulation: tests/simulation/README.md."""
