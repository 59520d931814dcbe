package dashboard

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/rogpeppe/go-internal/diff"

	"github.com/weir-io/weir/internal/base/printable"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// The bounds of what one page shows of a text, a diff or a plan.
const (
	excerptLines = 200
	excerptBytes = 16 << 10
	lineWidth    = 2000 // characters
	planEntries  = 50
	planChanges  = 10 // of one entry
)

// maxDiffLines is the most lines of two texts together that are compared. Each takes about 100 bytes meanwhile.
const maxDiffLines = 400_000

// A textLine is one line of a text or a diff, ready to be shown.
type textLine struct {
	Number int    // from 1; in the old text if it is removed; 0 for a gap
	Kind   string // added, removed, gap or empty
	Text   string
}

// An excerpt is as many lines as a page can take.
type excerpt struct {
	Lines          []textLine
	More           int // lines that were left out at the end
	Added, Removed int // of a whole diff
	TooLong        bool
	bytes          int
}

func (e *excerpt) add(number int, kind, text string) {
	if len(e.Lines) == excerptLines || e.bytes >= excerptBytes {
		e.More++
		return
	}
	text = printable.Cut(strings.ReplaceAll(strings.TrimRight(text, "\r\n"), "\t", "    "), lineWidth)
	e.Lines, e.bytes = append(e.Lines, textLine{number, kind, text}), e.bytes+len(text)
}

// excerptOf returns the start of a text whose first line has a number.
func excerptOf(text string, number int) (e excerpt) {
	for line := range strings.Lines(text) {
		e.add(number, "", line)
		number++
	}
	return e
}

// lineFeeds ends all lines alike. Browsers send CRLF, whatever the text of a form had.
var lineFeeds = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace

// diffOf returns the lines in which two texts differ with their neighbours, without the first skip of them.
func diffOf(before, after string, skip uint64) (e excerpt) {
	before, after = lineFeeds(before), lineFeeds(after)
	if e.TooLong = strings.Count(before, "\n")+strings.Count(after, "\n") > maxDiffLines; e.TooLong {
		return e
	}
	_, hunks, _ := strings.Cut(string(diff.Diff("a", []byte(before), "b", []byte(after))), "+++ b\n")
	var inBefore, inAfter int // the numbers of the next lines
	for line := range strings.Lines(hunks) {
		shown := textLine{Number: inAfter, Text: line[1:]}
		switch line[0] {
		case '@':
			_, _ = fmt.Sscanf(line, "@@ -%d,%d +%d", &inBefore, new(int), &inAfter) // package diff writes this form
			if shown = (textLine{Kind: "gap"}); max(inBefore, inAfter) <= 1 {
				continue
			}
		case '-':
			shown.Number, shown.Kind, inBefore, e.Removed = inBefore, "removed", inBefore+1, e.Removed+1
		case '+':
			shown.Kind, inAfter, e.Added = "added", inAfter+1, e.Added+1
		case ' ':
			inBefore, inAfter = inBefore+1, inAfter+1
		default: // the remark that a text has no last line end
			shown = textLine{Kind: "gap", Text: strings.TrimSpace(line[1:])}
		}
		if skip > 0 {
			skip--
		} else {
			e.add(shown.Number, shown.Kind, shown.Text)
		}
	}
	return e
}

// A changeView shows what a change does.
type changeView struct {
	Entries  []*weirv1.PlanEntry
	More     int // entries that were left out
	Warnings []string
	Diff     excerpt
}

// changeViewOf shortens a plan and its warnings to what a page can take.
func changeViewOf(plan []*weirv1.PlanEntry, warnings []string, lines excerpt) *changeView {
	v := &changeView{More: max(len(plan)-planEntries, 0), Warnings: firstLines(warnings, planEntries), Diff: lines}
	for _, e := range plan[:len(plan)-v.More] {
		v.Entries = append(v.Entries, &weirv1.PlanEntry{
			Policy: e.GetPolicy(), Action: e.GetAction(), FreshKeys: e.GetFreshKeys(), Changes: firstLines(e.GetChanges(), planChanges),
		})
	}
	return v
}

func firstLines(lines []string, most int) (first []string) {
	for i, line := range lines {
		if i == most {
			return append(first, fmt.Sprintf("and %d more", len(lines)-most))
		}
		first = append(first, printable.Cut(line, 400))
	}
	return first
}

type policyDiff struct {
	From, To uint64
	Change   *changeView
	Next     string // the address of the lines that follow
}

// loadPolicyDiff compares two versions: without to the newest, and without from the one before to.
func loadPolicyDiff(ctx context.Context, q *request) (_ any, err error) {
	var from, to, skip uint64
	for name, n := range map[string]*uint64{"from": &from, "to": &to, "skip": &skip} {
		if *n, err = wholeNumber(name, q.Query.Get(name)); err != nil {
			return nil, err
		}
	}
	if to == 0 {
		newest, version, err := q.newestDocument(ctx)
		if err != nil {
			return nil, err
		}
		if to = version; newest != nil {
			to = newest.GetVersion()
		}
	}
	candidate := q.candidateVersion(ctx)
	if q.Query.Get("from") == "" && to > 0 {
		if from = to - 1; from == candidate && from > 0 {
			from--
		}
	}
	q.Title = fmt.Sprintf("From version %d to %d", from, to)
	var texts [2]string
	for i, version := range []uint64{from, to} {
		doc, err := q.documentAt(ctx, version)
		if err != nil {
			return nil, err
		}
		texts[i] = doc.GetText()
	}
	var plan *weirv1.DiffPoliciesResponse
	if skip == 0 && (candidate == 0 || from != candidate && to != candidate) { // the call does not know candidates
		plan, err = q.cfg.Admin.DiffPolicies(ctx, &weirv1.DiffPoliciesRequest{Domain: q.PathDomain(), From: from, To: to})
		q.optional(err)
	}
	d := &policyDiff{From: from, To: to, Change: changeViewOf(plan.GetPlan(), nil, diffOf(texts[0], texts[1], skip))}
	if lines := d.Change.Diff; lines.More > 0 {
		d.Next = q.With("to", strconv.FormatUint(to, 10), "skip", strconv.FormatUint(skip+uint64(len(lines.Lines)), 10))
	}
	return d, nil
}
