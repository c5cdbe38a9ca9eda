"""The HTTP server that operator and agent share, with clients that misbehave."""
