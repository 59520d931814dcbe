package fromenvoy_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/attribute/envoyattr"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/fromenvoy"
	_ "github.com/weir-io/weir/internal/test/testenv"
)

func convert(text string) fromenvoy.Result {
	return fromenvoy.Convert([]document.Source{{Name: "envoy.yaml", Text: []byte(text)}}, false)
}

// compiled compiles what became of a configuration.
func compiled(t testing.TB, text string) (*policy.Snapshot, fromenvoy.Result) {
	t.Helper()
	r := convert(text)
	if len(r.Refused) > 0 {
		t.Fatalf("%v\nof\n%s", r.Refused, text)
	}
	docs, err := document.ParseAll("weir.yaml", r.Text)
	if err != nil {
		t.Fatalf("%v\nof\n%s", err, r.Text)
	}
	s, _, err := policy.Compile(nil, docs, 1, policy.Secret{})
	if err != nil {
		t.Fatalf("%v\nof\n%s", err, r.Text)
	}
	return s, r
}

// ask returns what applies to a descriptor: the limit's count, "shadow" behind it, or none.
func ask(s *policy.Snapshot, domain string, entries []envoyattr.Entry) (string, bucket.Hash) {
	var attributes []policy.Attribute
	for _, e := range envoyattr.Append(nil, entries) {
		attributes = append(attributes, policy.Attribute{Key: e.Key, Value: e.Value})
	}
	var c policy.Choice
	s.Choose(policy.Facts{}, domain, attributes, &c)
	if len(c.Winners) == 0 {
		return "none", bucket.Hash{}
	}
	w := &c.Winners[0]
	text := fmt.Sprint(w.Limits[0].Rule.Limit.Count, " ", w.Limits[0].Rule.Limit.Period)
	if w.Shadow {
		text += " shadow"
	}
	return text, w.Hash.Xor(w.Limits[0].Rule.Hash)
}

func entries(pairs ...string) []envoyattr.Entry {
	var all []envoyattr.Entry
	for i := 0; i < len(pairs); i += 2 {
		all = append(all, envoyattr.Entry{Key: pairs[i], Value: pairs[i+1]})
	}
	return all
}

func TestConvert(t *testing.T) {
	s, r := compiled(t, `
domain: eg/shop
descriptors:
  - key: generic_key
    value: login
    rate_limit: &few {unit: minute, requests_per_unit: 5}
  - key: path
    value: /v1/*
    share_threshold: true
    rate_limit: {<<: *few, unit: HOUR}
    detailed_metric: true
  - key: path
    rate_limit: {unit: second, requests_per_unit: 3}
    descriptors:
      - key: remote_address
        rate_limit: {unit: day}
      - key: descriptor
        value: a
        shadow_mode: true
        rate_limit: {unit: year, requests_per_unit: 9}
`)
	for _, tt := range []struct {
		entries []envoyattr.Entry
		want    string
	}{
		{entries("generic_key", "login"), "5 1m0s"},
		{entries("generic_key", "logout"), "none"},
		{entries("path", "/v1/a/b"), "5 1h0m0s"},
		{entries("path", "/v1"), "3 1s"},
		{entries("path", "/v2", "remote_address", "10.0.0.1"), "0 24h0m0s"},
		{entries("path", "/v1/a", "remote_address", "10.0.0.1"), "none"}, // the service does not go back
		{entries("path", "/v2", "descriptor", "a"), "9 8760h0m0s shadow"},
		{entries("path", "/v2", "remote_address", "10.0.0.1", "x", "y"), "none"},
	} {
		if got, _ := ask(s, "eg:2fshop", tt.entries); got != tt.want {
			t.Errorf("%v: %s, want %s\n%s", tt.entries, got, tt.want, r.Text)
		}
	}
	_, a := ask(s, "eg:2fshop", entries("path", "/v1/a"))
	if _, b := ask(s, "eg:2fshop", entries("path", "/v1/b")); a != b {
		t.Error("values of a pattern with share_threshold have counters of their own")
	}
	if len(r.Notes) != 1 || len(r.Lost) != 0 || !strings.HasPrefix(r.Notes[0].String(), "envoy.yaml:11:") {
		t.Errorf("notes %v, lost %v", r.Notes, r.Lost)
	}
}

func TestWhatCannotBeConverted(t *testing.T) {
	for _, tt := range []struct{ text, refused, lost string }{
		{"domain: a\ndescriptors: [{key: a, rate_limit: {unit: fortnight, requests_per_unit: 1}}]", "invalid unit \"fortnight\"", ""},
		{"domain: a\ndescriptors: [{key: a, rate_limt: {}}]", "envoy.yaml:2:24: descriptors[0].rate_limt: unknown key", ""},
		{"domain: a\ndescriptors: [{key: a}, {key: a}]", `"a" is there already`, ""},
		{"domain: a\ndescriptors: [{value: a}]", "descriptors[0].key: empty", ""},
		{"descriptors: []", "domain: empty", ""},
		{"domain: a\ndescriptors: [{key: a, rate_limit: {unlimited: true, unit: day}}]", "an unlimited limit has no unit", ""},
		{"domain: a\ndescriptors: [{key: a, rate_limit: {unit: day, name: x, replaces: [{name: x}]}}]", "cannot replace itself", ""},
		{"domain: a\ndescriptors: [{key: a, rate_limit: {unit: day, requests_per_unit: -1}}]", `"-1" is not in 0 to 4294967295`, ""},
		{"domain: [\n", "envoy.yaml:", ""},
		{"a: &a [1,1,1,1,1,1,1,1,1,1]\nb: &b [*a,*a,*a,*a,*a,*a,*a,*a,*a,*a]\nc: &c [*b,*b,*b,*b,*b,*b,*b,*b,*b,*b]\nd: &d [*c,*c,*c,*c,*c,*c,*c,*c,*c,*c]\n" +
			"e: &e [*d,*d,*d,*d,*d,*d,*d,*d,*d,*d]\nf: &f [*e,*e,*e,*e,*e,*e,*e,*e,*e,*e]\n", "too large once its aliases are written out", ""},
		{"domain: a\ndescriptors: [{key: a, metadata: {b: c}, rate_limit: {unit: day}}]", "", "descriptors[0].metadata: weir sends no dynamic metadata"},
		{"domain: a\ndescriptors: [{key: 'a*', rate_limit: {unit: day}}]", "", "a star in a key"},
		{"domain: a\ndescriptors: [{key: a, quota_mode: true, rate_limit: {unit: day, replaces: [{name: x}]}}]", "", "needs all descriptors of a call"},
	} {
		r := convert(tt.text)
		if got := fmt.Sprint(r.Refused); (len(r.Refused) > 0) != (tt.refused != "") || !strings.Contains(got, tt.refused) {
			t.Errorf("%.80s: refused %v, want %q", tt.text, got, tt.refused)
		}
		if got := fmt.Sprint(r.Lost); (len(r.Lost) > 0) != (tt.lost != "") || !strings.Contains(got, tt.lost) {
			t.Errorf("%.80s: lost %v, want %q", tt.text, got, tt.lost)
		}
	}
}

// A model is a node of Envoy's tree, looked up by the words of the service's documentation.
type model struct {
	name     string // key, or key_value
	count    int    // 0 = no limit
	shadow   bool
	shared   bool
	children []*model
}

// find returns what the service finds, and the name of its counter.
func find(children []*model, entries []envoyattr.Entry) (m *model, counter string) {
	for i, e := range entries {
		full := e.Key + "_" + e.Value
		var next *model
		for _, fits := range []func(string) bool{
			func(name string) bool { return name == full },
			func(name string) bool {
				return strings.Contains(name, "*") && regexp.MustCompile("^"+strings.ReplaceAll(regexp.QuoteMeta(name), `\*`, "(?s:.*)")+"$").MatchString(full)
			},
			func(name string) bool { return name == e.Key },
		} {
			for _, c := range children {
				if next == nil && fits(c.name) {
					next = c
				}
			}
		}
		if next == nil {
			return nil, ""
		}
		if next.shared {
			full = next.name
		}
		counter += full + "\x00"
		if i == len(entries)-1 {
			return next, counter
		}
		children = next.children
	}
	return nil, ""
}

// A vocabulary is what one random configuration and its requests are made of. It is small, so that
// requests find rules.
type vocabulary struct{ keys, values, asked *rapid.Generator[string] }

var (
	oddKeys = []string{
		"descriptor", ":path", "path", "404", "true", "null", "1.5", "a/b", "a b", "a: b", "geo.country", "client.id", "client",
		"geo", "domain", "remote_address", "user_agent", "ü", "#", "-", strings.Repeat("route/", 12),
	}
	oddValues = []string{
		"10.0.0.0/8", "10.0.0.1/8", "0.0.0.0/0", "2001:DB8::/32", "10.0.0.1", "a: b", "a:b",
		`"`, `\`, "'", " #", " |", "a\nb", "\t",
		"ü", "\u00a0", "\U0001f600", "null", "1.5", "{a}", "[a]", "d", "/", "none", strings.Repeat("long", 20),
	}
)

func someVocabulary(t *rapid.T) vocabulary {
	keys := append(rapid.SliceOfN(rapid.SampledFrom(oddKeys), 2, 2).Draw(t, "keys"), "a")
	x, y := "x", "y"
	if rapid.Bool().Draw(t, "odd") {
		x, y = rapid.SampledFrom(oddValues).Draw(t, "x"), rapid.SampledFrom(oddValues).Draw(t, "y")
	}
	return vocabulary{
		keys:   rapid.SampledFrom(keys),
		values: rapid.SampledFrom([]string{"", x, y, x + "/" + y, x + "*", "*" + y, x + "/*", "*", x + "*" + y}),
		asked:  rapid.SampledFrom([]string{x, y, x + "/" + y, x + y, x + "/", "z", x + "/" + y + "/z", x + "0", "10.0.0.2", ""}),
	}
}

// someTree draws a list of descriptors and writes it.
func someTree(t *rapid.T, v vocabulary, depth int, count *int, indent string, out *strings.Builder) (all []*model) {
	seen := map[string]bool{}
	for range rapid.IntRange(1, 4).Draw(t, "descriptors") {
		key, value := v.keys.Draw(t, "key"), v.values.Draw(t, "value")
		m := &model{name: key}
		if value != "" {
			m.name += "_" + value
		}
		if seen[m.name] {
			continue
		}
		seen[m.name] = true
		fmt.Fprintf(out, "%s- key: %q\n%s  value: %q\n", indent, key, indent, value)
		if m.shared = strings.Contains(value, "*") && rapid.Bool().Draw(t, "shared"); m.shared {
			fmt.Fprintf(out, "%s  share_threshold: true\n", indent)
		}
		if rapid.IntRange(0, 3).Draw(t, "limit") > 0 {
			*count++
			m.count, m.shadow = *count, rapid.IntRange(0, 3).Draw(t, "shadow") == 0
			fmt.Fprintf(out, "%s  rate_limit: {unit: second, requests_per_unit: %d}\n%s  shadow_mode: %v\n", indent, m.count, indent, m.shadow)
		}
		if depth > 1 && rapid.Bool().Draw(t, "deeper") {
			fmt.Fprintf(out, "%s  descriptors:\n", indent)
			m.children = someTree(t, v, depth-1, count, indent+"    ", out)
		}
		all = append(all, m)
	}
	return all
}

// TestAgainstEnvoysLookUp compares the policies of random configurations with a model of the
// service: which limit applies, and which requests share a counter.
func TestAgainstEnvoysLookUp(t *testing.T) { rapid.Check(t, likeEnvoy(t)) }

func FuzzAgainstEnvoysLookUp(f *testing.F) {
	f.Add([]byte(strings.Repeat("descriptors", 1000)))
	f.Fuzz(func(t *testing.T, choices []byte) { rapid.MakeFuzz(likeEnvoy(t))(t, choices) })
}

func likeEnvoy(t *testing.T) func(*rapid.T) {
	return func(rt *rapid.T) {
		var text strings.Builder
		text.WriteString("domain: d\ndescriptors:\n")
		v := someVocabulary(rt)
		tree := someTree(rt, v, 3, new(int), "  ", &text)
		s, r := compiled(t, text.String())
		if len(r.Lost) > 0 {
			rt.Fatalf("lost %v\n%s", r.Lost, &text)
		}
		counters := map[string]bucket.Hash{}
		for range 30 {
			var request []envoyattr.Entry
			for range rapid.IntRange(1, 3).Draw(rt, "entries") {
				request = append(request, envoyattr.Entry{Key: v.keys.Draw(rt, "key"), Value: v.asked.Draw(rt, "value")})
			}
			want := "none"
			m, counter := find(tree, request)
			if m != nil && m.count > 0 {
				if want = fmt.Sprint(m.count, " 1s"); m.shadow {
					want += " shadow"
				}
			}
			got, hash := ask(s, "d", request)
			if got != want {
				rt.Fatalf("%v: %s, want %s\n%s\n%s", request, got, want, &text, r.Text)
			}
			if want == "none" {
				continue
			}
			for other, h := range counters {
				if (other == counter) != (h == hash) {
					rt.Fatalf("%v: counters %q and %q are one: %v\n%s\n%s", request, counter, other, h == hash, &text, r.Text)
				}
			}
			counters[counter] = hash
		}
	}
}
