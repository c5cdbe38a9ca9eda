"""The operator as a process: its Lease, its certificates, its load, and its end."""
