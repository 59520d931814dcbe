package monitoring

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"
)

// A rule is an alert of rules.yaml.
type rule struct {
	Alert, Expr         string
	Labels, Annotations map[string]string
}

func read(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func readYAML(t *testing.T, file string, into any) {
	t.Helper()
	if err := yaml.Unmarshal([]byte(read(t, file)), into); err != nil {
		t.Fatalf("%s: %v", file, err)
	}
}

// glob returns the files that match a pattern, of which there must be some.
func glob(t *testing.T, pattern string) []string {
	t.Helper()
	files, err := filepath.Glob(pattern)
	if len(files) == 0 {
		t.Fatalf("no file matches %s: %v", pattern, err)
	}
	return files
}

// captures returns the first group of every match of a pattern.
func captures(pattern, text string) (all []string) {
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		all = append(all, m[1])
	}
	return all
}

func rules(t *testing.T) (all []rule) {
	t.Helper()
	var file struct{ Groups []struct{ Rules []rule } }
	readYAML(t, "rules.yaml", &file)
	for _, g := range file.Groups {
		all = append(all, g.Rules...)
	}
	if len(all) == 0 {
		t.Fatal("rules.yaml has no rules")
	}
	return all
}

// cases returns, by the name of an alert, the labels that its firing cases expect, and whether it has a silent case.
func cases(t *testing.T) (firing map[string][]string, silent map[string]bool) {
	t.Helper()
	firing, silent = map[string][]string{}, map[string]bool{}
	for _, name := range glob(t, "*_test.yaml") {
		var file struct {
			Tests []struct {
				Queries []struct {
					Expr    string
					Samples []struct{ Labels string } `yaml:"exp_samples"`
				} `yaml:"promql_expr_test"`
			}
		}
		readYAML(t, name, &file)
		for _, test := range file.Tests {
			for _, q := range test.Queries {
				alert := captures(`^count(?: by \([a-z_, ]+\) )?\(ALERTS\{alertname="(\w+)", alertstate="firing"\}\)$`, q.Expr)
				if alert == nil {
					t.Fatalf("%s: %s does not count the firing alerts of one name", name, q.Expr)
				}
				silent[alert[0]] = silent[alert[0]] || len(q.Samples) == 0
				for _, s := range q.Samples {
					firing[alert[0]] = append(firing[alert[0]], s.Labels)
				}
			}
		}
	}
	return firing, silent
}

func TestEveryAlertFiresAndIsSilentInACase(t *testing.T) {
	all := rules(t)
	firing, silent := cases(t)
	for _, r := range all {
		if firing[r.Alert] == nil || !silent[r.Alert] {
			t.Errorf("%s has a firing case: %t, a silent case: %t; want both", r.Alert, firing[r.Alert] != nil, silent[r.Alert])
		}
		for _, label := range captures(`\$labels\.(\w+)`, r.Annotations["summary"]) {
			if !strings.Contains(strings.Join(firing[r.Alert], ""), label+`="`) {
				t.Errorf("the summary of %s shows the label %s, which no case expects", r.Alert, label)
			}
		}
	}
	for name := range silent {
		if !slices.ContainsFunc(all, func(r rule) bool { return r.Alert == name }) {
			t.Errorf("a case is about %s, which is no alert", name)
		}
	}
}

func TestEveryAlertHasASeverityAndARunbook(t *testing.T) {
	const page = "https://github.com/weir-io/weir/blob/main/docs/runbooks.md#"
	runbooks := read(t, "../../docs/runbooks.md")
	sections := captures(`(?m)^## (Weir\w+)$`, runbooks)
	all := rules(t)
	for _, r := range all {
		severity, anchor := r.Labels["severity"], strings.ToLower(r.Alert)
		if !slices.Contains([]string{"critical", "warning", "info"}, severity) {
			t.Errorf("%s has the severity %q, want critical, warning or info", r.Alert, severity)
		}
		if r.Annotations["summary"] == "" || r.Annotations["description"] == "" {
			t.Errorf("%s lacks a summary or a description", r.Alert)
		}
		if got := r.Annotations["runbook_url"]; got != page+anchor {
			t.Errorf("%s has the runbook_url %q, want %q", r.Alert, got, page+anchor)
		}
		if !slices.Contains(sections, r.Alert) {
			t.Errorf("docs/runbooks.md has no section %s", r.Alert)
		}
		if row := captures(`\(#`+anchor+`\) \| ([^|]+) \|`, runbooks); row == nil || !strings.Contains(row[0], severity) {
			t.Errorf("the table of docs/runbooks.md has the severity %q for %s, want %s", row, r.Alert, severity)
		}
	}
	for _, name := range sections {
		if !slices.ContainsFunc(all, func(r rule) bool { return r.Alert == name }) {
			t.Errorf("docs/runbooks.md has a section %s, which is no alert", name)
		}
	}
}
