"""Requests to servers that users name: Prometheus and webhooks. Such a server is not trusted."""
