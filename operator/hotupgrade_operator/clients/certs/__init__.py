"""The operator's CA and certificates, and their renewal."""
