package alert

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// Tables follow each other after 5 minutes. In them, "x-" is down, and "x=" is down and has a successor.
func TestEachNewMemberEndsOneAlert(t *testing.T) {
	for tables, want := range map[string]string{
		"a b c-":                                     "c",
		"a b c-, a b c= d":                           "",
		"a b- c-, a b- c-, a":                        "b c",
		"a b- c-, a b- c-, a, a d":                   "c",
		"a b- c-, a b- c-, a, a d e":                 "",
		"a b- c= d, a b- d, a d, a d e":              "",
		"a b c-, a b c-, a b-, a b= d, a d":          "c",
		"a b c-, a b c-, a b-, a b-, a, a d, a d e ": "",
	} {
		var last roll
		r := &round{}
		for table := range strings.SplitSeq(tables, ",") {
			var members []Member
			for m := range strings.FieldsSeq(table) {
				members = append(members, Member{ID: m[:1], Alive: m[1:] == "", Replaced: m[1:] == "="})
			}
			r.now = r.now.Add(5 * time.Minute)
			last = last.next(r, members)
		}
		slices.Sort(r.down)
		if got := strings.Join(r.down, " "); got != want {
			t.Errorf("%s: %q are down, want %q", tables, got, want)
		}
	}
}

func TestTheAlertForAStatelessNodeEndsWithItsMembership(t *testing.T) {
	var last roll
	r := &round{stateless: true}
	all := []Member{{ID: "a", Alive: true}, {ID: "b"}}
	for _, members := range [][]Member{all, all, all[:1]} {
		r.now = r.now.Add(5 * time.Minute)
		if last = last.next(r, members); len(r.down) != len(members)-1 {
			t.Errorf("with the members %v, %q are down", members, r.down)
		}
	}
}
