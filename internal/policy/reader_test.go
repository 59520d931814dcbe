package policy_test

import (
	"testing"

	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/records"
)

func TestReaderSeesWhatPoliciesSee(t *testing.T) {
	doc, err := document.Parse("shop.yaml", []byte(`
domain: shop
policies:
  - {name: a, key: [client.tier, {client_ip: ipv4/24}, domain, {user: [trim, lower]}], limits: [{algorithm: fixed_window, rate: 9/h}]}
`))
	if err != nil {
		t.Fatal(err)
	}
	s, _, err := policy.Compile(nil, []*document.Document{doc}, 1, policy.Secret{})
	if err != nil {
		t.Fatal(err)
	}
	acme, err := records.ParseClient([]byte(`{"domain":"shop","id":"acme","tier":"gold"}`))
	if err != nil {
		t.Fatal(err)
	}
	edit := (*records.Table)(nil).Edit()
	edit.PutClient(acme)
	facts := policy.Facts{Records: edit.Table()}
	var r policy.Reader
	var got []byte
	for _, row := range []struct{ client, user, ip, want string }{
		{"acme", " Ada", "192.0.2.7", "gold|192.0.2.0/24|shop|ada|"},
		{"other", "BOB", "198.51.100.1", "claimed|198.51.100.0/24|shop|bob|"}, // not the tier before
	} {
		attributes := []policy.Attribute{
			{Key: "client", Value: row.client}, {Key: "user", Value: row.user}, {Key: "client_ip", Value: row.ip},
			{Key: "client.tier", Value: "claimed"},
		}
		key := s.Policies[0].Spec().Key
		allocations := testing.AllocsPerRun(5, func() {
			r.Load(s, facts, "shop", attributes)
			got = got[:0]
			for i := range key {
				got = append(r.AppendPart(got, &key[i]), '|')
			}
		})
		if string(got) != row.want || r.Value("user") != row.user || allocations > 0 {
			t.Errorf("%+v: the key is %q and the user %q, with %v allocations", row, got, r.Value("user"), allocations)
		}
		if r.Drop(); r.Value("user") != "" {
			t.Error("the request is still read after Drop")
		}
	}
}
