{{- if .Values.images.follow }}
# The operator may replace pods only while their workload's rollout is held, which takes a user's change of its template:
# it scales the ReplicaSets of a Deployment, and deletes pods. It may also delete a pod whose agent or launcher
# cannot start, so that the next one is created without them, and a Deployment's pod that has no agent.
{{- range $kind := include "hotupgrade.kinds" . | splitList ", " }}
{{- $policy := printf "replace-%s" (lower $kind) }}
{{- $scales := eq $kind "Deployment" }}
---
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
    resourceRules:
    - apiGroups: [""]
      apiVersions: [v1]
      operations: [DELETE]
      resources: [pods]
      scope: Namespaced
    {{- if $scales }}
    - apiGroups: [apps]
      apiVersions: [v1]
      operations: [UPDATE]
      resources: [replicasets]
      scope: Namespaced
    {{- end }}
  matchConditions:
    {{- include "hotupgrade.byTheOperator" $ | nindent 4 }}
    - name: of-this-workload
      expression: >-
        params != null && oldObject.metadata.?ownerReferences.orValue([]).exists(owner,
          {{- if $scales }}
          owner.kind == 'ReplicaSet' && (
            owner.name == params.metadata.name + '-' + oldObject.metadata.?labels[?'pod-template-hash'].orValue('') ||
            params.spec.template.metadata.?labels[?'hotupgrade.io/name'] == oldObject.metadata.?labels[?'hotupgrade.io/name']) ||
          {{- end }}
          owner.uid == params.metadata.uid)
  validations:
  {{- if $scales }}
  - expression: >-
      request.operation == 'DELETE' || dyn(object.spec).?replicas == dyn(oldObject.spec).?replicas ||
      'hotupgrade.io/held' in params.metadata.?labels.orValue({}) &&
      (dyn(object.spec).replicas <= params.spec.replicas || dyn(object.spec).replicas < dyn(oldObject.spec).replicas)
    message: the operator may not scale a ReplicaSet, except up to the replicas of a held Deployment
  {{- end }}
  - expression: >-
      request.operation != 'DELETE' || 'hotupgrade.io/held' in params.metadata.?labels.orValue({}) ||
      {{- if $scales }}
      !dyn(oldObject.spec).?initContainers.orValue([]).exists(each, each.name == 'hotupgrade-agent') ||
      {{- end }}
      dyn(oldObject).?status.?phase.orValue('') == 'Pending' && dyn(oldObject).?status.?initContainerStatuses.orValue([]).exists(each,
        each.name == 'hotupgrade-agent' && each.?state.?waiting.?reason.orValue('').matches('Image|CrashLoopBackOff')) ||
      dyn(oldObject).?status.?containerStatuses.orValue([]).exists(each, !each.?state.?running.hasValue() &&
        [each.?state.?waiting.?message, each.?state.?terminated.?message, each.?lastState.?terminated.?message].exists(
          text, text.orValue('').contains('/hotupgrade/store/bin/hotupgrade-launcher')))
    message: the operator may delete pods of a {{ $kind }} only while its rollout is held
---
{{ include "hotupgrade.binding" (dict "root" $ "policy" $policy) }}
  paramRef:
    selector: {}  # every {{ $kind }} of the request's namespace
    parameterNotFoundAction: Allow
{{- end }}
{{- end }}
