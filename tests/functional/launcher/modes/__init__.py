"""Apps that take part in their upgrade: modes Activation and Signal, and sd_notify(3)."""
