"""The operator's requests to the API server and to agents, and its watches."""
