"""Shifts the weights of routes. controller.py reads and patches them, and weights.py decides.

Every router with weights in HTTPRoutes works already. To add one with a resource of its own:
1. Add its types to hotupgrade_api/traffic_routing.py, and its field to the rule in crd_rules.py.
2. Add a folder like `istio`, with a `RouteProvider` (provider.py) and an `ObservedRoute`
   (observed_route.py). Name it in controller.py, and in `_route_name` in observed_route.py. The
   core does not change.
3. Add its switch and propagation time to runtime/settings.py, and to the chart's values.yaml,
   values.schema.json and _environment.tpl. Add its rights to the chart's rbac.yaml,
   admission-routes.yaml and admission-authors.yaml.
4. Let the plugin check its routes, in for_plugin/routes.py. Simulate it in tests/worlds, and add
   its annotation to surface/schemas.py and test_released_annotations.py in tests/contract.
5. Describe it in docs/canary.md, and run `make crd reference manifests`.
"""
