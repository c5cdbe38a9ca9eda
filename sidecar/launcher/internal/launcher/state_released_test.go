package launcher

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// A launcher that runs in a pod is replaced by one that is newer by up to two releases: each reads what
// those before it saved, and forgets nothing. Real states, written once when that was released; the name
// of a file says how its launcher was started.
func TestStatesOfReleasedLaunchersAreReadAgain(t *testing.T) {
	options := map[string][]string{
		"transparent": nil,
		"udp-unix":    nil,
		"activation":  {"--mode", "activation", "--listen", "http=tcp://127.0.0.1:80"},
		"signal":      {"--mode", "signal", "--profile", "nginx"},
	}
	files, err := filepath.Glob("../../../../tests/contract/released/*/launcher-states/*.json")
	if err != nil || len(files) == 0 {
		t.Fatalf("no states: %v", err)
	}
	for _, file := range files {
		name := strings.TrimSuffix(filepath.Base(file), ".json")
		t.Run(filepath.Base(filepath.Dir(filepath.Dir(file)))+"/"+name, func(t *testing.T) {
			raw, err := os.ReadFile(file)
			var saved state
			if err == nil {
				err = strictly(raw, &saved)
			}
			if err != nil || saved.V != stateVersion {
				t.Fatalf("version %d: %v", saved.V, err)
			}
			c, err := parseRun(append(options[name], "--socket", "/run/l.sock", "--", "nginx"), func(string) string { return "" })
			if err != nil {
				t.Fatal(err)
			}
			before, l := map[string]any{}, newLauncher(c)
			for part, raw := range saved.Parts {
				before[part] = decoded(t, raw)
			}
			if err := l.restoreState(saved); err != nil {
				t.Fatal(err)
			}
			for _, p := range parts {
				if p.name == "commands" {
					continue // a descriptor, and nothing else
				}
				value, err := p.save(l, &keeper{})
				if err != nil {
					t.Fatal(err)
				}
				again, err := json.Marshal(value)
				if err != nil {
					t.Fatal(err)
				}
				for _, path := range forgotten(p.name, before[p.name], decoded(t, again)) {
					t.Errorf("%s is not what it was: %s", path, again)
				}
			}
		})
	}
}

func decoded(t *testing.T, raw json.RawMessage) (value any) {
	t.Helper()
	if err := json.Unmarshal(raw, &value); err != nil {
		t.Fatal(err)
	}
	return value
}

// forgotten says where a value of before is not in now. New fields may be there.
func forgotten(path string, before, now any) (paths []string) {
	switch before := before.(type) {
	case map[string]any:
		found, _ := now.(map[string]any)
		for name, value := range before {
			if name == "NoticesFD" || name == "WatchdogDue" || name == "Handle" || name == "FD" && strings.HasSuffix(path, ".Program") {
				continue // goOn takes them up
			}
			paths = append(paths, forgotten(path+"."+name, value, found[name])...)
		}
	case []any:
		found, _ := now.([]any)
		for _, value := range before { // groups come in any order
			if !slices.ContainsFunc(found, func(other any) bool { return forgotten(path, value, other) == nil }) {
				paths = append(paths, path)
			}
		}
	default:
		if before != now {
			return []string{path}
		}
	}
	return paths
}
