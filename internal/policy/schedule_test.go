package policy_test

import (
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/policy"
)

func at(t testing.TB, text string) policy.Facts {
	t.Helper()
	now, err := time.Parse(time.RFC3339, text)
	if err != nil {
		t.Fatal(err)
	}
	return policy.Facts{Now: now.UnixNano()}
}

func TestSchedule(t *testing.T) {
	s := compile(t, doc("shop",
		"name: day, group: g, key: [client]",
		"name: night, group: g, key: [client], schedule: {days: Mon-Fri, hours: '22:00-06:00', zone: Europe/Berlin}",
		"name: feast, group: g, key: [client], schedule: [{dates: [12-24..12-26]}, {from: 2027-03-01, until: 2027-03-02T12:00:00Z}], priority: 1"))
	for _, tt := range []struct{ at, want string }{
		{"2026-12-23T12:00:00Z", "day"},
		{"2026-12-23T21:00:00Z", "night"},
		{"2026-12-24T00:59:59+01:00", "night"},
		{"2026-12-24T01:00:00+01:00", "feast"}, // the 24th of UTC
		{"2026-12-24T12:00:00Z", "feast"},
		{"2027-03-02T11:59:59Z", "feast"},
		{"2027-03-02T12:00:00Z", "day"},
	} {
		var c policy.Choice
		s.Choose(at(t, tt.at), "shop", attributes("client", "c"), &c)
		if got := show(&c); got != tt.want {
			t.Errorf("%s: %q, want %q", tt.at, got, tt.want)
		}
	}
	contest := s.Explain(at(t, "2026-12-23T12:00:00Z"), "shop", attributes("client", "c"))[0]
	if why := contest.Contenders[1].Why; why != "the schedule is off at 2026-12-23T13:00:00+01:00: days Mon-Fri hours 22:00-06:00 zone Europe/Berlin" {
		t.Errorf("%q", why)
	}
}

func TestTiesOfSchedules(t *testing.T) {
	for _, tt := range []struct {
		name, a, b string
		ties       bool
	}{
		{"day and night", "{hours: '06:00-22:00'}", "{hours: '22:00-06:00'}", false},
		{"overlapping hours", "{hours: '06:00-22:00'}", "{hours: '21:00-06:00'}", true},
		{"week and weekend", "{days: Mon-Fri}", "{days: [Sat, Sun]}", false},
		{"Friday's night is Saturday", "{days: Mon-Fri, hours: '22:00-06:00'}", "{days: [Sat, Sun]}", true},
		{"different zones", "{hours: '06:00-22:00'}", "{hours: '22:00-06:00', zone: Europe/Berlin}", true},
		{"one after the other", "{until: 2027-01-01}", "{from: 2027-01-01}", false},
		{"different dates", "{dates: [12-24, 2027-01-01]}", "{dates: [12-25..12-31]}", false},
		{"a date of a year and of all", "{dates: [12-24]}", "{dates: [2027-12-24]}", true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			_, _, err := policy.Compile(nil, parseAll(t, doc("shop", "name: a, group: g, schedule: "+tt.a, "name: b, group: g, schedule: "+tt.b)), 1, secret)
			if err != nil != tt.ties || err != nil && !strings.Contains(err.Error(), `ties with policy "a"`) {
				t.Errorf("%v, want a tie: %v", err, tt.ties)
			}
		})
	}
}

// TestSpelling wants one bucket for values of one spelling, and none for those without.
func TestSpelling(t *testing.T) {
	s := compile(t, "domain: shop\ntemplates: {path: ['/v1/orders/{id}', '/v1/search/**']}\npolicies:\n"+
		"  - {name: user, key: [{user: [trim, lower, nfc]}], limits: [{algorithm: sliding_log, rate: 10/s}]}\n"+
		"  - {name: net, key: [{client_ip: [ipv4/24, ipv6/64]}], limits: [{algorithm: sliding_log, rate: 10/s}]}\n"+
		"  - {name: path, key: [{path: template}], limits: [{algorithm: sliding_log, rate: 10/s}]}\n"+
		"  - {name: plain, key: [raw], limits: [{algorithm: sliding_log, rate: 10/s}]}\n")
	for _, tt := range []struct {
		attribute, a, b string
		want            string // policy, "" for none
		same            bool
	}{
		{"user", "Ann", " ann\t", "user", true},
		{"user", "E\u0301", "\u00e9", "user", true},
		{"user", "Ann", "Bob", "user", false},
		{"user", " ", "\t", "", true},
		{"raw", "Ann", "ann", "plain", false},
		{"client_ip", "2001:db8::1", "2001:db8::ffff:0:0:1", "net", true},
		{"client_ip", "2001:db8::1", "2001:db8:0:1::1", "net", false},
		{"client_ip", "192.0.2.1", "::ffff:192.0.2.200", "net", true},
		{"path", "/v1/orders/1", "/v1/orders/2", "path", true},
		{"path", "/v1/search", "/v1/search/a/b", "path", true},
		{"path", "/v1/orders/1", "/v1/search", "path", false},
		{"path", "/made/up/1", "/made/up/2", "", true},
	} {
		var a, b policy.Choice
		s.Choose(policy.Facts{}, "shop", attributes(tt.attribute, tt.a), &a)
		s.Choose(policy.Facts{}, "shop", attributes(tt.attribute, tt.b), &b)
		if show(&a) != tt.want || show(&b) != tt.want {
			t.Errorf("%s %q and %q: %q and %q, want %q", tt.attribute, tt.a, tt.b, show(&a), show(&b), tt.want)
			continue
		}
		if tt.want != "" && (a.Winners[0].Hash == b.Winners[0].Hash) != tt.same {
			t.Errorf("%s %q and %q share a bucket: %v, want %v", tt.attribute, tt.a, tt.b, !tt.same, tt.same)
		}
	}
	var c policy.Choice
	if err := s.ByName(policy.Facts{}, "shop", "path", attributes("path", "/made/up"), &c); err == nil || !strings.Contains(err.Error(), `no template of path matches "/made/up"`) {
		t.Errorf("%v", err)
	}
	attrs := attributes("user", " Ann ", "client_ip", "2001:db8::1", "path", "/v1/orders/1")
	if n := testing.AllocsPerRun(100, func() { s.Choose(policy.Facts{}, "shop", attrs, &c) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}
