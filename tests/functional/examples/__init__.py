"""The chat example, and a sample of the well-known proxies."""
