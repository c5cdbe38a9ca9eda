{{- range $kind := list "Deployment" "ReplicaSet" "StatefulSet" "DaemonSet" }}
{{- $policy := printf "%s-restored" (lower $kind) }}
---
# admission-data.yaml reads the status of the HotUpgrade, and a restore drops that. Until the operator
# has written it again, only the annotation of this {{ $kind }} says that a named version has the data.
{{- if eq $kind "ReplicaSet" }}
# A restore creates it before its Deployment, whose policy applies once that has adopted it.
{{- else }}
# The operator then puts the workload's new UID into the annotation, which ends this policy's part.
{{- end }}
# A copied manifest looks the same and may never get a HotUpgrade, so the webhook's answer is enough.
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
    - apiGroups: [""]
      apiVersions: [v1]
      operations: [CREATE]
      resources: [pods]
      scope: Namespaced
  matchConditions:
  - name: of-this-workload
    expression: >-
      params != null && object.metadata.?ownerReferences.orValue([]).exists(owner,
      {{- if eq $kind "Deployment" }}
      owner.kind == 'ReplicaSet' &&
      owner.name == params.metadata.name + '-' + object.metadata.labels[?'pod-template-hash'].orValue(''))
      {{- else }}
      owner.uid == params.metadata.uid)
      {{- end }}
  - name: restored-with-a-named-version
    expression: >-
      params != null && 'hotupgrade.io/data-version' in params.metadata.?annotations.orValue({}) &&
      {{- if eq $kind "ReplicaSet" }}
      params.metadata.?ownerReferences.orValue([]).size() == 0
      {{- else }}
      !params.metadata.annotations['hotupgrade.io/data-version'].contains(params.metadata.uid)
      {{- end }}
  # Its dry runs only show what admission makes of a pod.
  - name: not-created-by-the-operator
    expression: request.userInfo.username != 'system:serviceaccount:{{ $.Release.Namespace }}:{{ include "hotupgrade.serviceAccount" $ }}'
  variables:
  - name: record
    expression: object.metadata.?annotations[?'hotupgrade.io/injected'].orValue('')
  validations:
  # A webhook that has read the annotation may rightly give no version, for example to a newer image.
  - expression: >-
      variables.record.contains('"notMember":true') || variables.record != '' &&
      !variables.record.contains('"refused":"') && !variables.record.contains('"withoutOwner":true')
    message: >-
      this {{ $kind }} was restored or copied, and the program of its image could damage the data of a named
      version; its pods start when the operator of hotupgrade can inject them; if that program can
      read the data, remove the annotation hotupgrade.io/data-version from the {{ $kind }}
---
{{ include "hotupgrade.binding" (dict "root" $ "policy" $policy) }}
  paramRef:
    {{- if eq $kind "ReplicaSet" }}
    selector:  # each selected object costs an evaluation for each new pod, and ReplicaSets are many
      matchExpressions:
      - {key: hotupgrade.io/restored, operator: Exists}
    {{- else }}
    selector: {}  # every {{ $kind }} of the request's namespace
    {{- end }}
    parameterNotFoundAction: Allow
{{- end }}
