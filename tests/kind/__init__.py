"""Tests on real kind and Docker. README.md describes them."""
