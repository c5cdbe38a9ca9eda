"""The webhooks, called as the API server calls them."""
