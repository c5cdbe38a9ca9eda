# Restricts which parts of a pod the operator may patch, which RBAC cannot. A stolen token of the
# operator can therefore not change a pod's spec, status or other labels. With images.whole, it can
# change two images in the spec, and those of init containers with the app's image.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ include "hotupgrade.operator" . }}-pods
  labels:
    {{- include "hotupgrade.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [""]
      apiVersions: [v1]
      operations: [UPDATE]
      # RBAC does not grant the subresource, but the policy does not rely on that.
      resources: [pods, pods/status]
      scope: Namespaced
  matchConditions:
  - name: by-the-operator
    expression: request.userInfo.username == 'system:serviceaccount:{{ .Release.Namespace }}:{{ include "hotupgrade.serviceAccount" . }}'
  variables:
  - name: labels
    expression: object.metadata.?labels.orValue({})
  - name: oldLabels
    expression: oldObject.metadata.?labels.orValue({})
  - name: annotations
    expression: object.metadata.?annotations.orValue({})
  - name: oldAnnotations
    expression: oldObject.metadata.?annotations.orValue({})
  - name: versionLabels
    expression: >-
      ({{ .Values.images.follow }} && 'hotupgrade.io/name' in variables.oldLabels ?
        ['app.kubernetes.io/version', 'helm.sh/chart'] : [])
      {{- if and .Values.images.follow .Values.images.versionLabels }} + (
      {{- include "hotupgrade.ofAWorkload" . | nindent 6 }} ?
        {{ include "hotupgrade.versionLabels" . }} : [])
      {{- end }}
  # A pod of an enabled Deployment leaves its ReplicaSet until a successor is ready, and then returns.
  # That is only for one without an agent, or one that was created before its HotUpgrade.
  - name: detaches
    expression: >-
      'hotupgrade.io/name' in variables.oldLabels && 'pod-template-hash' in variables.oldLabels &&
      !('pod-template-hash' in variables.labels) &&
      (!oldObject.spec.?initContainers.orValue([]).exists(each, each.name == 'hotupgrade-agent') ||
        variables.oldAnnotations[?'hotupgrade.io/injected'].orValue('').contains('"withoutSpec":true')) &&
      variables.labels[?'hotupgrade.io/detached-from'] == variables.oldLabels[?'pod-template-hash']
  - name: attaches
    expression: >-
      'hotupgrade.io/name' in variables.oldLabels && !('pod-template-hash' in variables.oldLabels) &&
      variables.labels[?'pod-template-hash'] == variables.oldLabels[?'hotupgrade.io/detached-from']
{{- if .Values.images.whole }}
  {{- include "hotupgrade.pair" . | nindent 2 }}
  {{- include "hotupgrade.rerun" . | nindent 2 }}
  - name: specs
    expression: "[dyn(object.spec), dyn(oldObject.spec)]"
  - name: changed
    expression: object.spec.containers.filter(each, !oldObject.spec.containers.exists(old, old == each))
  validations:
  # The API server refuses a change of a container's other fields.
  - expression: >-
      variables.specs.all(one, variables.specs.all(other,
        one.all(key, key in ['containers', 'initContainers'] || key in other && one[key] == other[key]))) &&
      variables.changed.all(each, variables.pair.size() == 2 && variables.pair.exists(old, old.name == each.name))
    message: the operator may not change a pod's spec, except for the image of the app's container and of its twin
  - expression: >-
      object.spec.?initContainers.orValue([]).all(init, oldObject.spec.initContainers.exists(old, old == init) ||
        variables.rerun.exists(old, old.name == init.name) &&
        {{ include "hotupgrade.repositories" "[init.image]" }}[0] in variables.repositories)
    message: the operator may change the image of an init container only within the app's repository
  - expression: >-
      variables.changed.size() <= 1 && variables.changed.all(each, each.image.matches('^[^@]+@sha256:[0-9a-f]{64}$'))
    message: the operator may change one image at a time, to one with a digest
  # admission-whole-images.yaml compares the image with the template of such a workload.
  - expression: >-
      variables.changed.size() == 0 ||
      {{- include "hotupgrade.ofAWorkload" . | nindent 6 }}
    {{- $kinds := include "hotupgrade.kinds" . | splitList ", " }}
    message: the operator may change images only in pods of a {{ initial $kinds | join ", " }} or {{ last $kinds }} with a HotUpgrade
{{- else }}
  validations:
  - expression: object.spec == oldObject.spec
    message: the operator may not change a pod's spec
{{- end }}
  - expression: object.?status == oldObject.?status
    message: the operator may not change a pod's status
  # The garbage collector would delete a pod whose owner has another name or UID.
  - expression: >-
      (object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences || variables.detaches &&
        object.metadata.?ownerReferences.orValue([]).all(owner, !owner.?controller.orValue(false)) &&
        object.metadata.?ownerReferences.orValue([]).map(owner, [owner.apiVersion, owner.kind, owner.name, owner.uid]) ==
        oldObject.metadata.?ownerReferences.orValue([]).map(owner, [owner.apiVersion, owner.kind, owner.name, owner.uid])) &&
      object.metadata.?finalizers == oldObject.metadata.?finalizers
    message: the operator may not change a pod's owners or finalizers
  - expression: variables.annotations[?'hotupgrade.io/injected'] == variables.oldAnnotations[?'hotupgrade.io/injected']
    message: the operator may not change the record of a pod's injection
  # Otherwise the pod could return to another ReplicaSet.
  - expression: >-
      variables.detaches ||
      variables.labels[?'hotupgrade.io/detached-from'] == variables.oldLabels[?'hotupgrade.io/detached-from']
    message: the operator may set the label hotupgrade.io/detached-from only to the hash that it removes
  # Users set hotupgrade.io/name: it is the HotUpgrade that the pod belongs to.
  - expression: >-
      variables.labels.all(key,
        key.startsWith('hotupgrade.io/') && key != 'hotupgrade.io/name' || key == 'controller-revision-hash' ||
        key in variables.versionLabels || key == 'pod-template-hash' && variables.attaches ||
        key in variables.oldLabels && variables.labels[key] == variables.oldLabels[key]) &&
      variables.oldLabels.all(key,
        key.startsWith('hotupgrade.io/') && key != 'hotupgrade.io/name' ||
        key == 'pod-template-hash' && variables.detaches ||
        key == 'pod-template-generation' && 'hotupgrade.io/name' in variables.oldLabels ||
        key in variables.versionLabels || key in variables.labels)
    message: the operator may change only labels of hotupgrade.io and controller-revision-hash, and not hotupgrade.io/name; in an enabled pod also the version labels, and those that tie it to its template
  - expression: >-
      variables.annotations.all(key,
        key.startsWith('hotupgrade.io/') ||
        key == 'controller.kubernetes.io/pod-deletion-cost' && variables.detaches ||
        key in variables.oldAnnotations && variables.annotations[key] == variables.oldAnnotations[key] ||
        {{- include "hotupgrade.ofAWebhook" "'hotupgrade.io/name' in variables.oldLabels" | nindent 8 }}) &&
      variables.oldAnnotations.all(key,
        key.startsWith('hotupgrade.io/') || key in variables.annotations)
    message: the operator may change only annotations of hotupgrade.io
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ include "hotupgrade.operator" . }}-pods
  labels:
    {{- include "hotupgrade.labels" . | nindent 4 }}
spec:
  policyName: {{ include "hotupgrade.operator" . }}-pods
  validationActions: [Deny, Audit]
---
# The operator may change only one annotation in a workload's pod template, to start a rolling update.
# It may begin only a hold that the webhook has prepared for a user's new image, and cannot write its record.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ include "hotupgrade.operator" . }}-workloads
  labels:
    {{- include "hotupgrade.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [apps]
      apiVersions: [v1]
      operations: [UPDATE]
      resources: [{{ include "hotupgrade.resources" . }}, "*/scale", "*/status"]
      scope: Namespaced
  matchConditions:
  - name: by-the-operator
    expression: request.userInfo.username == 'system:serviceaccount:{{ .Release.Namespace }}:{{ include "hotupgrade.serviceAccount" . }}'
  variables:
  - name: annotations
    expression: object.spec.template.metadata.?annotations.orValue({})
  - name: oldAnnotations
    expression: oldObject.spec.template.metadata.?annotations.orValue({})
  - name: enabled
    expression: >-
      'hotupgrade.io/name' in oldObject.spec.template.metadata.?labels.orValue({}) ||
      'hotupgrade.io/held' in oldObject.metadata.?labels.orValue({})
  - name: releases  # the operator ends a hold that an earlier release made by a field
    expression: >-
      'hotupgrade.io/held' in oldObject.metadata.?labels.orValue({}) &&
      !('hotupgrade.io/hold' in oldObject.metadata.?annotations.orValue({})) &&
      !('hotupgrade.io/held' in object.metadata.?labels.orValue({})) &&
      !object.spec.?paused.orValue(false) && object.spec.?updateStrategy.type.orValue('') != 'OnDelete'
  - name: wasHeld
    expression: "'hotupgrade.io/held' in oldObject.metadata.?labels.orValue({})"
  - name: holds
    expression: >-
      'hotupgrade.io/hold-prepared' in oldObject.metadata.?labels.orValue({}) &&
      object.metadata.?labels[?'hotupgrade.io/held'] == oldObject.spec.template.metadata.?labels[?'hotupgrade.io/name'] &&
      object.spec.template.spec.containers.exists(each, object.metadata.?annotations[?'hotupgrade.io/hold'].orValue('').startsWith(
        '{"container":"' + each.name + '","image":"' + each.image + '"'))
  validations:
  - expression: "!has(request.subResource) || request.subResource == ''"
    message: the operator may not scale a workload, or change its status
  - expression: >-
      object.spec.template.spec == oldObject.spec.template.spec &&
      object.spec.template.metadata.?labels == oldObject.spec.template.metadata.?labels
    message: the operator may not change what a workload's pods run
  - expression: >-
      variables.annotations.all(key, key == 'hotupgrade.io/rolled-for' ||
        key in variables.oldAnnotations && variables.annotations[key] == variables.oldAnnotations[key]) &&
      variables.oldAnnotations.all(key, key in variables.annotations)
    message: the operator may change only the annotation hotupgrade.io/rolled-for of the pod template
  # The webhook gives the version in this annotation to new pods.
  - expression: >-
      variables.enabled || !('hotupgrade.io/data-version' in object.metadata.?annotations.orValue({})) ||
      object.metadata.annotations[?'hotupgrade.io/data-version'] == oldObject.metadata.?annotations[?'hotupgrade.io/data-version']
    message: the operator may record a named version only on an enabled workload
  - expression: >-
      object.spec.selector == oldObject.spec.selector &&
      dyn(object.spec).?replicas == dyn(oldObject.spec).?replicas &&
      dyn(object.spec).?strategy == dyn(oldObject.spec).?strategy &&
      (dyn(object.spec).?updateStrategy == dyn(oldObject.spec).?updateStrategy || variables.releases) &&
      (dyn(object.spec).?paused == dyn(oldObject.spec).?paused || variables.releases) &&
      dyn(object.spec).?minReadySeconds == dyn(oldObject.spec).?minReadySeconds &&
      dyn(object.spec).?progressDeadlineSeconds == dyn(oldObject.spec).?progressDeadlineSeconds &&
      dyn(object.spec).?revisionHistoryLimit == dyn(oldObject.spec).?revisionHistoryLimit &&
      dyn(object.spec).?podManagementPolicy == dyn(oldObject.spec).?podManagementPolicy &&
      dyn(object.spec).?serviceName == dyn(oldObject.spec).?serviceName &&
      dyn(object.spec).?volumeClaimTemplates == dyn(oldObject.spec).?volumeClaimTemplates &&
      dyn(object.spec).?persistentVolumeClaimRetentionPolicy == dyn(oldObject.spec).?persistentVolumeClaimRetentionPolicy &&
      dyn(object.spec).?ordinals == dyn(oldObject.spec).?ordinals
    message: the operator may not change a workload's replicas, selector or update strategy
  # The API server changes this annotation of a DaemonSet when the pod template changes.
  - expression: >-
      object.metadata.?labels.orValue({}).all(key,
        key == 'hotupgrade.io/held' && variables.holds || key == 'hotupgrade.io/hold-prepared' && variables.wasHeld ||
        key in oldObject.metadata.?labels.orValue({}) &&
        object.metadata.labels[key] == oldObject.metadata.labels[key]) &&
      oldObject.metadata.?labels.orValue({}).all(key, key in ['hotupgrade.io/held', 'hotupgrade.io/hold-prepared'] ||
        key in object.metadata.?labels.orValue({})) &&
      object.metadata.?annotations.orValue({}).all(key,
        key in ['deprecated.daemonset.template.generation', 'hotupgrade.io/hold-state', 'hotupgrade.io/hold-replaced', 'hotupgrade.io/hold-started',
          'hotupgrade.io/hold-guarded', 'hotupgrade.io/data-version', 'hotupgrade.io/pods-retried-at'] ||
        key in oldObject.metadata.?annotations.orValue({}) &&
        object.metadata.annotations[key] == oldObject.metadata.annotations[key] ||
        {{- include "hotupgrade.ofAWebhook" "variables.enabled" | nindent 8 }}) &&
      oldObject.metadata.?annotations.orValue({}).all(key,
        key in ['hotupgrade.io/hold', 'hotupgrade.io/hold-state', 'hotupgrade.io/hold-replaced', 'hotupgrade.io/hold-started',
          'hotupgrade.io/hold-guarded', 'hotupgrade.io/data-version'] ||
        key in object.metadata.?annotations.orValue({})) &&
      object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences &&
      object.metadata.?finalizers == oldObject.metadata.?finalizers
    message: the operator may not change a workload's metadata
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ include "hotupgrade.operator" . }}-workloads
  labels:
    {{- include "hotupgrade.labels" . | nindent 4 }}
spec:
  policyName: {{ include "hotupgrade.operator" . }}-workloads
  validationActions: [Deny, Audit]
