{{- if .Values.images.follow }}
{{- $controllers := dict }}
{{- range include "hotupgrade.workloads" . | fromYamlArray }}
{{- $_ := set $controllers .kind .controller }}
{{- end }}
{{- range $kind, $controller := $controllers }}
{{- $policy := printf "%s-rejected" (lower $kind) }}
---
# After a rollback, the webhook gives new pods the good image. It fails open, and a pod with the rejected
# image could then migrate the data. Its successor would start the good image on that data. So this
# policy keeps the hold of an app with data. Another image, an undo and the removal of the label all
# go through without the operator.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ include "hotupgrade.operator" $ }}-{{ $policy }}
  labels:
    {{- include "hotupgrade.labels" $ | nindent 4 }}
spec:
  failurePolicy: Ignore  # an error must not keep the pods of other workloads from starting
  paramKind: {apiVersion: apps/v1, kind: {{ $kind }}}
  matchConstraints:
    {{- if $.Values.namespaces }}
    namespaceSelector: {{ include "hotupgrade.namespaceSelector" $ }}
    {{- end }}
    objectSelector:
      matchExpressions:
      - {key: hotupgrade.io/name, operator: Exists}
    resourceRules:
    {{- if eq $kind "Deployment" }}
    - apiGroups: [apps]
      apiVersions: [v1]
      operations: [CREATE, UPDATE]
      resources: [replicasets]
    {{- else }}
    - apiGroups: [""]
      apiVersions: [v1]
      operations: [CREATE{{ if eq $kind "StatefulSet" }}, DELETE{{ end }}]
      resources: [pods]
    {{- end }}
      scope: Namespaced
  matchConditions:
  - name: by-the-controller
    expression: >-
      request.userInfo.username in
      ['system:kube-controller-manager', 'system:serviceaccount:kube-system:{{ $controller }}-controller']
  - name: of-this-workload
    expression: >-
      params != null && (request.operation == 'DELETE' ? oldObject : object).metadata.?ownerReferences.orValue([]).exists(owner,
      owner.uid == params.metadata.uid)
  # The garbage collector may have the controller's user, and must be able to delete the pods.
  - name: not-being-deleted
    expression: params != null && !has(params.metadata.deletionTimestamp)
  - name: rolled-back-with-data
    expression: params != null && 'hotupgrade.io/hold-guarded' in params.metadata.?annotations.orValue({})
  variables:
  - name: hold
    expression: params.metadata.?annotations[?'hotupgrade.io/hold'].orValue('')
  # Empty if a user has set another image since.
  - name: rejected
    expression: >-
      params.spec.template.spec.containers.filter(each,
        variables.hold.startsWith('{"container":"' + each.name + '","image":"' + each.image + '"') &&
        !variables.hold.contains('"goodImage":"' + each.image + '"'))
  validations:
  {{- $advice := printf "the image was rolled back, and the operator of hotupgrade does not answer; set another image, or remove the label hotupgrade.io/held from the %s to roll this one out" $kind }}
  {{- if eq $kind "Deployment" }}
  - expression: >-
      object.spec.replicas <= (oldObject == null ? 0 : oldObject.spec.replicas) ||
      !object.spec.template.spec.containers.exists(own,
        variables.rejected.exists(held, held.name == own.name && held.image == own.image))
    message: {{ $advice | quote }}
  # Without surge, the controller stops the old pods first, and their successors would be refused.
  - expression: >-
      variables.rejected.size() == 0 || oldObject == null ||
      oldObject.spec.replicas < params.spec.replicas || object.spec.replicas >= params.spec.replicas
    message: {{ $advice | quote }}
  {{- else }}
  - expression: >-
      request.operation == 'DELETE' || !object.spec.containers.exists(own,
        variables.rejected.exists(held, held.name == own.name && held.image == own.image))
    message: {{ $advice | quote }}
  {{- end }}
  {{- if eq $kind "StatefulSet" }}
  # A running pod stays, because its successor would be refused. As may_delete in admission/holds/held_controllers.py.
  - expression: >-
      request.operation != 'DELETE' || variables.rejected.size() == 0 ||
      has(oldObject.metadata.deletionTimestamp) ||
      oldObject.?status.?phase.orValue('') in ['Failed', 'Succeeded'] ||
      oldObject.?status.?conditions.orValue([]).exists(each, each.type == 'DisruptionTarget' && each.status == 'True') ||
      [int(oldObject.metadata.name.substring(params.metadata.name.size() + 1)) - params.spec.?ordinals.?start.orValue(0)].all(index,
        index < 0 || index >= params.spec.replicas)
    message: {{ $advice | quote }}
  {{- end }}
---
{{ include "hotupgrade.binding" (dict "root" $ "policy" $policy) }}
  paramRef:
    selector:
      matchExpressions:
      - {key: hotupgrade.io/held, operator: Exists}
    parameterNotFoundAction: Allow
{{- end }}
{{- end }}
