"""Decides the weights of Istio's and the Gateway API's routes, and how to restore them."""
