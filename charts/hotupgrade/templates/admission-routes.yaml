# Restrict which parts of routes and Services the operator may patch, which RBAC cannot. A stolen token
# of the operator can therefore not send requests to other destinations. They apply even if the chart
# does not let the operator patch routes.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ include "hotupgrade.operator" . }}-virtual-services
  labels:
    {{- include "hotupgrade.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [networking.istio.io]
      apiVersions: ["*"]
      operations: [UPDATE]
      resources: [virtualservices, "virtualservices/*"]
      scope: Namespaced
  matchConditions:
  {{- include "hotupgrade.byTheOperator" . | nindent 2 }}
  variables:
  - name: http
    expression: object.spec.?http.orValue([])
  - name: oldHttp
    expression: oldObject.spec.?http.orValue([])
  validations:
  {{- include "hotupgrade.noSubresource" "a VirtualService's status" | nindent 2 }}
  {{- include "hotupgrade.onlyRecord" "a VirtualService's" | nindent 2 }}
  - expression: >-
      dyn(object.spec).all(key, value, key == 'http' ||
        key in oldObject.spec && value == oldObject.spec[key]) &&
      dyn(oldObject.spec).all(key, key in object.spec)
    message: &weightsOfSubsets the operator may change of a VirtualService only weights of the subsets stable and canary, or between two subsets of one host
  - expression: >-
      size(variables.http) == size(variables.oldHttp) && dyn(variables.http).all(i, route,
        size(route) == size(variables.oldHttp[i]) && route.all(key, value,
          key in variables.oldHttp[i] && (key == 'route' || value == variables.oldHttp[i][key])))
    message: *weightsOfSubsets
  - expression: >-
      dyn(variables.http).all(i, route, !has(route.route) ||
        size(route.route) == size(variables.oldHttp[i].route) && route.route.all(j, part,
          part.all(key, value, key == 'weight' ||
            key in variables.oldHttp[i].route[j] && value == variables.oldHttp[i].route[j][key]) &&
          variables.oldHttp[i].route[j].all(key, key == 'weight' || key in part) &&
          (part.?weight == variables.oldHttp[i].route[j].?weight ||
            part.destination.?subset.orValue('') in ['stable', 'canary'] ||
            size(route.route) == 2 && route.route.all(each, has(each.destination.subset) &&
              each.destination.host == part.destination.host))))
    message: *weightsOfSubsets
---
{{ include "hotupgrade.binding" (dict "root" . "policy" "virtual-services") }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ include "hotupgrade.operator" . }}-destination-rules
  labels:
    {{- include "hotupgrade.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [networking.istio.io]
      apiVersions: ["*"]
      operations: [UPDATE]
      resources: [destinationrules, "destinationrules/*"]
      scope: Namespaced
  matchConditions:
  {{- include "hotupgrade.byTheOperator" . | nindent 2 }}
  variables:
  - name: subsets
    expression: object.spec.?subsets.orValue([])
  - name: oldSubsets
    expression: oldObject.spec.?subsets.orValue([])
  - name: tracks
    expression: "['stable', 'canary']"
  # The revision in a subset takes all other pods out of it. Two subsets of one workload never give a
  # label different values. Those of two workloads do, so a stolen token cannot disconnect them.
  - name: narrowable
    expression: >-
      variables.tracks + dyn(variables.oldSubsets).filter(one, dyn(variables.oldSubsets).exists(other,
        other.name != one.name && one.?labels.orValue({}).all(key, value, key == 'hotupgrade.io/revision' ||
          other.?labels[?key].orValue(value) == value))).map(one, string(one.name))
  validations:
  {{- include "hotupgrade.noSubresource" "a DestinationRule's status" | nindent 2 }}
  {{- include "hotupgrade.noMetadata" "a DestinationRule's" | nindent 2 }}
  - expression: >-
      dyn(object.spec).all(key, value, key == 'subsets' ||
        key in oldObject.spec && value == oldObject.spec[key]) &&
      dyn(oldObject.spec).all(key, key == 'subsets' || key in object.spec)
    message: &labelOfSubsets the operator may change of a DestinationRule only the label hotupgrade.io/revision of the subsets stable and canary, or of two that can select the same pods
  - expression: >-
      size(variables.subsets) >= size(variables.oldSubsets) &&
      dyn(variables.oldSubsets).all(i, old,
        old.all(key, value, key == 'labels' ||
          key in variables.subsets[i] && value == variables.subsets[i][key]) &&
        variables.subsets[i].all(key, key == 'labels' || key in old))
    message: *labelOfSubsets
  - expression: >-
      dyn(variables.oldSubsets).all(i, old,
        old.?labels.orValue({}).all(key, value,
          key == 'hotupgrade.io/revision' &&
            (old.name in variables.narrowable || !(key in variables.subsets[i].?labels.orValue({}))) ||
          key in variables.subsets[i].?labels.orValue({}) && value == variables.subsets[i].labels[key]) &&
        variables.subsets[i].?labels.orValue({}).all(key,
          key == 'hotupgrade.io/revision' && old.name in variables.narrowable ||
          key in old.?labels.orValue({})))
    message: *labelOfSubsets
  # The operator may add a missing subset, stable or canary.
  - expression: >-
      dyn(variables.subsets).all(i, subset, i < size(variables.oldSubsets) ||
        size(subset) == 2 && subset.name in variables.tracks &&
        !variables.oldSubsets.exists(old, old.name == subset.name) &&
        subset.labels.all(key, key == 'hotupgrade.io/revision'))
    message: *labelOfSubsets
---
{{ include "hotupgrade.binding" (dict "root" . "policy" "destination-rules") }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ include "hotupgrade.operator" . }}-http-routes
  labels:
    {{- include "hotupgrade.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [gateway.networking.k8s.io]
      apiVersions: ["*"]
      operations: [UPDATE]
      resources: [httproutes, "httproutes/*", grpcroutes, "grpcroutes/*"]
      scope: Namespaced
  matchConditions:
  {{- include "hotupgrade.byTheOperator" . | nindent 2 }}
  variables:
  - name: rules
    expression: object.spec.?rules.orValue([])
  - name: oldRules
    expression: oldObject.spec.?rules.orValue([])
  validations:
  {{- include "hotupgrade.noSubresource" "an HTTPRoute's status" | nindent 2 }}
  {{- include "hotupgrade.onlyRecord" "an HTTPRoute's" | nindent 2 }}
  - expression: >-
      dyn(object.spec).all(key, value, key == 'rules' ||
        key in oldObject.spec && value == oldObject.spec[key]) &&
      dyn(oldObject.spec).all(key, key in object.spec)
    message: &weightsOfBackends the operator may change of an HTTPRoute only weights of backends
  - expression: >-
      size(variables.rules) == size(variables.oldRules) && dyn(variables.rules).all(i, rule,
        size(rule) == size(variables.oldRules[i]) && rule.all(key, value,
          key in variables.oldRules[i] && (key == 'backendRefs' || value == variables.oldRules[i][key])))
    message: *weightsOfBackends
  - expression: >-
      dyn(variables.rules).all(i, rule, !has(rule.backendRefs) ||
        size(rule.backendRefs) == size(variables.oldRules[i].backendRefs) && rule.backendRefs.all(j, backend,
          backend.all(key, value, key == 'weight' ||
            key in variables.oldRules[i].backendRefs[j] && value == variables.oldRules[i].backendRefs[j][key]) &&
          variables.oldRules[i].backendRefs[j].all(key, key == 'weight' || key in backend)))
    message: *weightsOfBackends
---
{{ include "hotupgrade.binding" (dict "root" . "policy" "http-routes") }}
---
# The operator may narrow the selector of a Service only if its owner set the label hotupgrade.io/name.
# Otherwise it could disconnect any Service of the cluster from its pods.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ include "hotupgrade.operator" . }}-services
  labels:
    {{- include "hotupgrade.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [""]
      apiVersions: [v1]
      operations: [UPDATE]
      resources: [services, "services/*"]
      scope: Namespaced
  matchConditions:
  {{- include "hotupgrade.byTheOperator" . | nindent 2 }}
  variables:
  - name: selector
    expression: object.spec.?selector.orValue({})
  - name: oldSelector
    expression: oldObject.spec.?selector.orValue({})
  validations:
  {{- include "hotupgrade.noSubresource" "a Service's status" | nindent 2 }}
  {{- include "hotupgrade.noMetadata" "a Service's" | nindent 2 }}
  - expression: >-
      dyn(object.spec).all(key, value, key == 'selector' ||
        key in dyn(oldObject.spec) && value == dyn(oldObject.spec)[key]) &&
      dyn(oldObject.spec).all(key, key in dyn(object.spec)) &&
      object.?status == oldObject.?status
    message: &revisionOfSelector the operator may change of a Service only hotupgrade.io/revision of its selector
  - expression: >-
      variables.selector.all(key, value, key == 'hotupgrade.io/revision' ||
        key in variables.oldSelector && value == variables.oldSelector[key]) &&
      variables.oldSelector.all(key, key == 'hotupgrade.io/revision' || key in variables.selector) &&
      size(variables.oldSelector) > 0
    message: *revisionOfSelector
  - expression: >-
      variables.selector[?'hotupgrade.io/revision'] == variables.oldSelector[?'hotupgrade.io/revision'] ||
      !('hotupgrade.io/revision' in variables.selector) ||
      'hotupgrade.io/name' in oldObject.metadata.?labels.orValue({})
    message: the operator may narrow only the selector of a Service with the label hotupgrade.io/name
---
{{ include "hotupgrade.binding" (dict "root" . "policy" "services") }}
