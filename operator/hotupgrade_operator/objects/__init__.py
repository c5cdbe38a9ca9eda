"""The objects at the API server, as the operator reads and changes them. No IO.

`kube` has Kubernetes' own rules, and `records` what the operator writes on objects. The modules
beside them combine both: pod.py, workload.py and hot_upgrade.py are the main types.
migration.py reads what earlier releases stored in another form.
"""
