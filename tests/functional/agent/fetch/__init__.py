"""The agent downloads, verifies and unpacks artifacts from each kind of source."""
