"""The Gateway API's HTTPRoutes and GRPCRoutes, and their Services."""
