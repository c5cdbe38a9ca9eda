"""Holds autoscalers during an upgrade, and finds those that the added containers mislead.

observer.py and holding.py do the first, and reading_observer.py and misreadings.py the second.
"""
