package podsettings

import (
	"net/netip"
	"regexp"
	"slices"
	"strings"
)

const (
	ofLauncher = "HOTUPGRADE_"
	ofPod      = ofLauncher + "POD_SETS_" // and the name of a variable that the pod sets in the app's container
	ofDevices  = "NVIDIA_"                // read by the container's runtime; a device plugin sets them, too
)

var (
	ofProcess = []string{"HOSTNAME", "PWD"}
	ofRuntime = []string{"HOME", "TERM", "container"} // unless the image sets them
	// What follows the name of a Service in the kubelet's variables; pkg/kubelet/envvars in Kubernetes.
	ofService = regexp.MustCompile(`^_(SERVICE_HOST|SERVICE_PORT(_.+)?|PORT(_\d+_(TCP|UDP|SCTP)(_PROTO|_PORT|_ADDR)?)?)$`)
)

// Variables returns those of the image that the app's container has from nowhere else. brought come along with a program.
// staying keep their values in a running container. env: of a container with this image, and with variables that name
// what the pod sets.
func Variables(env []string) (brought, staying map[string]string) {
	all := byName(env)
	brought, staying = map[string]string{}, map[string]string{}
	for name, value := range all {
		_, byPod := all[ofPod+name]
		switch {
		case byPod || strings.HasPrefix(name, ofLauncher) || slices.Contains(ofProcess, name) || isOfService(name, all):
		case strings.HasPrefix(name, ofDevices) || slices.Contains(ofRuntime, name):
			staying[name] = value
		default:
			brought[name] = value
		}
	}
	return brought, staying
}

// isOfService says whether the kubelet has set the variable. An image may have an X_SERVICE_HOST of its own, but the
// kubelet's is an IP address, and comes with an X_PORT that repeats it.
func isOfService(name string, all map[string]string) bool {
	for at := range len(name) {
		if name[at] != '_' || !ofService.MatchString(name[at:]) {
			continue
		}
		service := name[:at]
		_, address, _ := strings.Cut(all[service+"_PORT"], "://")
		if first, err := netip.ParseAddrPort(address); err == nil && first.Addr().String() == all[service+"_SERVICE_HOST"] {
			return true
		}
	}
	return false
}
