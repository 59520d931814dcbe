package quorum

import (
	"strings"
	"testing"
)

// voters reads "answering/unreachable/emptied/resigned", with a letter for each voter.
func voters(text string) *Voters {
	lists := strings.Split(text+"///", "/")
	ids := func(i int) []string { return strings.Split(lists[i], "") }
	return &Voters{Answering: ids(0), Unreachable: ids(1), Emptied: ids(2), Resigned: ids(3)}
}

func TestNoLeader(t *testing.T) {
	for seen, want := range map[string]string{
		"":        "names no voters",
		"abc":     "enough voters respond",
		"ab/c":    "voter c is unreachable; enough voters respond",
		"a/bc":    "voters b and c are unreachable; an election needs b or c with the old data; waiting helps only",
		"/c":      "voter c is unreachable; an election needs c with",
		"a/bcde":  "needs 2 of b, c, d and e with",
		"a/c/b":   "voter c is unreachable; voter b has lost its data and cannot vote; an election needs c with",
		"a//bc":   "voters b and c have lost their data and cannot vote; too few voters are left, so waiting will not help",
		"a/b/cde": "waiting will not help",
		"a/c//b":  "voter b has passed its vote on; an election needs c with",
		"a///bc":  "enough voters respond",
	} {
		if got := voters(seen).NoLeader(); !strings.Contains(got, want) {
			t.Errorf("%s: %q, want %q in it", seen, got, want)
		}
	}
}

func TestRisk(t *testing.T) {
	for seen, want := range map[string]string{
		"abc": "", "abcd/e": "", "": "",
		"a":      "one voter, a",
		"ab":     "both voters, a and b",
		"ab/c":   "voter c is unreachable",
		"abc/de": "voters d and e are unreachable",
		"ab//c":  "voter c has lost its data",
	} {
		if got := voters(seen).Risk(); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%s: %q, want %q in it", seen, got, want)
		}
	}
}
