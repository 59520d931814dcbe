package alert

import (
	"errors"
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

func TestIncompatibleReleaseComesFirst(t *testing.T) {
	r := &round{facts: Facts{Incompatible: errors.New("b runs an old release")}}
	problems, _ := r.problems(verdict{})
	refused := &weirv1.DiagnoseResponse{NodeId: "a", Nodes: []string{"a"}, Missing: []string{"b"}, Problems: ranked(problems)}
	old := &weirv1.DiagnoseResponse{NodeId: "b", Nodes: []string{"b"}, Missing: []string{"a"}, Leader: "b", Problems: []*weirv1.ClusterProblem{{
		Name: "WeirTrouble", Troubles: []*weirv1.NodeTrouble{{NodeId: "b", Peer: "a", Message: "silent", Alert: "WeirPeerUnreachable"}},
	}}}
	for _, merged := range []*weirv1.DiagnoseResponse{Merge(refused), Merge(old, refused)} {
		const want = "nodes refuse each other: b runs an old release"
		if got := merged.GetProblems(); len(got) != 1 || got[0].GetCause() != want {
			t.Errorf("got %v, want only %q", got, want)
		}
	}
}

func TestMergeBlamesWhatFailingLinksHaveInCommon(t *testing.T) {
	for failing, want := range map[string]string{
		"a>c b>c":         "c runs, but its links fail: from a to c; from b to c",
		"c>a c>b":         "c runs, but its links fail: from c to a, b",
		"a>b b>a":         "links between running nodes fail: from a to b; from b to a",
		"a>c b>c d>c a>b": "c runs, but its links fail: from a to c; from b to c; from d to c | links between running nodes fail: from a to b",
		"a>dead b>dead":   "about dead: silent",
		// A link with ~ only answers late.
		"a~c b~c":             "c runs, but its links fail: from a to c; from b to c",
		"a>c b>c a~b b~a c~b": "c runs, but its links fail: from a to c; from b to c; from c to b | links between running nodes fail: from a to b; from b to a",
	} {
		logged := &weirv1.ClusterProblem{Name: "WeirTrouble"}
		for one := range strings.FieldsSeq(failing) {
			trouble := &weirv1.NodeTrouble{NodeId: one[:1], Peer: one[2:], Message: "silent", Alert: "WeirPeerUnreachable"}
			if one[1] == '~' {
				trouble.Message, trouble.Alert = "late", "WeirForwardsSlow"
			}
			logged.Troubles = append(logged.Troubles, trouble)
		}
		view := &weirv1.DiagnoseResponse{NodeId: "a", Nodes: strings.Fields("a b c d"), Leader: "a", Problems: []*weirv1.ClusterProblem{logged}}
		merged := Merge(Merge(view), view)
		var got []string
		for _, p := range merged.GetProblems() {
			got = append(got, p.GetCause())
		}
		if strings.Join(got, " | ") != want || len(TroublesOf(merged)) != len(logged.GetTroubles()) {
			t.Errorf("%s: got %q with %d troubles, want %q with each trouble once", failing, got, len(TroublesOf(merged)), want)
		}
	}
}

func TestMergeKeepsWhatOnlyOneNodeSees(t *testing.T) {
	nodes := strings.Fields("a b")
	merged := Merge(
		&weirv1.DiagnoseResponse{NodeId: "a", Nodes: nodes, Leader: "a"},
		&weirv1.DiagnoseResponse{NodeId: "b", Nodes: nodes, Problems: []*weirv1.ClusterProblem{{Name: "WeirNoLeader"}, {Name: "WeirOfALaterRelease"}}},
	)
	if got := merged.GetProblems(); len(got) != 1 || got[0].GetName() != "WeirOfALaterRelease" || strings.Join(got[0].GetSeenBy(), " ") != "b" {
		t.Errorf("got %v, want only b's second problem", got)
	}
}
