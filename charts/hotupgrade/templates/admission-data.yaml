# Only the webhook gives a named version to a new pod, and it fails open. Such a pod would start the older
# program of its image, on data that the named version may have migrated. So it is not created, and its
# controller tries again. The policy reads the HotUpgrade, so a user can end this without the operator.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ include "hotupgrade.operator" . }}-data
  labels:
    {{- include "hotupgrade.labels" . | nindent 4 }}
spec:
  failurePolicy: Ignore  # the pods of other workloads must also start without the CRD
  paramKind: {apiVersion: hotupgrade.io/v1alpha1, kind: HotUpgrade}
  matchConstraints:
    {{- if .Values.namespaces }}
    namespaceSelector: {{ include "hotupgrade.namespaceSelector" . }}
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
  - name: of-this-hot-upgrade
    expression: params != null && object.metadata.labels['hotupgrade.io/name'] == params.metadata.name
  - name: a-named-version-has-the-data
    expression: >-
      params != null && params.?status.?dataRevision.orValue('') != '' &&
      has(params.spec.artifact) && params.spec.?handoff.?goBack.orValue('Auto') != 'Always'
  # Its pods only check images.
  - name: not-created-by-the-operator
    expression: request.userInfo.username != 'system:serviceaccount:{{ .Release.Namespace }}:{{ include "hotupgrade.serviceAccount" . }}'
  variables:
  - name: record
    expression: object.metadata.?annotations[?'hotupgrade.io/injected'].orValue('')
  validations:
  - expression: >-
      variables.record != '' && !variables.record.contains('"withoutSpec":true') &&
      !variables.record.contains('"suspended":true')
    message: >-
      the operator of hotupgrade cannot give this pod its named version now, and the program of its image
      could damage the newer data; if that program can read the data, set spec.handoff.goBack to Always
      in the HotUpgrade
  # Pods of Jobs and of other workloads rightly get no version. Only the webhook can tell them from
  # those of a ReplicaSet that the Deployment has adopted.
  - expression: >-
      !variables.record.contains('"refused":"') || variables.record.contains('"notMember":true')
    message: this pod cannot get its named version, and the program of its image could damage the newer data
    messageExpression: >-
      'this pod cannot get its named version, and the program of its image could damage the newer data; ' +
      'remove the cause, or set spec.handoff.goBack to Always in the HotUpgrade: ' + variables.record
---
{{ include "hotupgrade.binding" (dict "root" . "policy" "data") }}
  paramRef:
    selector: {}  # every HotUpgrade of the request's namespace
    parameterNotFoundAction: Allow
