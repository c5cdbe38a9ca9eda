"""The parts that the core works without. None imports another, and the core imports none.

Each observes, decides and acts by itself. It tells the core its result with a type of
release/model/features.py, and reads the core's plan. plan.py has the order.
"""
