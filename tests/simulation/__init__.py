"""Plays the stories of tests/stories in one process and in simulated time. See README.md."""
