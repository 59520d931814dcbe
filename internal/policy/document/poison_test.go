package document_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/policy/document"
)

// TestPoison reads texts that are made to do harm. Each is refused with a line and a remedy.
// With -v -parallel=1 it shows how long each takes.
func TestPoison(t *testing.T) {
	const head = "domain: d\npolicies:\n"
	policies := func(n int, format string) string {
		var b strings.Builder
		b.WriteString(head)
		for i := range n {
			fmt.Fprintf(&b, format, i)
		}
		return b.String()
	}
	one := func(field string) string {
		return head + "  - {name: a, key: [], limits: [{algorithm: token_bucket, rate: 1/s}], " + field + "}\n"
	}
	for _, tt := range []struct{ name, text, want string }{
		{"blank fields", head + "  - name:\n    key:\n    limits:\n", "policies[0].name: blank: give it a value or remove it"},
		{"10 MiB", head + strings.Repeat("# nothing\n", 1<<20), "a document has at most 4 MiB"},
		{"a million policies", policies(1_000_000, "- {name: p%d}\n"), "a document has at most 4 MiB"},
		{"policies of nothing", policies(100_000, "- {name: p%d}\n"), "key: missing"},
		{"dashes", head + strings.Repeat("  -\n", 900_000), "blank: write a policy or remove the dash"},
		{"aliases of aliases", "a: &a [x,x,x,x,x,x,x,x]\nb: &b [*a,*a,*a,*a,*a,*a,*a,*a]\n" + head + "  - *b\n", "x.yaml:1:"},
		{"deep lists", one("match: {a: " + strings.Repeat("[", 20_000) + strings.Repeat("]", 20_000) + "}"), "x.yaml:3:"},
		{"deep conditions", one("when: '" + strings.Repeat("(", 2000) + "true" + strings.Repeat(")", 2000) + "'"), "policies[0].when:"},
		{"a slow condition", one(`when: 'attr["a"].matches("` + strings.Repeat("(a*)*", 700) + `")'`), "may cost"},
		{"a huge condition", one("when: '" + strings.Repeat(" ", 60_000) + "true'"), "at most 4096 are allowed"},
		{"many conditions", policies(5_000, `  - {name: p%[1]d, match: {a: v%[1]d}, key: [], limits: unlimited, when: 'attr["a"] == "%[1]d"'}`+"\n"), "too many different conditions"},
		{"many slow conditions", policies(900, `  - {name: p%[1]d, match: {a: v%[1]d}, key: [], limits: unlimited, when: 'attr["a%[1]d"] == "1"`+strings.Repeat(` || attr["b"] == "1"`, 190)+"'}\n"), "too many different conditions"},
		{"a condition of a number", one("when: '1 + 1'"), "compare it with something"},
		{"an unknown zone", one("schedule: {days: Mon, zone: Mars/Olympus}"), "write an IANA name"},
		{"hours of no day", one(`schedule: {hours: "25:00-26:00"}`), "policies[0].schedule.hours:"},
		{"an unknown canon", strings.Replace(one("mode: off"), "key: []", "key: [{user: upper}]", 1), "policies[0].key"},
		{"a network beyond addresses", strings.Replace(one("mode: off"), "key: []", "key: [{client_ip: ipv4/33}]", 1), "policies[0].key"},
		{"a date of no calendar", one("schedule: {dates: [2027-02-30]}"), "write 12-24 for every year"},
		{"overflow", one("priority: 99999999999999999999"), "write one in -2147483648 to 2147483647"},
		{"a rate beyond numbers", strings.Replace(one("mode: off"), "1/s", "99999999999999999999/s", 1), "policies[0].limits[0].rate:"},
		{"NaN", one("priority: .nan"), "not a whole number"},
		{"infinity", strings.Replace(one("mode: off"), "rate: 1/s", "rate: 1/s, burst: .inf", 1), "not a whole number"},
		{"no UTF-8", one("labels: {a: \"\xff\"}"), "UTF-8"},
		{"NUL", one("labels: {a: \"\x00\"}"), "x.yaml:3"},
		{"a name twice", head + "  - {name: a, key: [], limits: unlimited}\n  - {name: a, key: [], limits: unlimited}\n", "names are unique in a domain"},
		{"a field twice", one("mode: off, mode: enforce"), "keep one"},
		{"many templates", "domain: d\ntemplates: {path: [" + strings.Repeat("/a, ", 10_000) + "]}\npolicies: []\n", "templates.path"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			_, err := document.Parse("x.yaml", []byte(tt.text))
			if err == nil || !strings.Contains(err.Error(), tt.want) || !regexp.MustCompile(`^x.yaml:(\d+| \d+ bytes)`).MatchString(err.Error()) {
				t.Errorf("%.300v, want a line or a size, and %q", err, tt.want)
			}
		})
	}
}
