{{- if .Values.images.whole }}
{{- range $kind := include "hotupgrade.kinds" . | splitList ", " }}
{{- $policy := printf "%s-images" (lower $kind) }}
---
# The operator may give a running pod only an image that the pod or its {{ $kind }} names. A policy
# cannot look up a tag, so a name without a digest stands for every image of its repository.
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
  variables:
  {{- include "hotupgrade.pair" $ | nindent 2 }}
  # A keeper has the agent's image, which is not for the app.
  - name: runners
    expression: >-
      variables.pair.filter(each, !each.?volumeMounts.orValue([]).exists(mount, mount.name == 'hotupgrade-no-token'))
  - name: wanted
    expression: >-
      object.spec.containers.filter(each,
        !oldObject.spec.containers.exists(old, old.name == each.name && old.image == each.image)).map(each, each.image)
  # The webhook writes the hold. The operator may only remove it.
  - name: good
    expression: >-
      [{{ include "hotupgrade.record" $ }}.split('"goodImage":"')].
        filter(parts, parts.size() > 1).map(parts, parts[1].split('"')[0])
  - name: named
    expression: >-
      params.spec.template.spec.containers.filter(each, each.name == variables.pair[0].name).map(each, each.image) +
      variables.good + variables.runners.map(each, each.image) +
      variables.pair[0].env.filter(each, each.name == 'HOTUPGRADE_IMAGE').map(each, each.?value.orValue(''))
  validations:
  - expression: >-
      variables.wanted.all(image, variables.pair.size() == 2 && variables.named.exists(known,
        (!known.contains('@') || image.endsWith('@' + known.split('@')[1])) &&
        [[string(image), string(known)].map(each, each.split('@')[0]).map(name,
          name.lastIndexOf(':') > name.lastIndexOf('/') ? name.substring(0, name.lastIndexOf(':')) : name)].
        all(repositories, repositories[0] == repositories[1])))
    message: the operator may set only an image that the pod or its {{ $kind }} names
  - expression: >-
      variables.pair.all(old, variables.runners.exists(each, each.name == old.name) ||
        object.spec.containers.exists(each, each.name == old.name && each.image == old.image))
    message: the operator may not change the image of a keeper
---
{{ include "hotupgrade.binding" (dict "root" $ "policy" $policy) }}
  paramRef:
    selector: {}  # every {{ $kind }} of the request's namespace: the operator may remove the label of a hold
    parameterNotFoundAction: Allow  # Deny would apply before matchConditions, so to every user
{{- end }}
{{- end }}
