package document_test

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/test/errtest"
)

func TestParse(t *testing.T) {
	text := `# the shop
domain: shop-api
policies:
  - name: client-rate
    match: {method: [GET, HEAD], path: /v1/orders/**, tier: "*", client_ip: "::ffff:10.0.0.0/104"}
    key: [user, client]
    limits:
      - {name: pace, algorithm: token_bucket, rate: 100/s, burst: 200}
      - {algorithm: sliding_window, rate: 10_000/day}
      - algorithm: fixed_window
        rate: 5/month
        zone: Europe/Berlin
    group: clients
    priority: -10
    id: old-name
    mode: shadow
    fail_mode: closed

  - name: rest
    key: []
    limits: unlimited
  # the queue
  - name: queue
    key: [client]
    mode: off
    limits:
    - {algorithm: leaky_bucket, rate: 1/10s, max_wait: 1m30s}
    - {algorithm: concurrency, permits: 3}
    - {algorithm: sliding_log, rate: 0/s}
`
	d, err := document.Parse("shop.yaml", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	type plain struct {
		Name, ID, Group, Match string
		Key                    []string
		Limits                 []document.Limit
		Unlimited              bool
		Priority               int
		Mode                   document.Mode
		FailMode               bucket.FailMode
	}
	var got []plain
	for _, p := range d.Policies {
		var match []string
		for i := range p.Match {
			match = append(match, p.Match[i].Attribute+"="+p.Match[i].String())
		}
		var key []string
		for i := range p.Key {
			key = append(key, p.Key[i].String())
		}
		got = append(got, plain{p.Name, p.ID, p.Group, strings.Join(match, " "), key, p.Limits, p.Unlimited, p.Priority, p.Mode, p.FailMode})
	}
	want := []plain{
		{Name: "client-rate", ID: "old-name", Group: "clients", Match: "client_ip=10.0.0.0/8 method=[GET, HEAD] path=/v1/orders/** tier=*",
			Key: []string{"client", "user"}, Priority: -10, Mode: document.Shadow, FailMode: bucket.FailClosed, Limits: []document.Limit{
				{Name: "pace", Rate: "100/s", Numbers: bucket.Limit{Algorithm: bucket.TokenBucket, Count: 100, Period: time.Second, Burst: 200}},
				{Name: "2", Rate: "10_000/day", Numbers: bucket.Limit{Algorithm: bucket.SlidingWindow, Count: 10_000, Period: 24 * time.Hour}},
				{Name: "3", Rate: "5/month", Numbers: bucket.Limit{Algorithm: bucket.FixedWindow, Count: 5, Calendar: bucket.Month, Zone: berlin}},
			}},
		{Name: "rest", ID: "rest", Group: "rest", Unlimited: true, Mode: document.Enforce, FailMode: bucket.FailLocal},
		{Name: "queue", ID: "queue", Group: "queue", Key: []string{"client"}, Mode: document.Off, FailMode: bucket.FailLocal, Limits: []document.Limit{
			{Name: "1", Rate: "1/10s", Numbers: bucket.Limit{Algorithm: bucket.LeakyBucket, Count: 1, Period: 10 * time.Second, Burst: 1, MaxWait: 90 * time.Second}},
			{Name: "2", Numbers: bucket.Limit{Algorithm: bucket.Concurrency, Count: 3, TTL: time.Minute}},
			{Name: "3", Rate: "0/s", Numbers: bucket.Limit{Algorithm: bucket.SlidingLog, Period: time.Second}},
		}},
	}
	for i := range want {
		if i >= len(got) || !reflect.DeepEqual(got[i], want[i]) {
			t.Errorf("policy %d:\n%+v, want\n%+v", i, got[i], want[i])
		}
	}
	if len(got) != len(want) || d.Domain != "shop-api" || string(d.Text) != text {
		t.Errorf("%d policies of %q", len(got), d.Domain)
	}
}

func TestFormsOfDocuments(t *testing.T) {
	const one = "domain: shop\npolicies:\n- name: a\n  key: []\n  limits: unlimited\n"
	for name, text := range map[string]string{
		"list at the margin":    one,
		"carriage returns":      strings.ReplaceAll(one, "\n", "\r\n"),
		"byte order mark":       "\ufeff" + one,
		"begin and end":         "---\n" + one + "...\n",
		"policies first":        "policies:\n  - name: a\n    key: []\n    limits: unlimited\ndomain: shop\n",
		"flow style":            `{"domain": "shop", "policies": [{"name": "a", "key": [], "limits": "unlimited"}]}`,
		"flow list":             "domain: shop\npolicies: [{name: a, key: [], limits: unlimited}]\n",
		"comments everywhere":   "# x\ndomain: shop # y\n\npolicies: # z\n  # w\n  - # v\n    name: a\n# u\n    key: [] # t | \n\n    limits: unlimited\n# s",
		"no newline at the end": strings.TrimRight(one, "\n"),
		"a long list":           one + "  match:\n    client: [" + manyClients(200) + "]\n",
	} {
		t.Run(name, func(t *testing.T) {
			d, err := document.Parse("x.yaml", []byte(text))
			if err != nil {
				t.Fatal(err)
			}
			if d.Domain != "shop" || len(d.Policies) != 1 || d.Policies[0].Name != "a" || !d.Policies[0].Unlimited {
				t.Errorf("%+v", d)
			}
		})
	}
}

// manyClients returns n values of a list.
func manyClients(n int) string {
	var all []string
	for i := range n {
		all = append(all, fmt.Sprintf("c%d", i))
	}
	return strings.Join(all, ", ")
}

func TestProblems(t *testing.T) {
	adapt := func(settings string) string {
		return "domain: d\npolicies:\n  - {name: p, key: [], limits: [{algorithm: concurrency, permits: 1}], adapt: " + settings + "}"
	}
	in := func(field string) string {
		return "domain: shop\npolicies:\n  - name: a\n    key: []\n    limits: unlimited\n    " + field + "\n"
	}
	keyed := func(key string) string {
		return "domain: shop\npolicies:\n  - name: a\n    limits: unlimited\n    key: [" + key + "]\n"
	}
	limit := func(l string) string {
		return "domain: shop\npolicies:\n  - name: a\n    key: []\n    limits:\n      - {" + l + "}\n"
	}
	tests := []struct{ name, text, want string }{
		{"empty", "", "x.yaml: the document is empty"},
		{"comments only", "# nothing\n", "the document is empty"},
		{"no mapping", "- a\n", "x.yaml:1:1: want the fields of a document"},
		{"no domain", "policies: []\n", `domain: missing`},
		{"no policies", "domain: shop\n", `policies: missing`},
		{"blank policies", "domain: shop\npolicies:\n", `x.yaml:2:1: policies: blank`},
		{"policies no list", "domain: shop\npolicies: {a: b}\n", `x.yaml:2:11: policies: want a list of policies, not a mapping`},
		{"domain of strange letters", "domain: a/b\npolicies: []\n", `x.yaml:1:9: domain: "a/b" is not a domain`},
		{"domain a number", "domain: 7\npolicies: []\n", `quote it: "7"`},
		{"unknown field", in("grupo: x"), `x.yaml:6:5: policies[0].grupo: unknown field "grupo": did you mean "group"?`},
		{"unknown field, nothing near", in("zzzzzz: x"), `the fields here are name, id, labels, match`},
		{"blank field", in("group:"), "x.yaml:6:5: policies[0].group: blank"},
		{"null field", in("group: ~"), "policies[0].group: blank"},
		{"empty text", in(`group: ""`), "policies[0].group: blank"},
		{"unquoted number", in("match: {tier: 1}"), `x.yaml:6:19: policies[0].match.tier: 1 is a number, not a string: quote it: "1"`},
		{"unquoted truth", in("match: {tier: true}"), `quote it: "true"`},
		{"unquoted float", in("match: {tier: 1.5}"), `quote it: "1.5"`},
		{"unquoted number in a list", in("match: {tier: [a, 2]}"), `x.yaml:6:23: policies[0].match.tier[1]: 2 is a number`},
		{"unquoted name", in("match: {1: a}"), `quote it: "1"`},
		{"octal", in("priority: 010"), "x.yaml:6:15: write the number without leading zeros"},
		{"hexadecimal", in("priority: 0x10"), "write the number in decimals"},
		{"quoted number", in(`priority: "10"`), "write it without quotes: 10"},
		{"number too large", in("priority: 99999999999"), "is not in -2147483648 to 2147483647"},
		{"repeated field", in("key: [a]"), "x.yaml:6:5: policies[0].key: repeated: it is on line 4 already"},
		{"repeated attribute of match", in("match: {a: b, a: c}"), "policies[0].match.a: repeated"},
		{"repeated value", in("match: {a: [b, b]}"), `policies[0].match.a[1]: repeated: "b"`},
		{"star in a list", in(`match: {a: [b, "*"]}`), `write a: "*" alone`},
		{"empty list", in("match: {a: []}"), "an empty list matches nothing"},
		{"unquoted glob", in("match: {host: *.example.com}"), `x.yaml:6:19: this is not the name of a YAML alias; quote a value that is or begins with a star`},
		{"three stars", in(`match: {path: /a/***}`), "stars in a row mean nothing"},
		{"host bits", in(`match: {client_ip: 10.1.2.3/8}`), "write 10.0.0.0/8"},
		{"no address", in(`match: {client_ip: localhost}`), "neither an address nor a network"},
		{"glob of addresses", in(`match: {client_ip: "10.*"}`), "write those as CIDR"},
		{"attribute of strange letters", in(`match: {a b: c}`), "is not the name of an attribute"},
		{"mode unknown", in("mode: shadwo"), `x.yaml:6:11: policies[0].mode: unknown mode "shadwo": did you mean "shadow"?`},
		{"fail mode unknown", in("fail_mode: ajar"), "take one of local, open, closed"},
		{"schedule without a time", in("schedule: {zone: UTC}"), "policies[0].schedule: says no time"},
		{"schedule never on", in("schedule: {days: Tue, dates: [2027-04-05]}"), "policies[0].schedule: the schedule is never on"},
		{"schedule that ends first", in("schedule: {from: 2027-04-05, until: 2027-04-05}"), "until is not after from"},
		{"schedule of an unknown zone", in("schedule: {days: Mon, zone: Europe/Berlinn}"), "policies[0].schedule.zone: unknown time zone"},
		{"schedule of no day", in("schedule: {days: Mo}"), `policies[0].schedule.days: "Mo" is not a day`},
		{"schedule of no hours", in("schedule: [{hours: [\"09:00-17:00\", \"9-17\"]}]"), `policies[0].schedule[0].hours[1]: "9-17" is not a range of hours`},
		{"schedule of no length", in("schedule: {hours: \"09:00-09:00\"}"), "has no length: the whole day is 00:00-24:00"},
		{"schedule of no date", in("schedule: {dates: [\"02-30\"]}"), `"02-30" is not a date of the calendar`},
		{"schedule at no time", in("schedule: {from: tomorrow}"), `"tomorrow" is not a time`},
		{"schedule of a number", in("schedule: {dates: 1124}"), "1124 is a number, not a string"},
		{"schedule empty", in("schedule: []"), "0 schedules: write 1 to 64"},
		{"labels too many", in("labels: {a1: x, a2: x, a3: x, a4: x, a5: x, a6: x, a7: x, a8: x, a9: x, b1: x, b2: x, b3: x, b4: x, b5: x, b6: x, b7: x, b8: x}"), "17 labels: a policy has at most 16"},
		{"label too long", in("labels: {a: " + strings.Repeat("x", 257) + "}"), "policies[0].labels.a: 257 bytes"},
		{"label of a number", in("labels: {a: 1}"), `policies[0].labels.a: 1 is a number, not a string: quote it: "1"`},
		{"key spelled unknown", keyed("{user: upper}"), `policies[0].key[0].user: "upper" is not a normalisation step: take one of trim`},
		{"key with a length for texts", keyed("{user: ipv4/24}"), "ipv4 is for client_ip alone"},
		{"key of an impossible network", keyed("{client_ip: ipv4/33}"), "write ipv4/N with N from 1 to 32"},
		{"key without templates", keyed("{path: template}"), "the document has no templates for this attribute"},
		{"key of two in one", keyed("{user: lower, path: lower}"), "2 attributes: write each by itself"},
		{"key blank", keyed("{user: }"), "policies[0].key[0].user: blank: say how"},
		{"key twice", keyed("user, {user: lower}"), `policies[0].key[1]: repeated: "user" is in the key already`},
		{"template unreachable", "domain: a\ntemplates: {path: [\"/a/{id}\", \"/a/{other}\"]}\npolicies: []\n", `templates.path[1]: it never matches: "/a/{id}" comes first`},
		{"template of addresses", "domain: a\ntemplates: {client_ip: [\"{a}\"]}\npolicies: []\n", "templates.client_ip: addresses have no templates"},
		{"templates of one text", "domain: a\ntemplates: {path: /a}\npolicies: []\n", "templates.path: want a list of templates"},
		{"overrides", in("overrides: {}"), "`overrides` is not supported by this version of weir"},
		{"response empty", in("response: {}"), "policies[0].response: says nothing"},
		{"response of success", in("response: {status: 200}"), `"200" is not in 400 to 599`},
		{"response too long", in("response: {body: " + strings.Repeat("x", 4097) + "}"), "4097 bytes: body and headers have at most 4096"},
		{"response of a type alone", in("response: {content_type: text/html}"), "there is no body that could be of a type"},
		{"response with a server's header", in("response: {headers: {retry-after: \"5\"}}"), "servers set Retry-After by themselves"},
		{"response with two lines", in("response: {headers: {x-a: \"a\\r\\nb\"}}"), "a header is one line of ASCII"},
		{"response with no header", in("response: {headers: {\"x a\": b}}"), "is not the name of a header"},
		{"adapt without limits", in("adapt: {signal: a, errors: 1%}"), "nothing to scale"},
		{"adapt without a target", adapt("{signal: orders}"), "no target"},
		{"adapt without a signal", adapt("{latency: 1s}"), "missing: name the signal"},
		{"adapt by an unknown control", adapt("{signal: a, latency: 1s, control: gradiant}"), "did you mean \"gradient\""},
		{"adapt to no latency", adapt("{signal: a, latency: 0s}"), "write 1us to 1h"},
		{"adapt to a bare number", adapt("{signal: a, errors: 0.02}"), "write a percentage"},
		{"adapt to NaN", adapt("{signal: a, errors: NaN%}"), "write a percentage"},
		{"adapt down to nothing", adapt("{signal: a, errors: 1%, min: 0%}"), "from 1% to 100%"},
		{"adapt below the limit", adapt("{signal: a, errors: 1%, max: 50%}"), "from 100% to 1000%"},
		{"adapt to the latency of processors", adapt("{signal: weir.cpu, latency: 1s}"), "has no latency"},
		{"adapt to reported processors", adapt("{signal: a, cpu: 50%}"), "only signal weir.cpu"},
		{"adapt to a reserved signal", adapt("{signal: weir.disk, latency: 1s}"), "reserved"},
		{"adapt in two ways", adapt("{signal: a, errors: 1%}") + "\n  - {name: q, key: [], limits: [{algorithm: concurrency, permits: 1}], adapt: {signal: a, errors: 2%}}", "an earlier policy has {signal: a, control: aimd, errors: 1%, min: 10%, max: 100%}"},
		{"partition_mode half", in("partition_mode: half"), `x.yaml:6:21: policies[0].partition_mode: unknown partition_mode "half": take one of strict, balanced, open`},
		{"strict and local", in("partition_mode: strict\n    fail_mode: local"), "x.yaml:7:16: policies[0].fail_mode: partition_mode strict admits nothing without the owner: write fail_mode closed"},
		{"strict and open", in("partition_mode: strict\n    fail_mode: open"), "x.yaml:7:16: policies[0].fail_mode: partition_mode strict admits nothing without the owner: write fail_mode closed"},
		{"strict and half", in("partition_mode: strict\n    cold_start: half"), "x.yaml:7:17: policies[0].cold_start: partition_mode strict treats lost counts as used up: write cold_start empty"},
		{"cold_start unknown", in("cold_start: full"), "policies[0].cold_start: unknown cold_start"},
		{"durability", in("durability: async"), "`durability` is not supported by this version of weir"},
		{"clients of no attribute", "domain: a\nclients: {}\npolicies: []\n", "x.yaml:2:10: clients.attribute: missing"},
		{"list of nothing", in("match: {client_ip: {}}"), "want a value, a list of values, or {list: NAME}"},
		{"list by another word", in("match: {client_ip: {lst: offices}}"), `unknown field "lst": did you mean "list"?`},
		{"cost that no request can send", limit("algorithm: fixed_window, rate: 3/day, cost: {attribute: client.tier}"), `a request cannot send "client.tier"`},
		{"key missing", "domain: shop\npolicies:\n  - name: a\n    limits: unlimited\n", "x.yaml:3:5: policies[0].key: missing"},
		{"key no list", "domain: shop\npolicies:\n  - name: a\n    key: client\n    limits: unlimited\n", "write [client]"},
		{"key repeated", "domain: shop\npolicies:\n  - name: a\n    key: [a, a]\n    limits: unlimited\n", `policies[0].key[1]: repeated: "a"`},
		{"name missing", "domain: shop\npolicies:\n  - key: []\n    limits: unlimited\n", "policies[0].name: missing"},
		{"name of strange letters", "domain: shop\npolicies:\n  - name: a b\n    key: []\n    limits: unlimited\n", `"a b" is not a name`},
		{"limits missing", "domain: shop\npolicies:\n  - name: a\n    key: []\n", "policies[0].limits: missing"},
		{"limits blank", "domain: shop\npolicies:\n  - name: a\n    key: []\n    limits:\n", "policies[0].limits: blank"},
		{"limits empty", "domain: shop\npolicies:\n  - name: a\n    key: []\n    limits: []\n", "policies[0].limits: no limit"},
		{"limits another word", "domain: shop\npolicies:\n  - name: a\n    key: []\n    limits: none\n", "or the word unlimited"},
		{"policy twice", in("") + "  - name: a\n    key: []\n    limits: unlimited\n", `x.yaml:7:5: policies[a]: repeated: policy "a" begins on line 3 already`},
		{"id twice", in("") + "  - name: b\n    id: a\n    key: []\n    limits: unlimited\n", `the id "a" is that of the policy on line 3`},
		{"blank policy", in("") + "  -\n", "x.yaml:7:"},
		{"algorithm missing", limit("permits: 1"), "policies[0].limits[0].algorithm: missing"},
		{"algorithm unknown", limit("algorithm: tokenbucket, rate: 1/s"), `did you mean "token_bucket"?`},
		{"rate missing", limit("algorithm: token_bucket"), "policies[0].limits[0].rate: missing: token_bucket needs it"},
		{"permits missing", limit("algorithm: concurrency"), "limits[0].permits: missing"},
		{"rate without period", limit("algorithm: token_bucket, rate: 100"), "as in 100/s"},
		{"broken count", limit("algorithm: token_bucket, rate: 0.5/s"), "write 1/2s"},
		{"broken count of a longer time", limit("algorithm: token_bucket, rate: 1.25/10m"), "write 1/8m"},
		{"count too large", limit("algorithm: token_bucket, rate: 1000000000001/s"), "0 to 10^12"},
		{"negative count", limit("algorithm: token_bucket, rate: -1/s"), "0 to 10^12"},
		{"period unknown", limit("algorithm: token_bucket, rate: 1/fortnight"), "PERIOD is a duration"},
		{"period too short", limit("algorithm: token_bucket, rate: 1/us"), "is not in 1ms to 366d"},
		{"period too long", limit("algorithm: token_bucket, rate: 1/367d"), "is not in 1ms to 366d"},
		{"month of a token bucket", limit("algorithm: token_bucket, rate: 1/month"), "only fixed_window follows the calendar"},
		{"ten years to fill", limit("algorithm: token_bucket, rate: 1/d, burst: 3661"), "takes ten years or more"},
		{"burst zero", limit("algorithm: token_bucket, rate: 1/s, burst: 0"), "limits[0].burst: \"0\" is not in 1 to"},
		{"burst of a window", limit("algorithm: fixed_window, rate: 1/s, burst: 3"), "fixed_window has no burst"},
		{"log too long", limit("algorithm: sliding_log, rate: 10001/s"), "take sliding_window for more"},
		{"permits too many", limit("algorithm: concurrency, permits: 10001"), "is not in 0 to 10000"},
		{"ttl too long", limit("algorithm: concurrency, permits: 1, ttl: 367d"), "limits[0].ttl: 8808h0m0s is not in 1ms to 366d"},
		{"duration without a unit", limit("algorithm: leaky_bucket, rate: 1/s, max_wait: 5"), "limits[0].max_wait: 5 is not a duration: add a unit, as in 5s"},
		{"block too short", limit("algorithm: sliding_log, rate: 3/s, block: 1us"), "limits[0].block: 1µs is not in 1ms to 366d"},
		{"block of permits", limit("algorithm: concurrency, permits: 1, block: 1m"), "limits[0].block: concurrency has no block"},
		{"anchor without a calendar", limit("algorithm: fixed_window, rate: 3/1h, anchor: {hour: \"03:00\"}"), "limits[0].anchor: only a day, a week and a month"},
		{"anchor of another algorithm", limit("algorithm: sliding_log, rate: 3/1h, anchor: {day: 3}"), "limits[0].anchor: sliding_log has no anchor"},
		{"anchor of another unit", limit("algorithm: fixed_window, rate: 3/month, anchor: {weekday: sun}"), "limits[0].anchor.weekday: a month begins at its day: write {day: …}"},
		{"anchor on no day", limit("algorithm: fixed_window, rate: 3/month, anchor: {day: 32}"), "limits[0].anchor.day: \"32\" is not in 1 to 31"},
		{"anchor at no hour", limit("algorithm: fixed_window, rate: 3/day, anchor: {hour: \"25:00\"}"), "limits[0].anchor.hour: \"25:00\" is not a time of day"},
		{"anchor empty", limit("algorithm: fixed_window, rate: 3/day, anchor: {}"), "limits[0].anchor: empty: write {hour: …}"},
		{"cost negative", limit("algorithm: fixed_window, rate: 3/day, cost: -1"), "limits[0].cost: \"-1\" is not in 0 to"},
		{"cost of a word", limit("algorithm: fixed_window, rate: 3/day, cost: tokens"), "limits[0].cost: unknown cost \"tokens\": write a whole number"},
		{"cost of no attribute", limit("algorithm: fixed_window, rate: 3/day, cost: {}"), "limits[0].cost.attribute: missing"},
		{"ttl without a unit", limit("algorithm: concurrency, permits: 1, ttl: 60"), "limits[0].ttl: 60 is not a duration"},
		{"priority in words", in("priority: high"), "policies[0].priority: not a whole number: write one in -2147483648 to 2147483647"},
		{"zone without a calendar", limit("algorithm: fixed_window, rate: 1/24h, zone: Europe/Berlin"), "a zone needs a calendar's period"},
		{"zone unknown", limit("algorithm: fixed_window, rate: 1/day, zone: Europe/Berln"), "unknown time zone"},
		{"zone of the machine", limit("algorithm: fixed_window, rate: 1/day, zone: Local"), "unknown time zone"},
		{"zone outside of the folder", limit("algorithm: fixed_window, rate: 1/day, zone: ../etc/passwd"), "unknown time zone"},
		{"limit name twice", "domain: shop\npolicies:\n  - name: a\n    key: []\n    limits:\n      - {name: \"2\", algorithm: token_bucket, rate: 1/s}\n      - {algorithm: token_bucket, rate: 1/s}\n", `limits[1].name: repeated: the policy has a limit "2" already`},
		{"not closed", "domain: shop\npolicies: [\n", "not valid YAML"},
		{"quote not closed", in(`group: "x`), "x.yaml:6:12: "},
		{"tab", "domain: shop\npolicies:\n\t- name: a\n", "x.yaml:3:1: the line is indented by a tab"},
		{"control character", "domain: shop\x00\npolicies: []\n", `x.yaml:1:13: the line holds the control character '\x00'`},
		{"not UTF-8", "domain: shop # \xff\npolicies: []\n", "x.yaml:1:1: the line is not UTF-8"},
		{"block text", in("group: |\n      x"), `x.yaml:6:12: policies[0].group: "x\n" is not a name`},
		{"anchor", in("group: & g"), "x.yaml:6:12: this is not the name of a YAML anchor"},
		{"tag", in("group: !!str g"), "YAML tags are not supported"},
		{"merge", in("<<: off"), "a merge key needs a mapping"},
		{"two documents", "domain: a\npolicies: []\n---\ndomain: b\npolicies: []\n", "x.yaml:3:1: the text goes on after its document"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			d, err := document.Parse("x.yaml", []byte(tt.text))
			if err == nil {
				t.Fatalf("no error, want %q; got %+v", tt.want, d)
			}
			var problems document.Problems
			if !errors.As(err, &problems) || len(problems) == 0 {
				t.Fatalf("%T is not Problems", err)
			}
			if !strings.Contains(err.Error(), tt.want) {
				t.Errorf("%v\nwant %q", err, tt.want)
			}
		})
	}
}

// TestAllProblems wants every problem of a document at once, also beside a policy that is
// no YAML.
func TestAllProblems(t *testing.T) {
	_, err := document.Parse("x.yaml", []byte(`domain: shop!
policies:
  - name: a
    key: [a
    limits: unlimited
  - name: b
    kye: []
    limits: [{algorithm: token_bucket, rate: 0.1/s}]
  - name: c
    key: []
    limits: []
`))
	var problems document.Problems
	if !errors.As(err, &problems) {
		t.Fatal(err)
	}
	var lines []int
	for _, p := range problems {
		lines = append(lines, p.Line)
	}
	if want := []int{1, 5, 6, 7, 8, 11}; !reflect.DeepEqual(lines, want) {
		t.Errorf("problems on lines %v, want %v:\n%v", lines, want, err)
	}
}

// TestHostileDocuments hands over texts for which a YAML parser needs quadratic time,
// deep recursion or much memory.
func TestHostileDocuments(t *testing.T) {
	const head = "domain: shop\npolicies:\n  - name: a\n    x: "
	many := func(s string) string { return strings.Repeat(s, 1<<20/len(s)) }
	for name, text := range map[string]string{
		"too large":         strings.Repeat("#", document.MaxDocument+1),
		"lists in lists":    head + many("["),
		"lists at a margin": head + "\n" + many("- "),
		"mappings":          head + many("{a: "),
		"questions":         head + many("? "),
		"tags":              head + many("!a "),
		"anchors":           head + many("&a "),
		"blank values":      "domain: shop\n" + many("'a':\n"),
		"blank text":        head + "|\n" + many(" \n"),
		"blank lines":       head + many("\n"),
		"comments":          head + many("\n#"),
		"quotes":            head + many(`"`),
		"colons":            head + many("a: "),
		"commas":            head + "[" + many(","),
		"names":             head + "{" + many("a,"),
		"policies":          "domain: shop\npolicies:\n" + many("  -\n"),
		"small policies":    "domain: shop\npolicies:\n" + many("  - a\n"),
		"one value":         head + many("a"),
		"folded text":       head + "\n" + many("      a\n"),
		"aliases": "domain: &a [x,x]\n" + "b: &b [*a,*a,*a,*a,*a,*a,*a,*a,*a,*a]\n" +
			"c: &c [*b,*b,*b,*b,*b,*b,*b,*b,*b,*b]\nd: [*c,*c,*c,*c,*c,*c,*c]\n",
	} {
		t.Run(name, func(t *testing.T) {
			began := time.Now()
			_, err := document.Parse("x.yaml", []byte(text))
			if !errtest.Contains(err, "has at most", "not supported", "want the fields", "items, so some", "unknown field") {
				t.Errorf("no error, or a wrong one: %v", err)
			}
			if took := time.Since(began); took > 20*time.Second {
				t.Errorf("took %v", took)
			} else {
				t.Log(took)
			}
		})
	}
}

func TestManyDocuments(t *testing.T) {
	a, b := doc("a", "name: x"), doc("b", "name: x")
	docs, err := document.ParseAll("all.yaml", []byte("---\n"+a+"---\n# nothing\n--- # second\n"+b))
	if err != nil || len(docs) != 2 || docs[0].Domain != "a" || docs[1].Domain != "b" {
		t.Fatalf("%v, %v", docs, err)
	}
	for _, d := range docs {
		again, err := document.Parse("again.yaml", d.Text)
		if err != nil || again.Domain != d.Domain {
			t.Errorf("the text of %s by itself: %v", d.Domain, err)
		}
	}
	_, err = document.ParseAll("all.yaml", []byte(a+"---\n"+b+"---\ndomain: c\n"))
	if err == nil || !strings.Contains(err.Error(), "all.yaml:8:1: policies: missing") {
		t.Errorf("lines of later documents: %v", err)
	}
	docs, err = document.Load([]document.Source{{Name: "1.yaml", Text: []byte(a + "---\n" + b)}, {Name: "2.yaml", Text: []byte("# again\n" + a)}})
	if err == nil || !strings.Contains(err.Error(), `2.yaml:1:1: domain: domain "a" is at 1.yaml:1 too`) || len(docs) != 2 {
		t.Errorf("one domain in two files: %d, %v", len(docs), err)
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(doc("shop", "name: a", "name: b, match: {path: /a/**, ip: 10.0.0.0/8, x: [y, z]}, key: [client], group: g, priority: 3")))
	f.Add([]byte("domain: shop\npolicies:\n- name: a\n  key: []\n  limits:\n  - {algorithm: fixed_window, rate: 3/month, zone: Europe/Berlin}\n"))
	f.Add([]byte("{\"domain\": \"*\", \"policies\": [{\"name\": \"a\", \"key\": [], \"limits\": \"unlimited\", \"match\": {\"a\": \"\\*\"}}]}"))
	f.Add([]byte("domain: a\n? x\n: y\n--- |\n  a\n...\n%b\n&c *d !e <<: 'f' \"g\" [h, {i: j}]\n"))
	f.Fuzz(func(t *testing.T, text []byte) {
		d, err := document.Parse("f.yaml", text)
		if err != nil {
			var problems document.Problems
			if !errors.As(err, &problems) {
				t.Fatalf("%T is not Problems", err)
			}
			lines := strings.Count(string(text), "\n") + 1
			for _, p := range problems {
				if p.Message == "" || p.Line < 0 || p.Line > lines {
					t.Fatalf("problem %+v of a text of %d lines", p, lines)
				}
			}
			return
		}
		again, err := document.Parse("f.yaml", d.Text)
		if err != nil || len(document.Diff(d, again)) > 0 {
			t.Fatalf("parsed again: %v, %v", err, document.Diff(d, again))
		}
	})
}
