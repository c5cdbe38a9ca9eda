"""The operator and its parts, against servers on loopback."""
