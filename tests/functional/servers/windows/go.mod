module hotupgrade.io/tests/windows

go 1.27.0

require (
	golang.org/x/net v0.65.0
	golang.org/x/sys v0.51.0
	hotupgrade.io/handoff v0.0.0
)

replace hotupgrade.io/handoff => ../../../../sidecar/launcher/handoff
