# The health check of HotUpgrades for Argo CD's ConfigMap argocd-cm; see docs/gitops.md.
data:
  resource.customizations.health.hotupgrade.io_HotUpgrade: |
    -- These objects may be created in a later wave of the same sync, which waits for this one.
    local missing_objects = {WorkloadNotFound = true, RouteNotFound = true, NoPods = true, ScaledToZero = true}

    local status = obj.status or {}
    local conditions = {}
    for _, condition in ipairs(status.conditions or {}) do
      conditions[condition.type] = condition
    end
    local function is(name)
      return conditions[name] ~= nil and conditions[name].status == "True"
    end

    local ready = conditions.Ready
    if ready == nil or status.observedGeneration ~= obj.metadata.generation then
      return {status = "Progressing", message = "the operator has not seen the spec as it is now"}
    end
    local message = ready.reason
    if ready.message ~= nil and ready.message ~= "" then
      message = ready.reason .. ": " .. ready.message
    end
    -- The health of a followed workload shows its rollout. A HotUpgrade that is not healthy would keep
    -- the next image from a workload in a later wave. Only a Deployment can show a failure, though.
    local spec = obj.spec or {}
    local oci = ((spec.artifact or {}).source or {}).oci
    local has_wave = (obj.metadata.annotations or {})["argocd.argoproj.io/sync-wave"] ~= nil
    local is_refused = ready.reason == "InvalidSpec" or ready.reason == "OtherHotUpgrade"
    if oci ~= nil and (oci.ref or "") == "" and not is_refused then
      if has_wave or (spec.workloadRef.kind == "Deployment" and not is("Paused")) then
        return {status = "Healthy", message = message}
      end
    end
    -- Argo CD takes no new commit while a sync waits for a wave, so a revert could not end a canary.
    local step = ((spec.strategy or {}).steps or {})[(status.currentStepIndex or 0) + 1] or {}
    local step_waits = (step.pause or step.analysis) and status.updateRevision ~= status.stableRevision
    if has_wave and not is("Stalled") and (is("Paused") or step_waits) then
      return {status = "Healthy", message = message}
    end
    -- Without waves, nothing comes later, and a named version that no pod runs is not healthy.
    local is_named = spec.artifact ~= nil and (oci == nil or (oci.ref or "") ~= "")
    local may_come = has_wave or not is_named or ready.reason == "ScaledToZero"
    if is("Ready") or (may_come and missing_objects[ready.reason] and (status.pods or 0) == 0) then
      return {status = "Healthy", message = message}
    end
    if is("Stalled") then
      -- A failed version is Progressing until every pod is rolled back.
      return {status = is("Reconciling") and "Progressing" or "Degraded", message = message}
    end
    return {status = is("Paused") and "Suspended" or "Progressing", message = message}
