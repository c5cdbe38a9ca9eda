"""The webhooks. webhook.py serves all of them, and answers for new pods itself."""
