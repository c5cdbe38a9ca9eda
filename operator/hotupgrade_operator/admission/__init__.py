"""The webhook: injects launcher and agent into new pods. webhook and injection_reader do IO.

With scope Image, twin adds the second container afterwards; twin_obstacles says why it cannot.
"""
