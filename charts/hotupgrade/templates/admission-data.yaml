# Like admission-version.yaml, but for what the status of the HotUpgrade says: for a workload that has no
# record, such as one of a custom kind, and for an app whose data a named version may have migrated.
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
  - name: needs-a-named-version
    expression: >-
      params != null && has(params.spec.artifact) && (
      params.?status.?dataRevision.orValue('') != '' ? params.spec.?handoff.?goBack.orValue('Auto') != 'Always' :
      params.?status.?unrecordedRevision.orValue('') != '' && params.spec.?newPods.?onFetchFailure.orValue('Wait') != 'BootImage')
  {{- include "hotupgrade.notOfTheOperator" . | nindent 2 }}
  variables:
  - name: record
    expression: object.metadata.?annotations[?'hotupgrade.io/injected'].orValue('')
  - name: wayOut
    expression: >-
      params.?status.?dataRevision.orValue('') == '' ?
      'to start the older program of its image instead, set spec.newPods.onFetchFailure to BootImage in the HotUpgrade' :
      'the program of its image could damage the newer data; if it can read them, set spec.handoff.goBack to Always in the ' +
      'HotUpgrade, and remove the annotation hotupgrade.io/data-version from the workload'
  validations:
  - expression: >-
      variables.record != '' && !variables.record.contains('"withoutSpec":true') &&
      !variables.record.contains('"suspended":true')
    message: the operator of hotupgrade cannot give this pod its named version now
    messageExpression: "'the operator of hotupgrade cannot give this pod its named version now; ' + variables.wayOut"
  # Pods of Jobs and of other workloads rightly get no version. Only the webhook can tell them from
  # those of a ReplicaSet that the Deployment has adopted.
  - expression: >-
      !variables.record.contains('"refused":"') || variables.record.contains('"notMember":true')
    message: this pod cannot get its named version
    messageExpression: "'this pod cannot get its named version: ' + variables.record + '; ' + variables.wayOut"
---
{{ include "hotupgrade.binding" (dict "root" . "policy" "data") }}
  paramRef:
    selector: {}  # every HotUpgrade of the request's namespace
    parameterNotFoundAction: Allow
