# Restrict the operator to what holds an autoscaler and restores it, which RBAC cannot. A stolen token of
# the operator can therefore not change limits or metrics. They apply even if the chart does not let the
# operator patch autoscalers.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ include "hotupgrade.operator" . }}-horizontal-pod-autoscalers
  labels:
    {{- include "hotupgrade.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [autoscaling]
      apiVersions: [v2]  # requests in other versions are converted
      operations: [UPDATE]
      resources: [horizontalpodautoscalers, "horizontalpodautoscalers/*"]
      scope: Namespaced
  matchConditions:
  {{- include "hotupgrade.byTheOperator" . | nindent 2 }}
  variables:
  - name: directions
    expression: "['scaleUp', 'scaleDown']"
  - name: behavior
    expression: object.spec.?behavior.orValue({})
  - name: oldBehavior
    expression: oldObject.spec.?behavior.orValue({})
  validations:
  {{- include "hotupgrade.noSubresource" "a HorizontalPodAutoscaler's status" | nindent 2 }}
  {{- include "hotupgrade.onlyHold" (dict "object" "a HorizontalPodAutoscaler's" "annotations" (list "hotupgrade.io/autoscaling")) | nindent 2 }}
  - expression: >-
      dyn(object.spec).all(key, value, key == 'behavior' ||
        key in dyn(oldObject.spec) && value == dyn(oldObject.spec)[key]) &&
      dyn(oldObject.spec).all(key, key == 'behavior' || key in dyn(object.spec))
    message: &policies the operator may change of a HorizontalPodAutoscaler only selectPolicy in its behavior
  # If there was no behavior, the operator adds one, and removes it later.
  - expression: >-
      size(variables.behavior) == 0 || size(variables.oldBehavior) == 0 ||
      variables.directions.all(direction,
        dyn(variables.behavior[direction]).all(key, value, key == 'selectPolicy' ||
          key in variables.oldBehavior[direction] && value == variables.oldBehavior[direction][key]) &&
        dyn(variables.oldBehavior[direction]).all(key, key == 'selectPolicy' ||
          key in variables.behavior[direction]))
    message: *policies
  - expression: >-
      'hotupgrade.io/held' in oldObject.metadata.?labels.orValue({}) ||
      variables.directions.all(direction,
        variables.behavior[?direction].?selectPolicy.orValue('') == 'Disabled')
    message: the operator may only disable a HorizontalPodAutoscaler that it does not hold
---
{{ include "hotupgrade.binding" (dict "root" . "policy" "horizontal-pod-autoscalers") }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ include "hotupgrade.operator" . }}-scaled-objects
  labels:
    {{- include "hotupgrade.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [keda.sh]
      apiVersions: ["*"]
      operations: [UPDATE]
      resources: [scaledobjects, "scaledobjects/*"]
      scope: Namespaced
  matchConditions:
  {{- include "hotupgrade.byTheOperator" . | nindent 2 }}
  validations:
  {{- include "hotupgrade.noSubresource" "a ScaledObject's status" | nindent 2 }}
  {{- include "hotupgrade.onlyHold" (dict "object" "a ScaledObject's" "annotations" (list "hotupgrade.io/autoscaling" "autoscaling.keda.sh/paused")) | nindent 2 }}
  - expression: object.spec == oldObject.spec
    message: the operator may not change a ScaledObject's spec
---
{{ include "hotupgrade.binding" (dict "root" . "policy" "scaled-objects") }}
