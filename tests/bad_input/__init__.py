"""Input that must be refused. Tests with and without a cluster share these cases."""
