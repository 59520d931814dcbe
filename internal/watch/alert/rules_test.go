package alert

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	dto "github.com/prometheus/client_model/go"
	"go.yaml.in/yaml/v4"

	"github.com/weir-io/weir/internal/watch/notify"
)

const deployed = "../../../deploy/prometheus/"

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func readYAML(t *testing.T, path string, into any) {
	t.Helper()
	if err := yaml.Unmarshal(must(os.ReadFile(path)), into); err != nil {
		t.Fatal(err)
	}
}

// span reads a duration of Prometheus.
func span(text string) time.Duration {
	if days, rest, ok := strings.Cut(text, "d"); ok {
		return time.Duration(must(strconv.Atoi(days)))*day + span(rest)
	}
	return must(time.ParseDuration(cmp.Or(text, "0")))
}

func TestSummariesExpand(t *testing.T) {
	for _, r := range rules {
		if text := expand(r.summary, nil, 1); strings.Contains(text, "{{") || strings.Contains(text, "%!") {
			t.Errorf("the summary of %s comes out as %q", r.name, text)
		}
		if want := strings.Contains(r.summary, ".domain"); r.ofDomains != want {
			t.Errorf("ofDomains of %s is %t, want %t", r.name, r.ofDomains, want)
		}
	}
}

// A promtoolCase is one test of deploy/prometheus.
type promtoolCase struct {
	Name, Interval string
	Input          []struct{ Series, Values string } `yaml:"input_series"`
	Counts         []struct {
		At      string `yaml:"eval_time"`
		Expr    string
		Samples []struct {
			Labels string
			Value  int
		} `yaml:"exp_samples"`
	} `yaml:"promql_expr_test"`
	Texts []struct {
		At     string `yaml:"eval_time"`
		Name   string `yaml:"alertname"`
		Alerts []struct {
			Annotations map[string]string `yaml:"exp_annotations"`
		} `yaml:"exp_alerts"`
	} `yaml:"alert_rule_test"`
}

var (
	labelPair  = regexp.MustCompile(`(\w+)="([^"]*)"`)
	valueRun   = regexp.MustCompile(`^(_|-?[\d.e]+)([+-][\d.e]+)?(?:x(\d+))?$`)
	groupingBy = regexp.MustCompile(`by \(([^)]*)\)`)
)

func pairsIn(text string) map[string]string {
	pairs := map[string]string{}
	for _, m := range labelPair.FindAllStringSubmatch(text, -1) {
		pairs[m[1]] = m[2]
	}
	return pairs
}

// valuesIn expands the notation of promtool. An absent sample is nil.
func valuesIn(text string) (all []*float64) {
	for word := range strings.FieldsSeq(strings.ReplaceAll(text, "stale", "_")) {
		m := valueRun.FindStringSubmatch(word)
		if m[1] == "_" {
			all = append(all, make([]*float64, must(strconv.Atoi(cmp.Or(m[3], "1"))))...)
			continue
		}
		for i := range must(strconv.Atoi(cmp.Or(m[3], "0"))) + 1 {
			all = append(all, new(must(strconv.ParseFloat(m[1], 64))+float64(i)*must(strconv.ParseFloat(cmp.Or(m[2], "0"), 64))))
		}
	}
	return all
}

// scrape returns the metrics of each node at a sample, and the round with what the cluster knows without metrics.
func (c *promtoolCase) scrape(i int, values [][]*float64) (map[string][]*dto.MetricFamily, *round) {
	nodes := map[string][]*dto.MetricFamily{}
	r := &round{now: time.Unix(0, 0).Add(time.Duration(i) * span(c.Interval)), readings: map[string]readings{}}
	for s, input := range c.Input {
		name, _, _ := strings.Cut(input.Series, "{")
		pairs := pairsIn(input.Series)
		if i >= len(values[s]) || values[s][i] == nil || pairs["job"] != "weir" {
			continue
		}
		id, value, m := pairs[instance], values[s][i], &dto.Metric{}
		for _, l := range slices.Sorted(maps.Keys(pairs)) {
			m.Label = append(m.Label, &dto.LabelPair{Name: new(l), Value: new(pairs[l])})
		}
		if name == "up" && *value == 0 {
			r.down = append(r.down, id)
		}
		r.led = r.led || name == "weir_raft_state" && pairs["state"] == "leader" && *value == 1
		if strings.HasSuffix(name, "_total") || strings.HasSuffix(name, "_bucket") {
			name, m.Counter = strings.TrimSuffix(name, "_bucket"), &dto.Counter{Value: value}
		} else {
			m.Gauge = &dto.Gauge{Value: value}
		}
		at := slices.IndexFunc(nodes[id], func(f *dto.MetricFamily) bool { return f.GetName() == name })
		if at < 0 {
			at, nodes[id] = len(nodes[id]), append(nodes[id], &dto.MetricFamily{Name: new(name)})
		}
		nodes[id][at].Metric = append(nodes[id][at].Metric, m)
	}
	return nodes, r
}

// run returns what fires at a time, by the name of an alert.
func (c *promtoolCase) run() func(at, name string) []notify.Alert {
	var values [][]*float64
	for _, input := range c.Input {
		values = append(values, valuesIn(input.Values))
	}
	histories, verdicts := map[string]*history{}, []verdict{{}}
	return func(at, name string) []notify.Alert {
		last := int(span(at) / span(c.Interval))
		for len(verdicts) <= last+1 {
			nodes, r := c.scrape(len(verdicts)-1, values)
			for id, families := range nodes {
				process := id // a restart loses the history
				for _, f := range families {
					if f.GetName() == "process_start_time_seconds" {
						process += fmt.Sprint(f.GetMetric()[0].GetGauge().GetValue())
					}
				}
				histories[process] = cmp.Or(histories[process], &history{})
				r.readings[id] = histories[process].sample(r.now, families, queries)
			}
			verdicts = append(verdicts, verdicts[len(verdicts)-1].next(r))
		}
		return slices.DeleteFunc(verdicts[last+1].firingBeyond(verdict{}), func(a notify.Alert) bool { return a.Name != name })
	}
}

// countBy counts alerts as a query of a case does.
func countBy(query string, alerts []notify.Alert) map[string]int {
	counts, by := map[string]int{}, groupingBy.FindStringSubmatch(query)
	for _, a := range alerts {
		if severity := pairsIn(query)["severity"]; severity != "" && severity != a.Severity {
			continue
		}
		a.Labels["severity"] = a.Severity
		maps.DeleteFunc(a.Labels, func(name, _ string) bool { return by == nil || !slices.Contains(strings.Split(by[1], ", "), name) })
		counts[fmt.Sprint(a.Labels)]++
	}
	return counts
}

func TestTheCasesOfPrometheusAreJudgedAlike(t *testing.T) {
	fired, silent := map[string]bool{}, map[string]bool{}
	for _, path := range must(filepath.Glob(deployed + "*_test.yaml")) {
		var file struct{ Tests []promtoolCase }
		readYAML(t, path, &file)
		for _, c := range file.Tests {
			firing := c.run()
			for _, check := range c.Counts {
				name, want := pairsIn(check.Expr)["alertname"], map[string]int{}
				at := slices.IndexFunc(rules, func(r rule) bool { return r.name == name })
				if at < 0 {
					continue // one of scrapeRules, which promtool tests
				}
				for _, a := range firing(check.At, name) {
					if names := rules[at].labelNames(); len(names) != len(a.Labels) {
						t.Errorf("%s has the labels %v, and can be silenced by %v", name, a.Labels, names)
					}
				}
				for _, s := range check.Samples {
					want[fmt.Sprint(pairsIn(s.Labels))] = s.Value
				}
				if got := countBy(check.Expr, firing(check.At, name)); !maps.Equal(got, want) {
					t.Errorf("%s: at %s, %s is %v, want %v", c.Name, check.At, name, got, want)
				}
				fired[name], silent[name] = fired[name] || len(want) > 0, silent[name] || len(want) == 0
			}
			for _, check := range c.Texts {
				var got, want []string
				for _, a := range firing(check.At, check.Name) {
					got = append(got, a.Summary)
				}
				for _, a := range check.Alerts {
					want = append(want, a.Annotations["summary"])
				}
				if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
					t.Errorf("%s: at %s, %s says %q, want %q", c.Name, check.At, check.Name, got, want)
				}
			}
		}
	}
	for _, r := range rules {
		if !fired[r.name] || !silent[r.name] {
			t.Errorf("%s needs a case where it fires, and one where it is silent", r.name)
		}
	}
}
