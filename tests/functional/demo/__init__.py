"""The demo, and tests that run operator, agents and launchers together with its parts."""
