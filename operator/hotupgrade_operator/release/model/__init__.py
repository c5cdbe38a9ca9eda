"""The types of a reconcile: Observation, Wanted, revisions, standings and actions. No IO."""
