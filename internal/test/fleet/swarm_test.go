//go:build slow

package fleet

import (
	"encoding/base64"
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/virtual"
)

var fleetSeeds = flag.String("fleets", "", "the seeds of TestFleetSwarm, as 7 or 1-20")

const (
	smallestFleet = 3
	largestFleet  = 12
	fleetEvents   = 8
)

// A fleetSwarm draws what happens to a fleet.
type fleetSwarm struct {
	*fleet
	zones string
	freed []int // the places of the machines that are gone
}

// TestFleetSwarm lets the machines of random fleets come and go. Whenever a fleet has settled, it checks the voters and the counts.
func TestFleetSwarm(t *testing.T) { forEachSeed(t, playFleet) }

// forEachSeed plays each seed of the flag -fleets in a subtest.
func forEachSeed(t *testing.T, play func(*cloud)) {
	seeds := virtual.Seeds(*fleetSeeds)
	if seeds == nil {
		t.Skip("run `make fleets`")
	}
	for _, seed := range seeds {
		bubble.Subtest(t, fmt.Sprint("seed ", seed), func(t *testing.T) { play(newCloud(t, seed)) })
	}
}

func playFleet(c *cloud) {
	s := &fleetSwarm{zones: []string{"a", "ab", "abc", "abc", "abc"}[c.random.IntN(5)]}
	zones := make([]byte, smallestFleet+c.random.IntN(largestFleet-smallestFleet+1))
	for i := range zones {
		zones[i] = s.zones[c.random.IntN(len(s.zones))]
	}
	s.fleet = c.newFleet(string(zones))
	if c.random.IntN(2) == 0 {
		s.useVirtualAddress()
	}
	events := []struct {
		name    string
		orderly bool // it may follow another orderly event before the fleet has settled
		play    func()
	}{
		{"restart", true, s.restart}, {"grow", true, s.grow}, {"shrink", true, s.shrink},
		{"crash", false, s.crash}, {"replace", false, s.replace}, {"lose a zone", false, s.loseAnyZone}, {"neighbour", false, s.neighbour},
	}
	orderly := false
	for range fleetEvents {
		e := events[c.random.IntN(len(events))]
		if !orderly || !e.orderly || c.random.IntN(2) == 0 {
			s.verify()
			s.charge(s.any())
		}
		c.t.Logf("%s: %d nodes in %v: %s", time.Now().Format(time.TimeOnly), len(s.running), zonesOf(s.running), e.name)
		e.play()
		orderly = e.orderly
	}
	s.verify()
	s.change()
}

// any returns a running machine, and more often a voter than another one.
func (s *fleetSwarm) any() *machine {
	voters, _ := s.voters()
	all := slices.Concat(voters, voters, s.running)
	return all[s.random.IntN(len(all))]
}

// takePlace returns the address that was freed last, or else a new one.
func (s *fleetSwarm) takePlace() int {
	if len(s.freed) == 0 {
		return s.newPlace()
	}
	place := s.freed[len(s.freed)-1]
	s.freed = s.freed[:len(s.freed)-1]
	return place
}

// launch starts a machine with an empty disk. It may get the address of a former one, with or without its id.
func (s *fleetSwarm) launch() {
	place := s.newPlace()
	id := fmt.Sprint("fresh-", place+1)
	if s.random.IntN(2) == 0 {
		place = s.takePlace()
	}
	m := s.newMachine(place, string(s.zones[s.random.IntN(len(s.zones))]))
	if s.random.IntN(2) == 0 {
		m.NodeID = id
	}
	s.awaitReady(time.Minute, s.start(m))
}

func (s *fleetSwarm) restart() {
	m := s.any()
	s.stop(m)
	s.pause(10)
	s.startAgain(m)
	s.awaitReady(time.Minute, m)
}

func (s *fleetSwarm) grow() {
	for range min(1+s.random.IntN(3), largestFleet-len(s.running)) {
		s.launch()
	}
}

func (s *fleetSwarm) shrink() {
	for range min(1+s.random.IntN(4), len(s.running)-smallestFleet) {
		m := s.any()
		s.stop(m)
		s.freed = append(s.freed, m.Place)
	}
}

func (s *fleetSwarm) crash() {
	m := s.any()
	s.vanish(m)
	s.pause(15)
	s.startAgain(m)
}

func (s *fleetSwarm) replace() {
	m := s.any()
	s.vanish(m)
	s.freed = append(s.freed, m.Place)
	s.pause(15)
	s.launch()
}

// loseAnyZone lets a zone fail. Its machines return, or are replaced if the quorum has survived.
func (s *fleetSwarm) loseAnyZone() {
	replaced := len(zonesOf(s.running)) == 3 && s.random.IntN(2) == 0
	for _, m := range s.loseZone(s.any().Zone) {
		if replaced {
			s.freed = append(s.freed, m.Place)
			s.launch()
		} else {
			s.startAgain(m)
		}
	}
}

// loseZone lets the machines of a zone vanish. A fleet in three zones must go on working.
func (f *fleet) loseZone(zone string) (lost []*machine) {
	lost = slices.DeleteFunc(f.machines(), func(m *machine) bool { return m.Zone != zone })
	if len(zonesOf(f.running)) < 3 {
		time.Sleep(15 * time.Second) // the counts may have to come back from the disks
		f.vanish(lost...)
		time.Sleep(10 * time.Second)
		return lost
	}
	began := time.Now()
	f.vanish(lost...)
	f.Within(30*time.Second-time.Since(began), "exact counts without zone "+zone, f.exact)
	f.t.Logf("exact %v after the loss of zone %s", time.Since(began), zone)
	f.change()
	return lost
}

func (s *fleetSwarm) neighbour() {
	if len(s.freed) == 0 {
		s.replace()
	}
	kind := neighbourSeeds[s.random.IntN(len(neighbourSeeds))]
	s.t.Log("its seeds: ", kind)
	s.foundNeighbour(s.takePlace(), kind)
}

// neighbourSeeds are the ways in which the nodes of a new cluster find each other.
var neighbourSeeds = []string{"all three", "a virtual address", "the first, with gossip keys"}

// foundNeighbour founds another cluster, one node every 10 s. The first node gets the address and the id of a former machine of
// the fleet. Neither cluster may get a member of the other.
func (f *fleet) foundNeighbour(place int, seeds string) {
	other, places, keys := f.emptyFleet(), []int{place, f.newPlace(), f.newPlace()}, ""
	other.seeds = []string{f.seedAt(places[0]), f.seedAt(places[1]), f.seedAt(places[2])}
	switch seeds {
	case "a virtual address":
		other.useVirtualAddress()
	case "the first, with gossip keys": // nothing else protects a node that has no seed but itself
		other.seeds, keys = other.seeds[:1], f.File(base64.StdEncoding.EncodeToString([]byte("the 32 bytes of this gossip key.")))
	}
	for _, place := range places {
		m := other.newMachine(place, "")
		m.BootstrapExpect, m.GossipKeys = 3, keys
		other.start(m)
		time.Sleep(10 * time.Second)
	}
	other.settle()
	if got := len(other.members().GetMembers()); got != len(places) {
		f.t.Fatalf("the new cluster has %d members:\n%s", got, other.run("cluster", "members"))
	}
	f.verify()
	other.vanish(other.running...)
}
