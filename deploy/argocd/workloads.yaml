# The health of workloads, for Argo CD's ConfigMap argocd-cm; see docs/gitops.md.
# It replaces Argo CD's own check of these kinds in all applications. A workload is Healthy when
# `kubectl rollout status` would succeed. One that hotupgrade holds is also Healthy while its upgrade
# is paused and all pods are available, so that the sync ends and a revert arrives. It is Degraded
# once its image is rejected.
data:
  resource.customizations.health.apps_Deployment: &check |
    local meta, spec, status = obj.metadata, obj.spec, obj.status or {}
    local function count(name)
      return status[name] or 0
    end
    local function waits(what)
      return {status = "Progressing", message = "waiting until " .. what}
    end
    -- Argo CD has no string library. A text that begins so sorts between these two.
    local function begins(text, start)
      return text >= start and text < start .. "\127"
    end

    -- While no operator runs, the annotations stay, also if the workload gets another image.
    local notes, hold = meta.annotations or {}, ""
    if (meta.labels or {})["hotupgrade.io/held"] ~= nil then
      for _, each in ipairs(spec.template.spec.containers) do
        local record = '{"container":"' .. each.name .. '","image":"' .. (each.image or "") .. '"'
        if begins(notes["hotupgrade.io/hold"] or "", record) then
          hold = notes["hotupgrade.io/hold-state"] or ""
        end
      end
    end
    if hold == "Paused" then
      local needed, available = spec.replicas or 1, count("availableReplicas")
      if obj.kind == "StatefulSet" then
        available = count("readyReplicas")
      elseif obj.kind == "DaemonSet" then
        needed, available = count("desiredNumberScheduled"), count("numberAvailable")
      end
      if available < needed then
        return waits("every pod is available")
      end
      return {status = "Healthy", message = "hotupgrade: the upgrade is paused or measured"}
    end
    if begins(hold, "Failed:") then
      return {status = "Degraded", message = "hotupgrade: " .. hold}
    end
    if spec.paused then
      return {status = "Suspended", message = "its rollouts are paused"}
    end
    if count("observedGeneration") < meta.generation then
      return waits("its controller has seen the spec")
    end
    for _, condition in ipairs(status.conditions or {}) do
      if condition.reason == "ProgressDeadlineExceeded" then
        return {status = "Degraded", message = condition.message}
      end
    end

    local strategy, wanted = spec.updateStrategy or {}, spec.replicas or 1
    local is_updated, is_available
    if obj.kind == "Deployment" then
      is_updated = count("updatedReplicas") >= wanted and count("updatedReplicas") >= count("replicas")
      is_available = count("availableReplicas") >= count("updatedReplicas")
    elseif obj.kind == "StatefulSet" then
      local partition = (strategy.rollingUpdate or {}).partition or 0
      is_updated = strategy.type == "OnDelete" or count("updatedReplicas") >= wanted - partition
      is_available = count("readyReplicas") >= wanted
    else
      wanted = strategy.type == "OnDelete" and 0 or count("desiredNumberScheduled")
      is_updated = count("updatedNumberScheduled") >= wanted
      is_available = count("numberAvailable") >= wanted
    end
    if not is_updated then
      return waits("every pod is updated")
    end
    return is_available and {status = "Healthy"} or waits("every pod is available")
  resource.customizations.health.apps_StatefulSet: *check
  resource.customizations.health.apps_DaemonSet: *check
