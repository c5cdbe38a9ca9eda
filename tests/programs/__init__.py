"""`make programs-conformance`: the same releases of real programs, with and without hotupgrade.

catalogue.py has the programs, apps their configuration, and clients.py their users. trial.py runs
the releases, and results.py compares them.
"""
