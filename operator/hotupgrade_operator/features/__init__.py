"""The parts that the core works without."""
