{{/* Common parts of the admission policies that restrict the operator. */}}
{{- define "hotupgrade.byTheOperator" -}}
- name: by-the-operator
  expression: request.userInfo.username == 'system:serviceaccount:{{ .Release.Namespace }}:{{ include "hotupgrade.serviceAccount" . }}'
{{- end }}

{{/* For policies that refuse pods while no operator answers. Its own pods must always start, and those
that it creates only check images or show what admission makes of a pod. */}}
{{- define "hotupgrade.notOfTheOperator" -}}
- name: not-created-by-the-operator
  expression: request.userInfo.username != 'system:serviceaccount:{{ .Release.Namespace }}:{{ include "hotupgrade.serviceAccount" . }}'
- name: not-a-pod-of-the-operator
  expression: >-
    request.namespace != '{{ .Release.Namespace }}' ||
    object.?spec.?serviceAccountName.orValue('') != '{{ include "hotupgrade.serviceAccount" . }}'
{{- end }}

{{/* The argument names the subresource in the message. */}}
{{- define "hotupgrade.noSubresource" -}}
- expression: "!has(request.subResource) || request.subResource == ''"
  message: the operator may not change {{ . }}
{{- end }}

{{/* Whether another webhook has set the annotation `key` in this update. The API server lists what a
request changes in managedFields before it calls any webhook. If it cannot, the list is empty or as before.
So an unchanged list counts only if the argument is true: for objects whose programs the operator chooses anyway. */}}
{{- define "hotupgrade.ofAWebhook" -}}
!key.startsWith('hotupgrade.io/') && key in object.metadata.?annotations.orValue({}) &&
dyn(object.metadata).?managedFields.orValue([]).size() > 0 &&
!dyn(object.metadata).managedFields.exists(entry, entry.?fieldsV1[?'f:metadata'][?'f:annotations'][?('f:' + key)].hasValue()) &&
({{ . }} || dyn(object.metadata).managedFields != dyn(oldObject.metadata).?managedFields.orValue([]))
{{- end }}

{{/* The argument lists the annotations that the operator may change. */}}
{{- define "hotupgrade.onlyAnnotations" -}}
[object, oldObject].all(one, one.metadata.?annotations.orValue({}).all(key,
  {{- with . }} key in {{ toJson . | replace "\"" "'" }} ||{{ end }}
  object.metadata.?annotations[?key] == oldObject.metadata.?annotations[?key] ||
  {{- include "hotupgrade.ofAWebhook" "false" | nindent 2 }}))
{{- end }}

{{/* The argument names the object in the message, as in "a Service's". */}}
{{- define "hotupgrade.noMetadata" -}}
- expression: >-
    object.metadata.?labels == oldObject.metadata.?labels &&
    {{- include "hotupgrade.onlyAnnotations" list | nindent 4 }} &&
    object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences &&
    object.metadata.?finalizers == oldObject.metadata.?finalizers
  message: the operator may not change {{ . }} metadata
{{- end }}

{{/* The argument names the object in the message, as in "a Service's". */}}
{{- define "hotupgrade.onlyRecord" -}}
- expression: >-
    object.metadata.?labels == oldObject.metadata.?labels &&
    {{- include "hotupgrade.onlyAnnotations" (list "hotupgrade.io/traffic") | nindent 4 }} &&
    object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences &&
    object.metadata.?finalizers == oldObject.metadata.?finalizers
  message: the operator may change of {{ . }} metadata only the annotation hotupgrade.io/traffic
{{- end }}

{{/* (dict "object" NAME "annotations" LIST): the object as in "a Service's", and what the operator may change. */}}
{{- define "hotupgrade.onlyHold" -}}
- expression: >-
    [object, oldObject].all(one, [object, oldObject].all(other,
      one.metadata.?labels.orValue({}).all(key, value, key == 'hotupgrade.io/held' ||
        other.metadata.?labels[?key] == optional.of(value)))) &&
    {{- include "hotupgrade.onlyAnnotations" .annotations | nindent 4 }} &&
    object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences &&
    object.metadata.?finalizers == oldObject.metadata.?finalizers
  message: the operator may change of {{ .object }} metadata only what holds it
{{- end }}

{{/* Whether the kubelet may put a variable's value into the text that the argument gives. That is
$(NAME) after an even number of other $, as in objects/kube/env_expansion.py. `contains` costs less. */}}
{{- define "hotupgrade.expands" -}}
({{ . }}.contains('$(') && {{ . }}.matches('(^|[^$])([$][$])*[$][(][^)]*[)]'))
{{- end }}

{{/* Whether the pod belongs to the policy's parameter. The argument is the kind of that workload. */}}
{{- define "hotupgrade.ofThisWorkload" -}}
- name: of-this-workload
  expression: >-
    params != null && oldObject.metadata.?ownerReferences.orValue([]).exists(owner,
    {{- if eq . "Deployment" }}
      owner.kind == 'ReplicaSet' && (
        owner.name == params.metadata.name + '-' + oldObject.metadata.labels[?'pod-template-hash'].orValue('') ||
        params.spec.template.metadata.?labels[?'hotupgrade.io/name'] == oldObject.metadata.labels[?'hotupgrade.io/name']))
    {{- else }}
      owner.uid == params.metadata.uid)
    {{- end }}
{{- end }}

{{/* The record of the hold of the policy's parameter. It outlasts a prepared hold, and then allows nothing. */}}
{{- define "hotupgrade.record" -}}
('hotupgrade.io/held' in params.metadata.?labels.orValue({}) ? params.metadata.?annotations[?'hotupgrade.io/hold'].orValue('') : '')
{{- end }}

{{/* Whether the pod is enabled, and has an owner with which a policy can compare it. */}}
{{- define "hotupgrade.ofAWorkload" -}}
'hotupgrade.io/name' in variables.oldLabels &&
oldObject.metadata.?ownerReferences.orValue([]).exists(owner, owner.apiVersion == 'apps/v1' && (
  owner.kind in {{ include "hotupgrade.podOwners" . }} ||
  owner.kind == 'ReplicaSet' && 'pod-template-hash' in variables.oldLabels))
{{- end }}

{{/* images.versionLabels as a list in CEL, if they apply. admission-version-labels.yaml restricts their values. */}}
{{- define "hotupgrade.versionLabels" -}}
{{ ternary (.Values.images.versionLabels | default list) list .Values.images.follow | toJson | replace "\"" "'" | replace "," ", " }}
{{- end }}

{{/* The two pod templates in variables.templates may differ only in images, version labels, and
what a hot restart brings: values of env, and the annotations that ask for a restart. It names no other field, so it also covers those that Kubernetes adds later. */}}
{{- define "hotupgrade.onlyImages" -}}
- expression: >-
    variables.templates.all(one, variables.templates.all(other,
      one.spec.containers.map(each, each.name) == other.spec.containers.map(each, each.name) &&
      one.spec.containers.all(mine, other.spec.containers.all(theirs, mine.name != theirs.name ||
        mine.all(key, key in ['image', 'env'] || key in theirs && mine[key] == theirs[key]) &&
        mine.?env.orValue([]).map(each, each.name) == theirs.?env.orValue([]).map(each, each.name) &&
        mine.?env.orValue([]).filter(each, has(each.valueFrom)) == theirs.?env.orValue([]).filter(each, has(each.valueFrom))))))
  message: the operator may change only the image of a ReplicaSet's containers, and values in their env
- expression: >-
    [variables.templates.map(one, one.spec.containers.map(container, container.?env.orValue([]).map(each,
      has(each.value) && {{ include "hotupgrade.expands" "each.value" }} ? each.value : '')))].
      all(both, both[0] == both[1] || both.all(one, one.all(values, values.all(value, value == ''))))
  message: the operator may not change a value in env that uses $(NAME), or make it use one
- expression: >-
    variables.templates.all(one, variables.templates.all(other,
      one.spec.all(key, key in ['containers', 'initContainers'] || key in other.spec && one.spec[key] == other.spec[key]) &&
      one.metadata.?annotations.orValue({}).all(key,
        key.startsWith('checksum/') || key in ['kubectl.kubernetes.io/restartedAt', 'hotupgrade.io/stored-early'] ||
        other.metadata.?annotations[?key] == one.metadata.annotations[?key]) &&
      one.metadata.?finalizers == other.metadata.?finalizers &&
      one.metadata.?labels.orValue({}).all(key,
        key in ['app.kubernetes.io/version', 'helm.sh/chart', 'pod-template-hash'] ||
        key in {{ include "hotupgrade.versionLabels" . }} ||
        other.metadata.?labels[?key] == one.metadata.labels[?key])))
  message: the operator may not change a ReplicaSet's pods besides their image
- expression: >-
    variables.templates.all(one, variables.templates.all(other,
      one.spec.?initContainers.orValue([]).map(each, each.name) == other.spec.?initContainers.orValue([]).map(each, each.name) &&
      one.spec.?initContainers.orValue([]).all(mine, other.spec.initContainers.all(theirs, mine.name != theirs.name ||
        mine.all(key, key in theirs && mine[key] == theirs[key] ||
          {{ .Values.images.whole }} && key == 'image' && one.spec.containers.exists(app, app.image == mine.image))))))
  message: the operator may change of a ReplicaSet's init containers only the app's image, and only with images.whole
{{- end }}

{{/* The variable `pair`: the app's container and then its twin, before the request; empty if the pod has
no twin. It is read from the pod's spec, because the operator may write the pod's annotations. Other
webhooks copy the app's variables into their own containers, but not its launcher. */}}
{{- define "hotupgrade.pair" -}}
- name: pair
  expression: >-
    oldObject.spec.containers.filter(each, each.?env.orValue([]).exists(variable,
      variable.name == 'HOTUPGRADE_ROLE' && variable.?value.orValue('') in ['app', 'twin']) &&
      (each.?command.orValue([]) + each.?args.orValue([])).exists(word, word.contains('/hotupgrade/store')))
{{- end }}

{{/* A list with the repository of each image in the list that the argument gives. */}}
{{- define "hotupgrade.repositories" -}}
{{ . }}.map(ref, string(ref).split('@')[0]).map(name, name.lastIndexOf(':') > name.lastIndexOf('/') ? name.substring(0, name.lastIndexOf(':')) : name)
{{- end }}

{{/* The variable `rerun`: the pod's init containers, before the request, that are of the repository of
the app's first image. Those of hotupgrade and native sidecars are not among them. */}}
{{- define "hotupgrade.rerun" -}}
- name: first
  expression: >-
    oldObject.spec.containers.map(app, app.?env.orValue([]).filter(each, each.name == 'HOTUPGRADE_IMAGE')).
      filter(found, found.size() > 0).map(found, found[0].?value.orValue(''))
- name: repositories
  expression: >-
    {{ include "hotupgrade.repositories" "variables.first" }}
- name: rerun
  expression: >-
    oldObject.spec.?initContainers.orValue([]).filter(init, init.?restartPolicy.orValue('') != 'Always' && !init.name.startsWith('hotupgrade-') &&
      {{ include "hotupgrade.repositories" "[init.image]" }}[0] in variables.repositories)
{{- end }}

{{/* (dict "root" $ "policy" SUFFIX): the binding of the policy with this suffix in its name. */}}
{{- define "hotupgrade.binding" -}}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ include "hotupgrade.operator" .root }}-{{ .policy }}
  labels:
    {{- include "hotupgrade.labels" .root | nindent 4 }}
spec:
  policyName: {{ include "hotupgrade.operator" .root }}-{{ .policy }}
  validationActions: [{{ .actions | default "Deny, Audit" }}]
{{- end }}
