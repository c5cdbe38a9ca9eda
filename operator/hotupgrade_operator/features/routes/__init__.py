"""Reads and patches the routes for which the package `traffic` decides. See controller.py.

Every router with weights in HTTPRoutes works already. For one with a resource of its own, follow
`git grep -il istio api operator cli charts`:
1. Add its types to hotupgrade_api/traffic_routing.py, and its field to the rule in crd_rules.py.
2. Write a `RouteProvider` here, and its `ObservedRoute` in `traffic`, with original_weights.py.
   Name it in controller.py, weights.py and handlers.py.
3. Add its switch and propagation time to settings.py and the chart. Add its rights to rbac.yaml,
   admission-routes.yaml and admission-authors.yaml.
4. Check its routes in the plugin's `lint` and `preflight`. Simulate it in tests/worlds, and add its
   annotation to surface/schemas.py and test_released_annotations.py in tests/contract.
"""
