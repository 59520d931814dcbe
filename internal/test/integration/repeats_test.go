package integration

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node"
)

// An owner recognises a repeat only in the bucket of the first attempt, and a change can lead it to another one.
func TestARepeatAcrossAChangeIsBilledOnceOrMarked(t *testing.T) {
	bubble.Run(t, testARepeatAcrossAChangeIsBilledOnceOrMarked)
}

func testARepeatAcrossAChangeIsBilledOnceOrMarked(t *testing.T) {
	const first = `"hits":7,"check_id":"9f3c61d2a07b54e8"`
	s := startMetered(t, 2, func(*node.Config) {})
	apply := func(text string) { s.cluster.Apply(s.cluster.Nodes[0], text) }
	swapped := strings.NewReplacer("tier: pro", "tier: team", "tier: team", "tier: pro").Replace(plansWithAFreeOne)
	for i, tt := range []struct {
		name   string
		change func(id string)
		// neverArrives is set if the first attempt is lost, and mayMove if the attempts may reach different buckets.
		neverArrives, mayMove bool
	}{
		{"the plan", func(id string) { s.set(id, `{"tier":"team"}`) }, false, true},
		{"the policy's match", func(string) { apply(swapped) }, false, true},
		{"the policy's rate", func(string) { apply(strings.Replace(plansWithAFreeOne, "1000/", "2000/", 1)) }, false, false},
		{"the note", func(id string) { s.set(id, `{"note":"x"}`) }, true, false},
		{"another client", func(id string) { s.set("other-"+id, `{"tier":"team"}`) }, true, false},
		{"another domain", func(id string) { apply(strings.Replace(swapped, "domain: api", "domain: "+id, 1)) }, true, false},
	} {
		for j, repeat := range []string{`,"check_age":0.5`, `,"report":true,"age":0.5,"idempotency_key":"k"`} {
			id := fmt.Sprintf("c%d-%d", i, j)
			apply(plansWithAFreeOne)
			s.set(id, `{"tier":"pro"}`)
			time.Sleep(5 * time.Second)
			if !tt.neverArrives {
				s.call(id, first)
			}
			tt.change(id)
			s.call(id, first+repeat)
			rows := strings.Join(s.export("period=current&key=api_key%3D"+id), "\n")
			billed, marked := s.billed(id), strings.Contains(rows, "degraded")
			exact, excused := billed == 7 && !marked, tt.mayMove && billed == 14 && marked
			if !exact && !excused {
				t.Errorf("a change of %s, then %s: billed %d of 7 hits in\n%s", tt.name, repeat, billed, rows)
			}
		}
	}
}
