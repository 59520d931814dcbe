//go:build slow

package fleet

import (
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/memnet"
	"github.com/weir-io/weir/internal/test/virtual"
)

// A statelessSwarm draws the history of a stateless fleet.
type statelessSwarm struct {
	*statelessFleet
	freed []int // the places of the machines that are gone
	// repairs end the faults that still last.
	repairs []func()
}

// TestFleetStatelessSwarm draws faults that overlap. Once all have ended, the nodes must become one exact cluster, and stay so.
func TestFleetStatelessSwarm(t *testing.T) {
	forEachSeed(t, func(c *cloud) {
		s := &statelessSwarm{statelessFleet: c.newStatelessFleet()}
		s.play()
	})
}

func (s *statelessSwarm) play() {
	s.mayBeCold = true
	s.chooseSeeds()
	if s.random.IntN(8) > 0 { // TLS handshakes take most of the time of a run
		s.keys = ""
	}
	sizes := []int{1, 2, 2, 3, 3, 3, 3, 4, 4, 4, 5, 5, 5, 6, 8, largestFleet} // the cost of a run grows with the square
	for range sizes[s.random.IntN(len(sizes))] {
		s.launchAnywhere()
		if isSlow := s.random.IntN(4) == 0; isSlow {
			s.pause(12)
		}
	}
	events := []struct {
		name string
		play func()
	}{
		{"kill", s.killSome}, {"stop", s.stopSome}, {"start", s.startSome}, {"replace", s.replaceSome},
		{"freeze", s.freezeSome}, {"overload", s.overloadSome}, {"one-way links", s.cutLinks}, {"split", s.splitAnywhere},
		{"stale DNS", func() { s.lasts(s.breakDNS(s.some()...)) }}, {"empty DNS", func() { s.lasts(s.breakDNS()) }},
		{"repair", s.repairOne}, {"repair", s.repairOne},
	}
	for range 2 + s.random.IntN(fleetEvents-1) {
		s.pause([]int{2, 10, 45, 90}[s.random.IntN(4)])
		e := events[s.random.IntN(len(events))]
		s.t.Logf("%s: %d nodes: %s", time.Now().Format(time.TimeOnly), len(s.running), e.name)
		e.play()
	}
	s.pause([]int{5, 45, 90, 90, 90, 90, 90, 900}[s.random.IntN(8)])
	for len(s.repairs) > 0 {
		s.repairOne()
	}
	s.t.Logf("%s: %d nodes: all faults have ended", time.Now().Format(time.TimeOnly), len(s.running))
	s.verify()
}

func (s *statelessSwarm) verify() {
	id := s.converge(90 * time.Second)
	time.Sleep(45 * time.Second) // longer than a node stays without a leader
	if later, err := s.clusterID(); err != nil || later != id {
		s.t.Fatalf("the cluster was %s, and is now %q: %v", id, later, err)
	}
	s.Must(s.exact())
}

// chooseSeeds may replace the list of all machines by one address.
func (s *statelessSwarm) chooseSeeds() {
	if s.random.IntN(4) == 0 {
		s.t.Log("the seed is a virtual address")
		s.useVirtualAddress()
	}
}

// some returns at least one of the running machines.
func (s *statelessSwarm) some() []*machine {
	all := s.machines()
	s.random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all[:1+s.random.IntN(len(all))]
}

func (s *statelessSwarm) lasts(repair func()) { s.repairs = append(s.repairs, repair) }

func (s *statelessSwarm) repairOne() {
	if len(s.repairs) > 0 {
		s.repairs[0]()
		s.repairs = s.repairs[1:]
	}
}

// launchAnywhere starts a process at a new address, or at that of a former one.
func (s *statelessSwarm) launchAnywhere() {
	if len(s.freed) == 0 || s.random.IntN(2) == 0 {
		s.launch(s.newPlace())
		return
	}
	s.launch(s.freed[0])
	s.freed = s.freed[1:]
}

func (s *statelessSwarm) free(gone []*machine) {
	for _, m := range gone {
		s.freed = append(s.freed, m.Place)
	}
	if len(s.running) == 0 {
		s.launchAnywhere()
	}
}

func (s *statelessSwarm) killSome() {
	gone := s.some()
	s.kill(gone...)
	s.free(gone)
}

func (s *statelessSwarm) stopSome() {
	gone := s.some()
	s.remove(gone...)
	s.free(gone)
}

func (s *statelessSwarm) startSome() {
	for range min(1+s.random.IntN(3), largestFleet-len(s.running)) {
		s.launchAnywhere()
	}
}

func (s *statelessSwarm) replaceSome() {
	size := len(s.running)
	s.killSome()
	s.pause(6)
	for len(s.running) < size {
		s.launchAnywhere()
	}
}

// freezeSome cuts machines off from all others. Their clocks go on, which a frozen process cannot have in virtual time.
func (s *statelessSwarm) freezeSome() {
	for _, m := range s.some() {
		s.lasts(s.split(m))
	}
}

func (s *statelessSwarm) overloadSome() {
	for _, m := range s.some() {
		s.lasts(overload(m.Host()))
	}
}

func (s *statelessSwarm) cutLinks() {
	var faults []memnet.Fault
	for _, from := range s.some() {
		faults = append(faults, virtual.Links(memnet.Fault{Drop: true}, []*machine{from}, s.some())...)
	}
	s.lasts(bubble.Network().Add(faults...))
}

func (s *statelessSwarm) splitAnywhere() { s.lasts(s.split(s.some()...)) }
