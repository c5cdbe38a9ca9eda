"""What users install: the images, the Python package, and the quick start."""
