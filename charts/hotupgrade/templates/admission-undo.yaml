{{- if .Values.images.follow }}
# After an undo, a controller takes the pods that were upgraded hot for up to date, because their labels still
# name the good template. The webhook keeps observedGeneration behind until they are back, and it fails open.
# Without this policy, `kubectl rollout status` would then succeed while the undone version serves.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ include "hotupgrade.operator" . }}-undo
  labels:
    {{- include "hotupgrade.labels" . | nindent 4 }}
spec:
  failurePolicy: Ignore
  matchConstraints:
    {{- if .Values.namespaces }}
    namespaceSelector: {{ include "hotupgrade.namespaceSelector" . }}
    {{- end }}
    objectSelector:
      matchExpressions:
      - {key: hotupgrade.io/held, operator: Exists}
    resourceRules:
    - apiGroups: [apps]
      apiVersions: [v1]
      operations: [UPDATE]
      resources: [{{ include "hotupgrade.statusResources" . }}]
      scope: Namespaced
  matchConditions:
  - name: an-upgrade-has-begun
    expression: >-
      ['hotupgrade.io/hold', 'hotupgrade.io/hold-state'].all(key, key in object.metadata.?annotations.orValue({}))
  - name: reports-the-last-change
    expression: >-
      object.status.?observedGeneration.orValue(0) >= object.metadata.generation &&
      oldObject.status.?observedGeneration.orValue(0) < object.metadata.generation
  - name: without-old-pods
    expression: >-
      dyn(object.status).?updatedReplicas.orValue(0) >= dyn(object.status).?replicas.orValue(0) &&
      dyn(object.status).?updatedNumberScheduled.orValue(0) >= dyn(object.status).?currentNumberScheduled.orValue(0)
  variables:
  - name: hold
    expression: object.metadata.annotations['hotupgrade.io/hold']
  validations:
  - expression: >-
      !object.spec.template.spec.containers.exists(each,
        variables.hold.startsWith('{"container":"' + each.name + '"') &&
        variables.hold.contains('"goodImage":"' + each.image + '"') &&
        !variables.hold.contains('"image":"' + each.image + '"'))
    message: >-
      pods may still run the undone image, and the operator of hotupgrade does not answer; to go on without it,
      remove the label hotupgrade.io/held from the workload, and restart its pods
---
{{ include "hotupgrade.binding" (dict "root" . "policy" "undo") }}
{{- end }}
