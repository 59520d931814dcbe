package alert

import (
	"strings"
	"testing"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestEveryProblemHasARemedy(t *testing.T) {
	names := map[string]bool{}
	for _, r := range diagnosed {
		names[strings.TrimPrefix(r.name, "Weir")] = true
	}
	for _, r := range diagnosed {
		if r.remedy.effect == "" || !strings.Contains(r.remedy.next, "`") {
			t.Errorf("%s lacks an effect, or a command to run next", r.name)
		}
		for name := range strings.FieldsSeq(r.remedy.explains) {
			if !names[name] {
				t.Errorf("%s explains %s, which is no rule", r.name, name)
			}
		}
	}
}

func TestCausesHideTheirSymptoms(t *testing.T) {
	for found, want := range map[string]string{
		"NodeDown/critical/n2 Degraded/warning/ PeerUnreachable/warning/n2": "NodeDown/critical",
		"NodeDown/critical/n2 PeerUnreachable/warning/n3":                   "NodeDown/critical PeerUnreachable/warning",
		"NodeDown/critical/n2 NoLeader/critical/":                           "NoLeader/critical",
		"ChecksFail/critical/ FeedFails/warning/ Overloaded/warning/n1":     "Overloaded/critical FeedFails/warning",
		"ChecksSlow/warning/n1 FeedFails/warning/":                          "FeedFails/warning ChecksSlow/warning",
		"CertificateExpires/warning/n1 CertificateExpires/critical/n1":      "CertificateExpires/critical",
	} {
		var all []*weirv1.ClusterProblem
		for one := range strings.FieldsSeq(found) {
			parts := strings.Split(one, "/")
			all = append(all, &weirv1.ClusterProblem{Name: "Weir" + parts[0], Severity: parts[1], Labels: map[string]string{instance: parts[2]}})
		}
		var got []string
		for _, p := range ranked(all) {
			got = append(got, strings.TrimPrefix(p.GetName(), "Weir")+"/"+p.GetSeverity())
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %v, want %s", found, got, want)
		}
	}
}
