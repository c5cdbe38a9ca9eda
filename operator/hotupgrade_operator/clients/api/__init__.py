"""Requests, lists and watches of any kind of object. A call fails with ApiError only."""
