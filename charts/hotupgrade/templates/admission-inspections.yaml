# Restricts which pods the operator may create and delete, which RBAC cannot: only short-lived ones
# without identity, data or privileges, in which a node reports an image's command and stop signal,
# or checks that a container could start with an image.
# admission-replacements.yaml restricts which pods of workloads it deletes.
#
# Other webhooks may add to such a pod. The API server lists the fields of the request in managedFields
# before it calls them, so whatever is not listed is theirs. Without that list, all is the operator's.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ include "hotupgrade.operator" . }}-inspections
  labels:
    {{- include "hotupgrade.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [""]
      apiVersions: [v1]
      operations: [CREATE, DELETE]
      resources: [pods]
      scope: Namespaced
  matchConditions:
    {{- include "hotupgrade.byTheOperator" . | nindent 4 }}
    - name: not-a-dry-run-of-a-new-pod  # it creates nothing, and shows what admission makes of a template
      expression: request.operation != 'CREATE' || !request.?dryRun.orValue(false)
  variables:
  - name: deletes
    expression: request.operation == 'DELETE'
  - name: metadata
    expression: "(variables.deletes ? oldObject : object).metadata"
  - name: spec
    expression: dyn(object.spec)
  - name: unlisted
    expression: dyn(object.metadata).?managedFields.orValue([]).size() != 1
  - name: sent
    expression: dyn(object.metadata).managedFields[0].fieldsV1
  - name: containers  # those of the operator
    expression: >-
      variables.deletes ? [] : (variables.spec.containers + variables.spec.?initContainers.orValue([])).filter(each,
        variables.unlisted || ['f:containers', 'f:initContainers'].exists(part,
          variables.sent['f:spec'][?part][?('k:{"name":"' + each.name + '"}')].hasValue()))
  - name: launcher
    expression: "'/hotupgrade/inspection/launcher'"
  validations:
  # Not by a label: the operator may add its labels to any pod.
  - expression: >-
      variables.metadata.name.startsWith('hotupgrade-inspect-') &&
      variables.metadata.?ownerReferences.orValue([]).map(owner, owner.kind) == ['HotUpgrade'] &&
      variables.metadata.ownerReferences[0].?controller.orValue(false)
      {{- if .Values.images.follow }} ||
      variables.deletes && 'hotupgrade.io/name' in variables.metadata.?labels.orValue({}) &&
      variables.metadata.?ownerReferences.orValue([]).exists(owner,
        owner.apiVersion == 'apps/v1' && (owner.kind in {{ include "hotupgrade.podOwners" . }} ||
          owner.kind == 'ReplicaSet' && 'pod-template-hash' in variables.metadata.labels))
      {{- end }}
    message: the operator may create and delete only pods that inspect an image for a HotUpgrade
  # A Service selects by values. The API server copies the topology labels from the node.
  - expression: >-
      variables.deletes ||
      (!has(variables.metadata.finalizers) || !variables.unlisted && !('f:finalizers' in variables.sent['f:metadata'])) &&
      variables.metadata.?labels.orValue({}).all(key, value, key.startsWith('hotupgrade.io/') ? key == 'hotupgrade.io/inspects-for' :
        value == 'hotupgrade-inspection' || key.startsWith('topology.kubernetes.io/') ||
        key == 'sidecar.istio.io/inject' && value == 'false' ||
        !variables.unlisted && !variables.sent['f:metadata'][?'f:labels'][?('f:' + key)].hasValue())
    message: a pod of the operator must have no finalizer, and no label that a Service could select
  - expression: >-
      variables.deletes || variables.metadata.?annotations.orValue({}).all(key, value,
        key.startsWith('hotupgrade.io/') || key == 'linkerd.io/inject' && value == 'disabled' ||
        !variables.unlisted && !variables.sent['f:metadata'][?'f:annotations'][?('f:' + key)].hasValue())
    message: a pod of the operator must have no annotation that could ask another webhook for something
  # EKS Fargate gives every pod a priority of the system.
  - expression: >-
      variables.deletes || variables.spec.restartPolicy == 'Never' &&
      variables.spec.?activeDeadlineSeconds.orValue(601) <= 600 &&
      variables.spec.?terminationGracePeriodSeconds.orValue(30) <= 30 &&
      (variables.spec.?priority.orValue(0) <= 1000000000 ||
        !variables.unlisted && !['f:priority', 'f:priorityClassName'].exists(key, key in variables.sent['f:spec']))
    message: a pod of the operator must end within ten minutes, and ask for no priority of the system
  - expression: >-
      variables.deletes || variables.spec.?serviceAccountName.orValue('default') == 'default' &&
      !variables.spec.?automountServiceAccountToken.orValue(true) &&
      variables.spec.?volumes.orValue([]).all(volume, volume.name == 'inspection' ? has(volume.emptyDir) :
        !variables.unlisted && !variables.sent['f:spec'][?'f:volumes'][?('k:{"name":"' + volume.name + '"}')].hasValue())
    message: a pod of the operator must get no identity and no data
  # managedFields would have other characters of a name with escapes.
  - expression: >-
      variables.containers.all(container, (
        container.?env.orValue([]).filter(each, has(each.valueFrom)).map(each, ['f:env', 'name', string(each.name)]) +
        container.?volumeMounts.orValue([]).filter(each, each.name != 'inspection').
          map(each, ['f:volumeMounts', 'mountPath', string(each.mountPath)])
      ).all(item, !variables.unlisted && item[2].matches('^[-./_0-9A-Za-z]+$') && !['f:containers', 'f:initContainers'].exists(part,
        variables.sent['f:spec'][?part][?('k:{"name":"' + container.name + '"}')]
          [?item[0]][?('k:{"' + item[1] + '":"' + item[2] + '"}')].hasValue())))
    message: a pod of the operator must not refer to data in its variables and mounts
  # The operator chooses the image, which could pass them on.
  - expression: >-
      variables.containers.all(container,
        container.?env.orValue([]).all(variable, !variable.?valueFrom.?secretKeyRef.hasValue()) &&
        container.?envFrom.orValue([]).all(source, !has(source.secretRef)) &&
        container.?volumeMounts.orValue([]).all(mount, variables.spec.volumes.all(volume, volume.name != mount.name ||
          !has(volume.secret) && !has(volume.persistentVolumeClaim) && volume.?projected.?sources.orValue([]).all(source,
            has(source.configMap) || has(source.downwardAPI) || has(source.clusterTrustBundle)))))
    message: a pod of the operator must get no Secret, token or claim in its own containers, not even from a webhook
  # Lists of what is allowed also cover the fields that Kubernetes adds later.
  - expression: >-
      variables.deletes || variables.spec.all(key, key in [
        'activeDeadlineSeconds', 'affinity', 'automountServiceAccountToken', 'containers', 'dnsConfig', 'dnsPolicy',
        'enableServiceLinks', 'hostUsers', 'imagePullSecrets', 'initContainers', 'nodeName', 'nodeSelector',
        'overhead', 'preemptionPolicy', 'priority', 'priorityClassName', 'restartPolicy', 'runtimeClassName',
        'schedulerName', 'securityContext', 'serviceAccount', 'serviceAccountName',
        'terminationGracePeriodSeconds', 'tolerations', 'volumes'] ||
        key in ['hostAliases', 'readinessGates', 'resources', 'schedulingGates', 'topologySpreadConstraints'] &&
        !variables.unlisted && !(('f:' + key) in variables.sent['f:spec'])) &&
      variables.containers.size() <= 3 && variables.containers.all(container, container.all(key, key in [
        'args', 'command', 'env', 'image', 'imagePullPolicy', 'lifecycle', 'livenessProbe', 'name', 'readinessProbe',
        'resizePolicy', 'resources', 'securityContext', 'terminationMessagePath', 'terminationMessagePolicy',
        'volumeMounts', 'workingDir'] ||
        key == 'envFrom' && !variables.unlisted && !['f:containers', 'f:initContainers'].exists(part,
          variables.sent['f:spec'][?part][?('k:{"name":"' + container.name + '"}')][?'f:envFrom'].hasValue())) &&
        container.?resources.limits.orValue({}).all(key, key in ['cpu', 'memory', 'ephemeral-storage']))
    message: a pod of the operator may have only the fields that an inspection needs
  - expression: >-
      variables.containers.all(container,
        (dyn(container.?command.orValue([]) + container.?args.orValue([])) in
          [dyn([]), dyn([variables.launcher]), dyn(['hotupgrade-launcher', 'inspect-image', '--copy', variables.launcher])] ||
          !has(container.args) && container.command.size() == 3 &&
          container.command[0] == variables.launcher && container.command[1] == 'fits') &&
        ['livenessProbe', 'readinessProbe'].all(probe, !(probe in container) ||
          container[probe].?exec.command.orValue([]) == [variables.launcher, 'version']) &&
        (!has(container.lifecycle) || !has(container.lifecycle.preStop) &&
          container.lifecycle.?postStart.exec.command.orValue([]) == [variables.launcher, 'inspect-image', '--stop']))
    message: a pod of the operator may name no command but the launcher's inspection
  - expression: >-
      variables.deletes || variables.containers.all(container,
        container.?securityContext.readOnlyRootFilesystem.orValue(false) &&
        !container.securityContext.?allowPrivilegeEscalation.orValue(true) &&
        !container.securityContext.?privileged.orValue(false) &&
        'ALL' in container.securityContext.?capabilities.drop.orValue([]) &&
        !has(container.securityContext.capabilities.add) &&
        container.securityContext.?seccompProfile.type.orValue('') == 'RuntimeDefault') &&
      (variables.containers + [variables.spec]).all(part, !has(part.securityContext) ||
        part.securityContext.all(key, !(key in ['appArmorProfile', 'procMount', 'sysctls', 'windowsOptions'])) &&
        part.securityContext.?seLinuxOptions.type.orValue('') == '')
    message: a pod of the operator must be restricted
---
{{ include "hotupgrade.binding" (dict "root" . "policy" "inspections") }}
