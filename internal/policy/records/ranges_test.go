package records_test

import (
	"testing"
	"time"

	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/records"
)

func TestAgentAttributes(t *testing.T) {
	doc, err := document.Parse("web.yaml", []byte("domain: web\npolicies:\n"+
		"  - {name: fake, match: {agent.verified: \"false\"}, key: [agent.bot], limits: [{algorithm: fixed_window, rate: 1/s}]}\n"))
	if err != nil {
		t.Fatal(err)
	}
	s, _, err := policy.Compile(nil, []*document.Document{doc}, 1, policy.Secret{})
	if err != nil {
		t.Fatal(err)
	}
	edit := new(records.Table).Edit()
	if err := edit.ReadLists("lists", []byte(`
{"domain":"*","name":"bot:googlebot","attribute":"client_ip","entries":[{"value":"192.0.2.0/24"}]}
{"domain":"*","name":"bot:bingbot","attribute":"client_ip","entries":[{"value":"192.0.2.0/24","until":"2020-01-01T00:00:00Z"}]}`)); err != nil {
		t.Fatal(err)
	}
	f := policy.Facts{Now: time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC).UnixNano(), Records: edit.Table()}
	var r policy.Reader
	var c policy.Choice
	for _, tt := range []struct {
		agent, ip, sent, class, verified string
		impostor                         bool
	}{
		{"Googlebot/2.1", "192.0.2.7", "", "bot", "true", false},
		{"Googlebot/2.1", "198.51.100.7", "", "bot", "false", true},
		{"Googlebot/2.1", "", "", "bot", "", false},
		{"bingbot/2.0", "198.51.100.7", "", "bot", "", false}, // its list has ended
		{"curl/8", "192.0.2.7", "", "tool", "", false},
		{"\x00", "192.0.2.7", "", "none", "", false},
		// A request's own value counts for policies, and not for the detector.
		{"Googlebot/2.1", "198.51.100.7", "true", "bot", "true", true},
		{"Googlebot/2.1", "192.0.2.7", "false", "bot", "false", false},
		{"", "192.0.2.7", "own", "none", "own", false},
	} {
		sent := []policy.Attribute{
			{Key: "user_agent", Value: tt.agent}, {Key: "client_ip", Value: tt.ip}, {Key: "agent.verified", Value: tt.sent},
		}
		r.Load(s, f, "web", sent)
		if class, verified := r.Value("agent.class"), r.Value("agent.verified"); class != tt.class || verified != tt.verified {
			t.Errorf("%+v: class %q, verified %q", tt, class, verified)
		}
		if got := r.Impostor(); got != tt.impostor {
			t.Errorf("%+v: Impostor = %v", tt, got)
		}
		allocs := testing.AllocsPerRun(5, func() { s.Choose(f, "web", sent, &c) })
		if allocs != 0 || (len(c.Winners) == 1) != (tt.verified == "false") {
			t.Errorf("%+v: %d winners, %v allocations", tt, len(c.Winners), allocs)
		}
	}
}
