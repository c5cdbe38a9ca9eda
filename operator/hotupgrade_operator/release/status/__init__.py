"""Makes a HotUpgrade's status from the plan: conditions, preflight checks, Events. No IO."""
