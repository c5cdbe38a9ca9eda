"""Ordinary container images and releases of them. After each, the pods must answer as a new one."""
