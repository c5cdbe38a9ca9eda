"""The entrance for `kubectl hotupgrade`, which imports nothing else of the operator. No IO.

The plugin judges by the operator's own rules, so that the two never disagree. Every command loads
objects.py and statuses.py, so keep those quick to import. Where the plugin needs much of one
module, that module is offered as a whole.
"""
