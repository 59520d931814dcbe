package monitoring

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// documented returns the metrics of docs/metrics.md with their labels. A test of internal/test/repo compares their names
// with the code.
func documented(t *testing.T) map[string][]string {
	t.Helper()
	all := map[string][]string{"weir_build_info": {"version"}}
	for _, cell := range captures(`(?m)^\| ([^|]+) \|`, read(t, "../../docs/metrics.md")) {
		for _, metric := range captures("`([^`]+)`", cell) {
			name, labels, _ := strings.Cut(strings.TrimSuffix(metric, "}"), "{")
			all[name] = append(all[name], strings.Split(labels, ",")...)
		}
	}
	return all
}

var selector = regexp.MustCompile(`\b(weir_\w+)(?:\{([^}]*)\})?`)

// checkNames reports the metrics of a query that do not exist, and the labels that they do not have.
func checkNames(t *testing.T, metrics map[string][]string, where, query string) {
	t.Helper()
	ofAll := []string{"job", "instance"}
	for _, m := range selector.FindAllStringSubmatch(query, -1) {
		name, histogram := strings.CutSuffix(m[1], "_bucket")
		labels, ok := metrics[name]
		if !ok {
			t.Errorf("%s: docs/metrics.md has no metric %s", where, name)
			return
		}
		if labels = append([]string{"job", "instance"}, labels...); histogram {
			labels = append(labels, "le")
		}
		for _, label := range captures(`(\w+)(?:=|!=|=~|!~)"`, m[2]) {
			if !slices.Contains(labels, label) {
				t.Errorf("%s: %s has no label %s", where, name, label)
			}
		}
		ofAll = append(ofAll, labels...)
	}
	for _, list := range captures(`\bby \(([^)]*)\)`, query) {
		for label := range strings.SplitSeq(list, ", ") {
			if !slices.Contains(ofAll, label) {
				t.Errorf("%s: no metric has the label %s in %s", where, label, query)
			}
		}
	}
}

func TestQueriesNameMetricsThatExist(t *testing.T) {
	metrics := documented(t)
	for _, r := range rules(t) {
		checkNames(t, metrics, r.Alert, r.Expr)
		checkNames(t, metrics, r.Alert, r.Annotations["description"])
	}
	for _, d := range dashboards(t) {
		for _, q := range d.queries() {
			checkNames(t, metrics, d.file, q)
		}
	}
}
