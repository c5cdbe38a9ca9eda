"""Makes the measurements that the package `analysis` asks for. Start with runner.py."""
