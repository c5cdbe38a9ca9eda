"""For a machine without Docker or without the public images: both, made from packages."""
