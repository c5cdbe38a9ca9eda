"""The launcher for Windows, as real .exe files under Wine."""
