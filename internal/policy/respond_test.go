package policy_test

import (
	"testing"

	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
)

func TestRespondFallsBackToAllDomains(t *testing.T) {
	var docs []*document.Document
	for _, step := range []struct{ head, own, silent string }{
		{"domain: silent", "propose", "propose"},
		{"domain: own\nrespond: off", "off", "propose"},
		{"domain: '*'\nrespond: apply", "off", "apply"},
	} {
		d, err := document.Parse("", []byte(step.head+"\npolicies: [{name: p, key: [], limits: unlimited}]"))
		if err != nil {
			t.Fatal(err)
		}
		docs = append(docs, d)
		s, _, err := policy.Compile(nil, docs, 1, policy.Secret{})
		if err != nil {
			t.Fatal(err)
		}
		for domain, want := range map[string]string{"own": step.own, "silent": step.silent, "unknown": step.silent} {
			if got := s.Respond(domain).String(); got != want {
				t.Errorf("with %q: Respond(%s) = %s, want %s", step.head, domain, got, want)
			}
		}
	}
}
