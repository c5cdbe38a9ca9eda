"""The parts of a reconcile that observe, act and report."""
