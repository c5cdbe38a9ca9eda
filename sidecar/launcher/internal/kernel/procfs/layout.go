package procfs

// Layout holds the addresses of a process's stack, arguments and environment. Each exec randomizes them, and a fork
// keeps them. Without address randomization, an exec with the same arguments and environment looks like a fork. Layout
// is zero if the process cannot be inspected.
type Layout struct{ Stack, Arguments, Environment uint64 }

// LayoutOf returns the current layout of a process.
func LayoutOf(pid int) Layout {
	stat := statOf(pid)
	return Layout{statNumber(stat, statStartStack), statNumber(stat, statArgStart), statNumber(stat, statEnvStart)}
}
