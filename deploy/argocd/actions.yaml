# Buttons for HotUpgrades, for Argo CD's ConfigMap argocd-cm; see docs/gitops.md.
# Each one writes the annotation that `kubectl hotupgrade` writes. The resourceVersion makes the
# request unique. The operator checks it again, and reports a refusal as an Event.
data:
  resource.customizations.actions.hotupgrade.io_HotUpgrade: |
    discovery.lua: |
      local status, spec = obj.status or {}, obj.spec or {}
      local is_current = status.observedGeneration == obj.metadata.generation
      local is_valid = is_current and status.acceptedGeneration == obj.metadata.generation
      local is_rejected = (status.rejectedRevision or "") ~= ""
        and status.rejectedGeneration == status.acceptedGeneration
      local update = status.updateRevision or ""
      local is_under_way = not is_rejected and update ~= "" and update ~= (status.stableRevision or "image")
      local has_steps = (status.currentStepIndex or 0) < #((spec.strategy or {}).steps or {})
      local metric_waits = false
      for _, metric in ipairs(status.analysis or {}) do
        metric_waits = metric_waits or metric.phase == "Inconclusive" or metric.phase == "Error"
      end
      local is_timed = (status.windowStartedAt or "") ~= "" or (status.waitEndsAt or "") ~= ""
      local waits = has_steps or metric_waits or is_timed
      local is_paused = status.paused == true

      return {
        ["promote"] = {disabled = not (is_valid and is_under_way and waits)},
        ["promote-full"] = {disabled = not (is_valid and is_under_way and has_steps)},
        ["pause"] = {disabled = not is_under_way or is_paused or spec.paused == true},
        ["resume"] = {disabled = not (is_paused or (is_under_way and metric_waits))},
        ["abort"] = {disabled = not is_under_way},
        ["retry"] = {disabled = not (is_valid and is_rejected)},
        ["restart"] = {disabled = not (is_valid and status.phase == "Stable")},
      }
    definitions:
    - name: promote
      action.lua: |
        obj.metadata.annotations = obj.metadata.annotations or {}
        obj.metadata.annotations["hotupgrade.io/request"] = "promote/argocd-" .. obj.metadata.resourceVersion
        return obj
    - name: promote-full
      action.lua: |
        obj.metadata.annotations = obj.metadata.annotations or {}
        obj.metadata.annotations["hotupgrade.io/request"] = "promote-full/argocd-" .. obj.metadata.resourceVersion
        return obj
    - name: pause
      action.lua: |
        obj.metadata.annotations = obj.metadata.annotations or {}
        obj.metadata.annotations["hotupgrade.io/request"] = "pause/argocd-" .. obj.metadata.resourceVersion
        return obj
    - name: resume
      action.lua: |
        obj.metadata.annotations = obj.metadata.annotations or {}
        obj.metadata.annotations["hotupgrade.io/request"] = "resume/argocd-" .. obj.metadata.resourceVersion
        return obj
    - name: abort
      action.lua: |
        obj.metadata.annotations = obj.metadata.annotations or {}
        obj.metadata.annotations["hotupgrade.io/request"] = "abort/argocd-" .. obj.metadata.resourceVersion
        return obj
    - name: retry
      action.lua: |
        obj.metadata.annotations = obj.metadata.annotations or {}
        obj.metadata.annotations["hotupgrade.io/request"] = "retry/argocd-" .. obj.metadata.resourceVersion
        return obj
    - name: restart
      action.lua: |
        obj.metadata.annotations = obj.metadata.annotations or {}
        obj.metadata.annotations["hotupgrade.io/request"] = "restart/argocd-" .. obj.metadata.resourceVersion
        return obj
