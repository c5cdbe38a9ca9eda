package cgroup

import (
	"os"
	"path/filepath"
	"testing"
)

// writeTree writes the files into a temporary directory and returns its path.
func writeTree(t *testing.T, texts map[string]string) string {
	t.Helper()
	root := t.TempDir()
	for name, text := range texts {
		name = filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return root
}

func TestMemoryIsReadFromBothVersionsOfCgroups(t *testing.T) {
	for name, c := range map[string]struct {
		self        string
		files       map[string]string
		used, limit int64
	}{
		"v2 in a namespace": {"0::/\n", map[string]string{
			"memory.current": "5000\n", "memory.max": "100000\n", "memory.stat": "anon 4000\ninactive_file 1000\n"},
			4000, 100000},
		"v2 without a limit": {"0::/a/b\n", map[string]string{
			"a/b/memory.current": "5000\n", "a/b/memory.max": "max\n", "a/b/memory.stat": "inactive_file 0\n"}, 5000,
			0},
		"v2, the path is outside the mount": {"0::/../../elsewhere\n", map[string]string{
			"memory.current": "5000\n", "memory.max": "6000\n"}, 5000, 6000},
		"v1 beside an empty v2": {"9:cpu:/x\n4:memory:/k/c\n0::/\n", map[string]string{
			"memory/k/c/memory.usage_in_bytes": "9000\n", "memory/k/c/memory.limit_in_bytes": "10000\n",
			"memory/k/c/memory.stat": "inactive_file 1\ntotal_inactive_file 500\n"}, 8500, 10000},
		"v1 in a namespace": {"4:memory:/k/c\n", map[string]string{
			"memory/memory.usage_in_bytes": "9000\n", "memory/memory.limit_in_bytes": "10000\n"}, 9000, 10000},
		"v2, active file pages": {"0::/\n", map[string]string{
			"memory.current": "240000\n", "memory.max": "256000\n",
			"memory.stat": "anon 10000\nfile 228000\nshmem 3000\nfile_dirty 2000\ninactive_anon 3000\n" +
				"inactive_file 25000\nactive_file 198000\nunevictable 2000\n"}, 17000, 256000},
		"v1, active file pages": {"4:memory:/k/c\n", map[string]string{
			"memory/k/c/memory.usage_in_bytes": "240000\n", "memory/k/c/memory.limit_in_bytes": "256000\n",
			"memory/k/c/memory.stat": "inactive_file 1\nactive_file 2\ntotal_shmem 3000\ntotal_dirty 2000\n" +
				"total_inactive_file 25000\ntotal_active_file 198000\ntotal_unevictable 2000\n"}, 17000, 256000},
		"files that grow between the two reads": {"0::/\n", map[string]string{
			"memory.current": "5000\n", "memory.max": "6000\n",
			"memory.stat": "inactive_file 4000\nactive_file 2000\n"}, 0, 6000},
		"v1 without a limit": {"4:memory:/\n", map[string]string{
			"memory/memory.usage_in_bytes": "9000\n", "memory/memory.limit_in_bytes": "9223372036854771712\n"}, 9000,
			0},
		"v2, cached dentries": {"0::/\n", map[string]string{
			"memory.current": "240000\n", "memory.max": "256000\n",
			"memory.stat": "anon 10000\nslab_reclaimable 190000\nslab_unreclaimable 5000\n" +
				"slab 195000\ninactive_file 20000\n"}, 30000, 256000},
		"v1, cached dentries": {"4:memory:/k/c\n", map[string]string{
			"memory/k/c/memory.usage_in_bytes": "240000\n", "memory/k/c/memory.limit_in_bytes": "256000\n",
			"memory/k/c/memory.kmem.usage_in_bytes": "200000\n",
			"memory/k/c/memory.stat":                "total_inactive_file 20000\n",
			"meminfo": "MemTotal:  900 kB\nSlab:  90 kB\nSReclaimable:  75 kB\n" +
				"SUnreclaim:  15 kB\nKernelStack:  4 kB\nPageTables:  5 kB\nPercpu:  1 kB\n"}, 70000, 256000},
		"none":      {"", nil, 0, 0},
		"malformed": {"0::\nx\n", map[string]string{"memory.current": "?", "memory.max": ""}, 0, 0},
	} {
		root := writeTree(t, c.files)
		if err := os.MkdirAll(filepath.Join(root, "self"), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(root, "self/cgroup"), []byte(c.self), 0o644); err != nil {
			t.Fatal(err)
		}
		group := find(root, root, 0)
		if used, limit := group.Used(), group.Limit(); used != c.used || limit != c.limit {
			t.Errorf("%s: %d of %d, want %d of %d", name, used, limit, c.used, c.limit)
		}
	}
}

func TestOOMKillsAreCountedInBothVersions(t *testing.T) {
	for name, c := range map[string]struct {
		self, file, text string
		marker           string // the file that identifies the version
	}{
		"v2": {"0::/\n", "memory.events", "max 7\noom 2\noom_kill 3\noom_group_kill 0\n", "memory.current"},
		"v1": {
			"4:memory:/c\n", "memory/c/memory.oom_control", "oom_kill_disable 0\nunder_oom 0\noom_kill 3\n",
			"memory/c/memory.usage_in_bytes",
		},
	} {
		root := writeTree(t, map[string]string{"self/cgroup": c.self, c.file: c.text, c.marker: "1\n"})
		if got := find(root, root, 0).OOMKills(); got != 3 {
			t.Errorf("%s: %d", name, got)
		}
	}
	if got := (Memory{}).OOMKills(); got != 0 {
		t.Errorf("none: %d", got)
	}
}

func TestLimitOfThePodIsSharedWithOtherContainers(t *testing.T) {
	for name, c := range map[string]struct {
		self, own, pod string // the path of the cgroup, and two values of memory.max
		reserved, want int64
	}{
		"namespace":                     {"/", "1000", "", 300, 700},
		"namespace, nothing reserved":   {"/", "1000", "", 0, 1000},
		"namespace, all reserved":       {"/", "1000", "", 2000, 1},
		"namespace, no limit":           {"/", "max", "", 300, 0},
		"pod visible":                   {"/pod/app", "1000", "1000", 300, 600},
		"pod visible, only its limit":   {"/pod/app", "max", "1000", 0, 600},
		"pod visible, own limit":        {"/pod/app", "800", "1000", 0, 800},
		"pod visible, no limit":         {"/pod/app", "max", "max", 0, 0},
		"parent visible, but not a pod": {"/pod/app", "1000", "max", 300, 700},
	} {
		// The other containers use 400 bytes, and 200 more as cache.
		root := writeTree(t, map[string]string{
			"self/cgroup":    "0::" + c.self + "\n",
			"pod/memory.max": c.pod, "pod/memory.current": "700", "pod/memory.stat": "inactive_file 200\n",
			c.self + "/memory.max": c.own, c.self + "/memory.current": "100",
		})
		group := find(root, root, c.reserved)
		if used, limit := group.Used(), group.Limit(); used != 100 || limit != c.want {
			t.Errorf("%s: %d of %d, want 100 of %d", name, used, limit, c.want)
		}
	}
}

func TestKernelReclaimsBelowTheLimitOfAThrottledContainer(t *testing.T) {
	for high, want := range map[string]int64{"max\n": 1000, "900\n": 900} {
		root := writeTree(t, map[string]string{
			"self/cgroup": "0::/\n", "memory.current": "1\n", "memory.max": "1000\n", "memory.high": high,
		})
		if got := find(root, root, 0).ReclaimThreshold(); got != want {
			t.Errorf("%q: %d, want %d", high, got, want)
		}
	}
}

func TestCPULimitIsReadFromBothVersionsOfCgroups(t *testing.T) {
	for self, c := range map[string]struct {
		files      map[string]string
		millicores int64
	}{
		"0::/\n":  {map[string]string{"cpu.max": "60000 100000\n"}, 600},
		"0::/a\n": {map[string]string{"a/cpu.max": "max 100000\n"}, 0},
		"3:cpu,cpuacct:/k/c\n0::/\n": {
			map[string]string{"cpu/cpu.cfs_quota_us": "75000\n", "cpu/cpu.cfs_period_us": "50000\n"}, 1500,
		},
		"1:cpu:/k\n": {
			map[string]string{"cpu/k/cpu.cfs_quota_us": "-1\n", "cpu/k/cpu.cfs_period_us": "100000\n"}, 0,
		},
		"": {nil, 0},
	} {
		if got := findCPU(writeTree(t, map[string]string{"self/cgroup": self}),
			writeTree(t, c.files)).Millicores(); got != c.millicores {
			t.Errorf("%q: %d millicores", self, got)
		}
	}
}
