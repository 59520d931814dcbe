package cli

import (
	"encoding/json"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"github.com/weir-io/weir/internal/cli/console"
)

// TestFieldLogs simulates logs as they are found at real sites: testdata/field has a
// folder each, with the policies that were asked about.
func TestFieldLogs(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		dir, log string
		flags    []string
		want     map[string]float64 // figures of the JSON output, those of a policy after its name
	}{
		{"bot-glob", "access.log", nil, map[string]float64{"requests": 4, "denied": 2, "bots.requests": 4}},
		{"client-in-last-field", "access.log", nil, map[string]float64{"requests": 6, "denied": 0, "proxied": 5}},
		{"client-in-last-field", "access.log", []string{"--client-from", "peer"}, map[string]float64{"requests": 6, "denied": 4}},
		{"client-in-last-field", "access.log", []string{"--trusted-proxies", ""}, map[string]float64{"requests": 6, "denied": 4, "doubted": 5}},
		{"client-in-last-field", "access.log", []string{"--trusted-proxies", "", "--client-from", "forwarded"}, map[string]float64{"requests": 6, "denied": 0}},
		{"control-characters", "access.log", nil, map[string]float64{"requests": 2, "denied": 0}},
		{"host-not-address", "access.log", nil, map[string]float64{"requests": 8, "denied": 1, "per-address.requests": 8, "per-address.denied": 1}},
		{"log-variants", "access.log", nil, map[string]float64{"requests": 6, "malformed": 0, "denied": 4}},
		{"network-key", "access.log", nil, map[string]float64{"requests": 5, "denied": 3}},
		{"path-spellings", "access.log", nil, map[string]float64{"requests": 5, "denied": 3, "client-rate.requests": 5}},
		{"within-a-second", "access.log", nil, map[string]float64{"requests": 20, "denied": 0, "guessed": 20, "denied_at_once": 10}},
		{"within-a-second", "access-ms.log", nil, map[string]float64{"requests": 20, "denied": 0}},
	} {
		dir := filepath.Join("testdata", "field", c.dir)
		args := append([]string{"simulate", "-f", filepath.Join(dir, "policies.yaml"), filepath.Join(dir, c.log)}, c.flags...)
		got := figures(t, weir(t, append(args, "-o", "json")...).want(t, exitOK).out)
		for _, name := range slices.Sorted(maps.Keys(c.want)) {
			if got[name] != c.want[name] {
				t.Errorf("%v: %s is %v, want %v", args[1:], name, got[name], c.want[name])
			}
		}
		text := weir(t, args...).want(t, exitOK).out
		for line := range strings.Lines(text) {
			line = strings.TrimSuffix(line, "\n")
			if strings.ContainsFunc(line, func(r rune) bool { return unicode.IsControl(r) || unicode.Is(unicode.Cf, r) }) {
				t.Errorf("%v prints terminal control characters: %q", args[1:], line)
			}
			if strings.Contains(line, "%") && utf8.RuneCountInString(line) > console.Width {
				t.Errorf("%v prints a row of more than %d characters: %s", args[1:], console.Width, line)
			}
		}
	}
}

// figures returns the numbers of a simulation's JSON output, those of policies after
// their name.
func figures(t *testing.T, text string) map[string]float64 {
	t.Helper()
	var report map[string]any
	if err := json.Unmarshal([]byte(text), &report); err != nil {
		t.Fatal(err)
	}
	all := map[string]float64{}
	add := func(prefix string, object map[string]any) {
		for name, v := range object {
			if n, ok := v.(float64); ok {
				all[prefix+name] = n
			}
		}
	}
	add("", report)
	for _, p := range report["policies"].([]any) {
		p := p.(map[string]any)
		add(p["policy"].(string)+".", p)
	}
	return all
}
