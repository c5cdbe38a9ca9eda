{{- if and .Values.images.follow .Values.images.versionLabels }}
{{- range $kind := include "hotupgrade.kinds" . | splitList ", " }}
{{- $policy := printf "%s-labels" (lower $kind) }}
---
# A label such as `version` may be all that tells two workloads apart. So the operator may give a
# running pod only the value that the template of its own {{ $kind }} has.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ include "hotupgrade.operator" $ }}-{{ $policy }}
  labels:
    {{- include "hotupgrade.labels" $ | nindent 4 }}
spec:
  failurePolicy: Fail
  paramKind: {apiVersion: apps/v1, kind: {{ $kind }}}
  matchConstraints:
    objectSelector:
      matchExpressions:
      - {key: hotupgrade.io/name, operator: Exists}
    resourceRules:
    - apiGroups: [""]
      apiVersions: [v1]
      operations: [UPDATE]
      resources: [pods]
      scope: Namespaced
  matchConditions:
    {{- include "hotupgrade.byTheOperator" $ | nindent 4 }}
    {{- include "hotupgrade.ofThisWorkload" $kind | nindent 4 }}
  validations:
  - expression: >-
      {{ include "hotupgrade.versionLabels" $ }}.all(key,
        object.metadata.?labels[?key] == oldObject.metadata.?labels[?key] ||
        object.metadata.?labels[?key] == params.spec.template.metadata.?labels[?key])
    message: the operator may give a pod only the version labels of its {{ $kind }}'s template
---
{{ include "hotupgrade.binding" (dict "root" $ "policy" $policy) }}
  paramRef:
    selector: {}  # every {{ $kind }} of the request's namespace: the operator may remove the label of a hold
    parameterNotFoundAction: Allow  # Deny would apply before matchConditions, so to every user
{{- end }}
---
# The same for the pods that a ReplicaSet creates. One keeps the template from before the hold, for
# `kubectl rollout undo`.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ include "hotupgrade.operator" . }}-replica-set-labels
  labels:
    {{- include "hotupgrade.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  paramKind: {apiVersion: apps/v1, kind: Deployment}
  matchConstraints:
    objectSelector:
      matchExpressions:
      - {key: hotupgrade.io/name, operator: Exists}
    resourceRules:
    - apiGroups: [apps]
      apiVersions: [v1]
      operations: [CREATE, UPDATE]
      resources: [replicasets]
      scope: Namespaced
  matchConditions:
    {{- include "hotupgrade.byTheOperator" . | nindent 4 }}
    - name: of-this-deployment
      expression: params != null && object.metadata.?ownerReferences.orValue([]).exists(owner, owner.uid == params.metadata.uid)
  variables:
  - name: labels
    expression: object.spec.template.metadata.?labels.orValue({})
  # The webhook writes the hold. The operator may only remove it.
  - name: former
    expression: >-
      [{{ include "hotupgrade.record" $ }}.split('"formerLabels":{')].
        filter(parts, parts.size() > 1).map(parts, parts[1].split('}')[0])
  validations:
  - expression: >-
      {{ include "hotupgrade.versionLabels" . }}.all(key,
        variables.labels[?key] == params.spec.template.metadata.?labels[?key] ||
        request.operation == 'UPDATE' && variables.labels[?key] == oldObject.spec.template.metadata.?labels[?key] ||
        variables.former.exists(text,
          text.contains('"' + key + '":' + (key in variables.labels ? '"' + variables.labels[key] + '"' : 'null'))))
    message: the operator may give a ReplicaSet only the version labels that its Deployment has, or had before the hold
---
{{ include "hotupgrade.binding" (dict "root" . "policy" "replica-set-labels") }}
  paramRef:
    selector: {}  # every Deployment of the request's namespace
    parameterNotFoundAction: Allow
{{- end }}
