package fromenvoy_test

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"unicode/utf16"
)

const twoADay = "domain: d\ndescriptors:\n  - key: k\n    rate_limit: {unit: day, requests_per_unit: 2}\n"

func configMap(data string) string {
	return "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: limits}\ndata:\n" + data
}

func indented(text, by string) string { return by + strings.ReplaceAll(text, "\n", "\n"+by) + "\n" }

func littleEndian(text string) string {
	b := []byte{0xff, 0xfe}
	for _, u := range utf16.Encode([]rune(text)) {
		b = append(b, byte(u), byte(u>>8))
	}
	return string(b)
}

// Each text limits k=v of domain d to 2 a day, and nothing is lost.
func TestFormsOfAFile(t *testing.T) {
	block := "  a.yaml: |\n" + indented(twoADay, "    ")
	for _, tt := range []struct{ name, text, note string }{
		{"a name beside the domain", "name: d\n" + twoADay, "envoy.yaml:1:1: name: means nothing here"},
		{"a unit in a descriptor", twoADay + "    unit: hour\n", "envoy.yaml:5:5: descriptors[0].unit: means nothing here"},
		{"shadow_mode in a limit", strings.Replace(twoADay, "2}", "2, shadow_mode: true}", 1), "shadow_mode: means nothing here"},
		{"a field twice", strings.Replace(twoADay, "{unit: day", "{unit: hour, unit: day", 1), "unit is given again"},
		{"a limit twice", strings.Replace(twoADay, "2}", "9}\n    rate_limit: {requests_per_unit: 2}", 1), "rate_limit is given again"},
		{"a merge behind a field", strings.Replace(twoADay, "2}", "9, <<: {requests_per_unit: 2}}", 1), "requests_per_unit is given again"},
		{"two merges", strings.Replace(twoADay, "unit: day", "<<: [{unit: day}, {unit: hour}]", 1), ""},
		{"a byte order mark and CRLF", "\ufeff# c\r\n" + strings.ReplaceAll(twoADay, "\n", "\r\n"), ""},
		{"an explicit key", strings.Replace(twoADay, "domain: d", "? domain\n: d", 1), ""},
		{"keys with a tag and an anchor", strings.NewReplacer("domain", "!!str domain", "{unit:", "{&u unit:").Replace(twoADay), ""},
		{"UTF-16", littleEndian(twoADay), ""},
		{"a directive", "%YAML 1.1\n---\n" + twoADay + "...\n", ""},
		{"JSON", `{"domain":"d","descriptors":[{"key":"k","rate_limit":{"unit":"day","requests_per_unit":2}}]}`, ""},
		{"a second document", "domain: e\n---\n# none\n---\n" + twoADay, "envoy.yaml:5:"},
		{"a ConfigMap", configMap(block), ""},
		{"a ConfigMap with a quoted file", configMap("  a.yaml: " + strconv.Quote(twoADay) + "\n"), ""},
		{"a ConfigMap with other data", configMap("  LOG_LEVEL: debug\n" + block), "data.LOG_LEVEL: is no configuration"},
		{"a manifest", "apiVersion: v1\nkind: Service\n---\n" + configMap(block), "envoy.yaml:1:"},
		{"a list of objects", "apiVersion: v1\nkind: List\nitems:\n  -\n" + indented(configMap(block), "    "), ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s, r := compiled(t, tt.text)
			if got, _ := ask(s, "d", entries("k", "v")); got != "2 24h0m0s" || len(r.Lost) > 0 {
				t.Errorf("got %s, lost %v; want 2 a day", got, r.Lost)
			}
			if got := r.Notes.Error(); !strings.Contains(got, tt.note) || (got == "") != (tt.note == "") {
				t.Errorf("notes %q, want %q", got, tt.note)
			}
		})
	}
}

func TestRefusedLikeTheService(t *testing.T) {
	for text, want := range map[string]string{
		twoADay + "    share_threshold: true\n":                "envoy.yaml:5:22: descriptors[0].share_threshold: needs a star",
		twoADay + "    value: 1.5\n":                           "quote it",
		twoADay + "    value: 99999999999999999999\n":          "quote it",
		twoADay + "    shadow_mode: 'true'\n":                  "neither true nor false",
		twoADay + "    detailed_metric: 3\n":                   "neither true nor false",
		twoADay + "    name: {owner: a}\n":                     "descriptors[0].name.owner: unknown key",
		twoADay + "    name: [a]\n":                            "want a mapping",
		twoADay + "  - {key: a_b}\n  - {key: a, value: b}\n":   "is there already",
		twoADay + "  - {key:a}\n":                              "key:a: unknown key",
		twoADay + "# \xff\n":                                   "not UTF-8",
		twoADay + "---\n" + twoADay:                            "--merge-domains",
		strings.Replace(twoADay, "2}", "'2'}", 1):              "without quotes",
		configMap("  a.yaml: |\n    domain: d\n    keys: 1\n"): "envoy.yaml[a.yaml]:2:1: keys: unknown key",
		configMap("  a.yaml: 'descriptors: ['\n"):              "envoy.yaml[a.yaml]:",
		configMap("  a: b\n"):                                  "has no configuration",
		"# nothing\n":                                          "has no configuration",
		"domain: a/b\n---\ndomain: a:2fb\n":                    `envoy.yaml:3:1: domain: "a/b" is normalised to "a:2fb"`,
	} {
		if r := convert(text); !strings.Contains(r.Refused.Error(), want) || r.Text != nil {
			t.Errorf("%q: refused %q, want %q", text, r.Refused, want)
		}
	}
}

// Gateways generate long names, and a rule for each of many networks.
func TestGeneratedConfiguration(t *testing.T) {
	route := "route/" + strings.Repeat("long/", 20)
	text := fmt.Sprintf("domain: d\ndescriptors:\n- key: %s\n  value: %[1]s\n  descriptors:\n", route)
	for i := range 200 {
		text += fmt.Sprintf("  - {key: masked, value: 10.%d.0.0/16, rate_limit: {unit: second, requests_per_unit: %[1]d}}\n", i)
	}
	s, r := compiled(t, text)
	for value, want := range map[string]string{"10.7.0.0/16": "7 1s", "10.199.0.0/16": "199 1s", "10.7.0.1": "none"} {
		if got, _ := ask(s, "d", entries(route, route, "masked", value)); got != want || len(r.Lost) > 0 {
			t.Errorf("%s: got %s, lost %v; want %s", value, got, r.Lost, want)
		}
	}
}

// networks returns a configuration with the same networks below each of its routes. The n-th has a limit of n.
func networks(key string, routes, each int) string {
	var b strings.Builder
	b.WriteString("domain: d\ndescriptors:\n")
	for route := range routes {
		fmt.Fprintf(&b, "- key: route\n  value: r%d\n  descriptors:\n", route)
		for i := range each {
			fmt.Fprintf(&b, "  - {key: %s, value: 10.%d.%d.0/24, rate_limit: {unit: second, requests_per_unit: %d}}\n",
				key, i/256, i%256, i)
		}
	}
	return b.String()
}

func TestManyNetworks(t *testing.T) {
	const key = "masked_remote_address"
	for _, tt := range []struct {
		routes, each, notes int
		address             string // what 10.0.7.1 gets, which Envoy does not send
	}{{1, 1001, 0, "none"}, {33, 33, 1, "7 1s"}} {
		s, r := compiled(t, networks(key, tt.routes, tt.each))
		if len(r.Lost) > 0 || len(r.Notes) != tt.notes {
			t.Errorf("%v: lost %.300v, notes %.300v", tt, r.Lost, r.Notes)
		}
		for value, want := range map[string]string{
			"10.0.7.0/24": "7 1s", "10.0.32.0/24": "32 1s", "10.0.7.1": tt.address,
			"10.0.7.0/25": "none", "10.0.7.0/2": "none", "10.0.7.0/240": "none", "10.0.0.0/16": "none",
		} {
			if got, _ := ask(s, "d", entries("route", "r0", key, value)); got != want {
				t.Errorf("%v: %s gets %s, want %s", tt, value, got, want)
			}
		}
	}
}

// Nobody sees the output of an import that fails.
func TestBoundsAreToldOfTheInput(t *testing.T) {
	long := strings.Repeat("a", 2000)
	large := "domain: d\ndescriptors: " + strings.Repeat("[{key: a, value: "+long+", descriptors: ", 20) + "[\n"
	for i := range 110 {
		large += fmt.Sprintf("  {key: b, value: v%d, rate_limit: {unit: day}},\n", i)
	}
	large += "  ]" + strings.Repeat("}]", 20)
	keys := "domain: d\ndescriptors:\n"
	for i := range 33 {
		keys += fmt.Sprintf("- {key: a%d, value: 10.0.0.0/8, rate_limit: {unit: day}}\n", i)
	}
	for text, want := range map[string]string{
		keys:  `^envoy.yaml:\d+:3: .*33 conditions.*several domains$`,
		large: `^envoy.yaml:10\d:\d+: .*4 MiB.*several domains$`,
	} {
		if r := convert(text); !regexp.MustCompile(want).MatchString(r.Refused.Error()) || r.Text != nil {
			t.Errorf("refused %.400q, want %s", r.Refused, want)
		}
	}
	_, r := compiled(t, twoADay+"    value: "+long+long+"*\n")
	if !strings.HasPrefix(r.Lost.Error(), "envoy.yaml:3:") {
		t.Errorf("of a long pattern: lost %.200q", r.Lost)
	}
}

// A limit below more keys than a request has attributes stays in force, and the loss is reported.
func TestDeepConfiguration(t *testing.T) {
	for depth, lost := range map[int]int{31: 0, 32: 1, 70: 39} {
		text, pairs := "rate_limit: {unit: second, requests_per_unit: 2}", []string(nil)
		for range depth {
			text, pairs = "descriptors: [{key: k, value: v, "+text+"}]", append(pairs, "k", "v")
		}
		s, r := compiled(t, "domain: d\n"+text)
		if got, _ := ask(s, "d", entries(pairs...)); got != "2 1s" || len(r.Lost) != lost {
			t.Errorf("%d deep: got %s and %d losses, want 2 1s and %d", depth, got, len(r.Lost), lost)
		}
	}
}

// A policy has its limit's name. Its id, by which it keeps its counts, does not depend on that.
func TestNames(t *testing.T) {
	s, _ := compiled(t, `domain: d
descriptors:
  - {key: a, rate_limit: {unit: day, name: per_ip}}
  - {key: b, rate_limit: {unit: day, name: per_ip}}
  - {key: c, rate_limit: {unit: day, name: per user}}
  - {key: per_ip, rate_limit: {unit: day}}
  - {key: e, rate_limit: {unit: day, name: 制限}}
`)
	var got []string
	for _, p := range s.Policies {
		got = append(got, fmt.Sprintf("%s %s %v", p.Name, p.Spec().ID, p.Spec().Labels))
	}
	want := "per_ip a [], per_ip.2 b [{envoy.name per_ip}], per-user c [{envoy.name per user}], " +
		"per_ip.3 per_ip [], e e [{envoy.name 制限}]"
	if strings.Join(got, ", ") != want {
		t.Errorf("got  %s\nwant %s", strings.Join(got, ", "), want)
	}
}

// The service compares a value byte for byte, although match reads {id} and :id in a path as any segment.
func TestParametersOfAPathAreLiteral(t *testing.T) {
	text := "domain: d\ndescriptors:\n"
	for i, value := range []string{"/u/{id}", "/u/:name", "/it's/{id}/*"} {
		text += fmt.Sprintf("- {key: path, value: %q, rate_limit: {unit: second, requests_per_unit: %d}}\n", value, i+1)
	}
	s, _ := compiled(t, text)
	for value, want := range map[string]string{
		"/u/{id}": "1 1s", "/u/:name": "2 1s", "/it's/{id}/a/b": "3 1s", "/u/7": "none", "/it's/7/a": "none",
	} {
		if got, _ := ask(s, "d", entries("path", value)); got != want {
			t.Errorf("%s: got %s, want %s", value, got, want)
		}
	}
}
