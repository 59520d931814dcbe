//go:build slow

package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// documentsScene has the data directory n1 of a node that has crashed once, has played beforeDocuments, and has then
// stopped in order.
var documentsScene = scene{name: "documents"}

// shortPolicies has anchors, aliases, a merge key, both kinds of block text, limits without an algorithm, the units
// sec, min and hr, and the field consistency.
const shortPolicies = `domain: forms
policies:
  - &anchored
    name: anchored
    match: {form: anchor}
    key: &key [user]
    limits: &usual [{rate: 1000/hr}]
  - {name: aliased, match: {form: alias}, key: *key, limits: *usual}
  - <<: *anchored
    name: merged
    match: {form: merge}
  - name: folded
    match: {form: folded}
    when: >-
      attr['user'] == 'ann' ||
      attr['user'] == 'bob'
    key: *key
    limits: [{rate: 20/30min}]
  - name: literal
    match: {form: literal}
    when: |
      attr['user'] == 'ann' ||
        attr['user'] == 'bob'
    key: *key
    limits: [{rate: 1/3600sec, burst: 30}]
  - {name: monthly, match: {form: month}, key: *key, limits: [{rate: 40/month}]}
  - {name: eventual, match: {form: eventual}, key: *key, consistency: eventual, limits: [{rate: 5000/month}]}
`

var beforeDocuments = []step{
	checkForm("anchor", 300, "anchored: ALGORITHM_SLIDING_WINDOW, 700 of 1000 left"),
	checkForm("alias", 200, "aliased: ALGORITHM_SLIDING_WINDOW, 800 of 1000 left"),
	checkForm("merge", 100, "merged: ALGORITHM_SLIDING_WINDOW, 900 of 1000 left"),
	checkForm("folded", 5, "folded: ALGORITHM_SLIDING_WINDOW, 15 of 20 left"),
	checkForm("literal", 5, "literal: ALGORITHM_TOKEN_BUCKET, 25 of 30 left"),
	checkForm("month", 5, "monthly: ALGORITHM_FIXED_WINDOW, 35 of 40 left"),
	checkForm("eventual", 500, "eventual: ALGORITHM_FIXED_WINDOW, 4500 of 5000 left"),
	statisticsGaps(1),
}

// afterDocuments gets these results only from a node that has read the document, its counts and the gap.
var afterDocuments = []step{
	checkForm("anchor", 1, "anchored: ALGORITHM_SLIDING_WINDOW, 699 of 1000 left"),
	checkForm("alias", 1, "aliased: ALGORITHM_SLIDING_WINDOW, 799 of 1000 left"),
	checkForm("merge", 1, "merged: ALGORITHM_SLIDING_WINDOW, 899 of 1000 left"),
	checkForm("folded", 1, "folded: ALGORITHM_SLIDING_WINDOW, 14 of 20 left"),
	checkForm("literal", 1, "literal: ALGORITHM_TOKEN_BUCKET, 24 of 30 left"),
	checkForm("month", 1, "monthly: ALGORITHM_FIXED_WINDOW, 34 of 40 left"),
	checkForm("eventual", 1, "eventual: ALGORITHM_FIXED_WINDOW, 4499 of 5000 left"),
	statisticsGaps(1),
	{name: "checks of a user whom the conditions exclude", do: func(s *seller) string {
		return s.check(formRequest("folded", "eve", 1)).GetPolicy() + s.check(formRequest("literal", "eve", 1)).GetPolicy()
	}},
	// A single node decides an eventual policy exactly, so only a plan shows that the field was read.
	{name: "the plan of removing consistency", want: "eventual", do: func(s *seller) (changed string) {
		exact := &weirv1.Document{Text: strings.Replace(shortPolicies, " consistency: eventual,", "", 1)}
		request := &weirv1.ApplyPoliciesRequest{Documents: []*weirv1.Document{exact}, DryRun: true}
		planned, err := s.admin().ApplyPolicies(s.t.Context(), request)
		must(s.t, err)
		for _, entry := range planned.GetPlan() {
			changed += entry.GetPolicy()
		}
		return changed
	}},
}

func formRequest(form, user string, hits uint32) *weirv1.CheckRequest {
	attributes := []*weirv1.Attribute{{Key: "form", Value: form}, {Key: "user", Value: user}}
	return &weirv1.CheckRequest{Domain: "forms", Attributes: attributes, Hits: hits}
}

// checkForm takes hits from one policy of shortPolicies, and expects its name, its algorithm and its count.
func checkForm(form string, hits uint32, want string) step {
	return step{name: "a check of the form " + form, want: want, do: func(s *seller) string {
		request := formRequest(form, "ann", hits)
		s.awaitExact(request)
		v := s.check(request)
		return fmt.Sprintf("%s: %s, %d of %d left", v.GetPolicy(), v.GetAlgorithm(), v.GetRemaining(), v.GetLimit())
	}}
}

// statisticsGaps expects the number of time spans for which a crash has lost the statistics.
func statisticsGaps(want int) step {
	return step{name: "the gaps in the statistics", want: fmt.Sprint(want), do: func(s *seller) string {
		stats, err := weirv1.NewWatchClient(s.conn).GetStats(s.t.Context(), &weirv1.GetStatsRequest{Window: "24h"})
		must(s.t, err)
		return fmt.Sprint(len(stats.GetGaps()))
	}}
}

// crash kills the node and starts it again, which leaves a gap in its statistics. An orderly restart comes first, because
// a node that has never saved its counts would come back with cold partitions.
func (s *seller) crash(program string) {
	gaps := func() string {
		text, err := os.ReadFile(filepath.Join(s.Dir, "state", "stats-gaps"))
		must(s.t, err)
		return string(text)
	}
	s.awaitExact(buying("nobody", "chat", 1))
	process.Stop(syscall.SIGTERM, s.server)
	stopped := gaps()
	start(program, s.server)
	poll.Eventually(s.t, "the node to record that it runs", poll.True(func() bool { return gaps() != stopped }))
	process.Stop(syscall.SIGKILL, s.server)
	start(program, s.server)
}

// recordDocuments stores a node of a release that has shortPolicies, and a gap in its statistics. The release then plays
// afterDocuments itself, which shows that those results are its own.
func recordDocuments(t *testing.T, r release) {
	program := r.clockedNode(t)
	s := newSeller(t, r, program)
	s.apply(change{Domain: "forms", Text: shortPolicies})
	s.crash(program)
	s.play(beforeDocuments)
	process.Stop(syscall.SIGTERM, s.server)
	rec := recorder{s.server, recording{Time: s.now}}
	rec.pack(filepath.Dir(s.Dir), r.testdata(documentsScene.name+".tar.gz"))
	documentsScene.resume(t, r, r, program).play(afterDocuments)
}

func TestShortFormsOfDocumentsKeepTheirMeaning(t *testing.T) {
	t.Parallel()
	program := thisTree.clockedNode(t)
	forReleases(t, "documents", func(t *testing.T, r release) {
		documentsScene.resume(t, r, thisTree, program).play(afterDocuments)
	})
}
