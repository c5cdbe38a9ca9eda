"""Routes, analysis, NetworkPolicies and autoscalers. A release works without them."""
