package roster

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/ring"
)

// A world is a cluster whose leader drops the members that are due.
type world struct {
	Roster
	now  int64
	view View
}

// play makes one change, and then lets 10 s pass. "+x" joins or returns, "-x" falls silent, "<x" stops in order, and "."
// changes nothing.
func (w *world) play(event string) {
	table, id := w.view.Table, event[1:]
	drop := func(id string) {
		table.Members = slices.DeleteFunc(table.Members, func(m ring.Member) bool { return m.ID == id })
	}
	switch event[0] {
	case '+':
		drop(id)
		table.Members = append(table.Members, ring.Member{ID: id, State: ring.Up})
		slices.SortFunc(table.Members, func(a, b ring.Member) int { return strings.Compare(a.ID, b.ID) })
		w.view.Servers = append(w.view.Servers, ring.Server{ID: id})
	case '-':
		table.Members[table.Find(id)].State = ring.Silent
	case '<':
		drop(id)
	}
	for range 10 {
		w.now += int64(time.Second)
		w.Step(w.now, w.view)
		for _, a := range w.Absences {
			if a.Due(w.now) {
				drop(a.ID)
			}
		}
	}
}

func TestReplacement(t *testing.T) {
	for _, tt := range []struct{ name, events, members, replaced string }{
		{"not within the minute", "-a +x . . . .", "abcex", ""},
		{"joined during the minute", "-a +x . . . . .", "bcex", "a"},
		{"joined after it", "-a . . . . . . . +x", "bcex", "a"},
		{"joined before it", "+x -a . . . . . . .", "abcex", ""},
		{"one for one", "-b -a +x . . . . . . .", "acex", "b"},
		{"two for two", "-b -a +x +y . . . . .", "cexy", "ba"},
		{"a return frees the successor", "-a -b +x +a . . . . .", "acex", "b"},
		{"the successor dies too", "-a +x -x +y . . . . .", "bcey", "ax"},
		{"the successor leaves", "-a +x <x . . . . .", "abce", ""},
		{"a restart is no new member", "<b -a +b . . . . . .", "abce", ""},
		{"an expected member stays", "-e -a +x . . . . . .", "bcex", "a"},
		{"a replaced node returns", "-a +x . . . . . +a", "abcex", ""},
		{"not given up within ten minutes", "-a +x" + strings.Repeat(" .", 59), "bcex", "a"},
		{"given up", "-a +x" + strings.Repeat(" .", 60), "bcex", ""},
	} {
		table := &ring.Table{}
		answers := func(id string) bool { return table.Members[table.Find(id)].State == ring.Up }
		w := &world{view: View{Table: table, Answers: answers, Expected: []string{"e"}}}
		for event := range strings.FieldsSeq("+a +b +c +e " + tt.events) {
			w.play(event)
		}
		var members, replaced strings.Builder
		for _, m := range table.Members {
			members.WriteString(m.ID)
		}
		for _, a := range w.Absences {
			if a.Replaced() {
				replaced.WriteString(a.ID)
			}
		}
		if members.String() != tt.members || replaced.String() != tt.replaced {
			t.Errorf("%s: members %q and replaced %q, want %q and %q", tt.name, &members, &replaced, tt.members, tt.replaced)
		}
	}
}
