package sim

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/event"
)

var (
	modeNames = [...]string{bucket.PartitionStrict: "strict", bucket.PartitionBalanced: "balanced", bucket.PartitionOpen: "open"}
	percents  = [...]int{30, 60, 90}
)

// denials has the verdicts of a cut's clients: by mode, by whether they stay or spread, and by their pace.
type denials [len(modeNames)][2][len(percents)]pace

// add cuts some nodes off for 20 s, with the timings of production. Clients of fixed windows and token buckets
// stay with one of those nodes, or spread over all.
func (d *denials) add(seed uint64, apart, nodes int) error {
	const window, lasts, clients = 10 * time.Second, 20 * time.Second, 10
	w := newWorld(worldConfig{Seed: seed, Nodes: nodes, Voters: nodes, Timings: event.Defaults()})
	c, err := newCut(w, apart)
	if err != nil {
		return err
	}
	before := window + w.between(0, window)
	began := w.now + int64(before)
	for mode := bucket.PartitionStrict; mode <= bucket.PartitionOpen; mode++ {
		for i, percent := range percents {
			for client := range clients {
				a := []bucket.Algorithm{bucket.FixedWindow, bucket.TokenBucket}[client%2]
				for way, asked := range [][]*node{c.side[client/2%apart:][:1], w.nodes} {
					d[mode][way][i].keep(c.charge(a, window, mode), asked, percent, began, began+int64(lasts))
				}
			}
		}
	}
	w.at(began, c.begin)
	return w.Run(before + lasts + deadline)
}

// TestFalseDenials prints the table of docs/guarantees.md. No client is denied that asks for less than its side's shares.
func TestFalseDenials(t *testing.T) {
	if *seeds < enough || *oneSeed != 0 {
		t.Skipf("%d seeds of each kind: the figures need -seeds %d or more", *seeds, enough)
	}
	for _, split := range []struct{ apart, nodes int }{{1, 3}, {1, 5}, {2, 5}} {
		var d denials
		for seed := uint64(1); seed <= enough; seed++ {
			if err := d.add(seed, split.apart, split.nodes); err != nil {
				t.Fatalf("%+v, seed %d: %v", split, seed, err)
			}
		}
		for mode := bucket.PartitionStrict; mode <= bucket.PartitionOpen; mode++ {
			var cells [2][]string
			for way := range cells {
				for i, p := range d[mode][way] {
					cells[way] = append(cells[way], fmt.Sprintf("%.1f", 100*float64(p.denied)/float64(p.asked)))
					fits := mode == bucket.PartitionBalanced && percents[i]*split.nodes < 100*split.apart
					if fits && p.denied > 0 {
						t.Errorf("%+v: %d of %d checks at %d %% were denied", split, p.denied, p.asked, percents[i])
					}
				}
			}
			t.Logf("%d of %d, %-8s %% denied at %v %% of the limit: staying %s, spreading %s", split.apart, split.nodes,
				modeNames[mode], percents, strings.Join(cells[0], " / "), strings.Join(cells[1], " / "))
		}
	}
}

// repair mends the links of a cut one by one within a ping's interval, as real connections return. A node of the side may then
// get the quorum's table before its pings show that the new owners respond.
func (c *cut) repair() {
	w := c.w
	for _, a := range c.side {
		for _, b := range w.nodes[:len(w.nodes)-len(c.side)] {
			w.after(w.between(0, pingEvery), func() {
				w.Cut(a.self.ID, b.self.ID, false)
				w.Cut(b.self.ID, a.self.ID, false)
				a.catchUp()
			})
		}
	}
}

// Clients that ask for less than their side's shares are not denied while the links return.
func TestRepairDeniesNoModestClient(t *testing.T) {
	const window, lasts, clients = 10 * time.Second, 20 * time.Second, 1000
	needSeeds(t)
	for _, seed := range []uint64{1, 6, 9, 13, 18} { // in these the repair comes late in a window
		w := newWorld(worldConfig{Seed: seed, Nodes: 5, Voters: 3, Timings: event.Defaults()})
		c, err := newCut(w, 2)
		if err != nil {
			t.Fatal(err)
		}
		var windows, buckets pace
		repaired := w.now + int64(lasts+w.between(0, window))
		for client := range clients {
			for a, modest := range []*pace{&windows, &buckets} {
				charge := c.charge([]bucket.Algorithm{bucket.FixedWindow, bucket.TokenBucket}[a], window, bucket.PartitionBalanced)
				charge.Rule.ColdStart = bucket.ColdFresh
				modest.keep(charge, c.side[client%2:][:1], 30, repaired, repaired+int64(3*time.Second))
			}
		}
		c.begin()
		w.at(repaired, c.repair)
		if err := w.Run(lasts + window + 4*time.Second); err != nil {
			t.Fatal(err)
		}
		if windows.denied+buckets.denied > 0 {
			t.Errorf("seed %d: at 30 %% of the limit, windows got %+v and buckets %+v", seed, windows, buckets)
		}
	}
}
