"""What writes the generated files, and builds the tools and images that tests need."""
