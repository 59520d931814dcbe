package settle

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/policystore/state"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

// calmSight returns what node a sees of a settled cluster.
func calmSight(at time.Time) Sight {
	members, rows := state.TableToProto(ring.Place([]ring.Member{{ID: "a", State: ring.Up}, {ID: "b", State: ring.Up}}))
	for _, m := range members {
		m.Filling = new(uint32(0))
	}
	return Sight{
		At: at, OthersServe: true,
		Members: &weirv1.ListMembersResponse{NodeId: "a", Leader: "b", Members: members},
		Table:   &weirv1.GetTableResponse{Members: members, Rows: rows},
	}
}

func TestGate(t *testing.T) {
	var (
		calm     = func(*Sight) {}
		moving   = func(s *Sight) { s.Members.Members[0].Filling = new(uint32(3)) }
		newTable = func(s *Sight) { s.Table.Epoch++ }
		alone    = func(s *Sight) { moving(s); s.OthersServe = false }
		unready  = func(s *Sight) { s.Ready, s.OthersServe = errors.New("the disk is full"), false }
		crashed  = func(s *Sight) { s.Ready, s.Members.Leader = errors.New("no leader"), "" }
		starting = func(s *Sight) { crashed(s); s.Answers = errors.New("starting") }
		stopped  = func(s *Sight) { crashed(s); s.Members.Members[0].State = weirv1.Member_STATE_LEAVING }
		removed  = func(s *Sight) { crashed(s); s.Members.Members = s.Members.Members[1:] }
		allWait  = func(s *Sight) { removed(s); s.OthersWait = true }
	)
	type step struct {
		sees func(*Sight) // a second after the step before
		want string       // in the error
	}
	const open, just, getting = "<nil>", "only just", "a is getting 3 partitions"
	for name, steps := range map[string][]step{
		"opens after a calm second, for good": {{moving, getting}, {calm, just}, {calm, open}, {moving, open}},
		"a move begins the calm again":        {{calm, just}, {moving, getting}, {calm, just}, {calm, open}},
		"a new table begins the calm again":   {{calm, just}, {newTable, just}, {newTable, open}},
		"opens if nobody else serves":         {{moving, getting}, {alone, open}},
		"holds a node that is not ready":      {{unready, "disk"}, {unready, "disk"}, {calm, just}},
		"opens without a leader, if crashed":  {{starting, "starting"}, {crashed, open}},
		"holds without a leader, if stopped":  {{stopped, "no leader"}, {stopped, "no leader"}},
		"holds without a leader, if removed":  {{removed, "no leader"}, {removed, "no leader"}},
		"opens if all others wait too":        {{removed, "no leader"}, {allWait, open}},
	} {
		var g Gate
		if g.Holds() || g.Open() {
			t.Fatal("the zero gate holds or is open")
		}
		for i, step := range steps {
			s := calmSight(time.Unix(int64(i), 0))
			step.sees(&s)
			got := fmt.Sprint(g.Ask(s))
			if !strings.Contains(got, step.want) || g.Open() != (step.want == open) || g.Holds() == g.Open() {
				t.Errorf("%s, step %d: %s, open %v, holds %v; want %q", name, i, got, g.Open(), g.Holds(), step.want)
			}
		}
	}
}
