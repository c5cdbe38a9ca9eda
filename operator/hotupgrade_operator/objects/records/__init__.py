"""What the operator writes on objects: labels, annotations, and containers that it adds."""
