"""Starts and connects the parts: serve.py in every replica, leader.py in one of them."""
