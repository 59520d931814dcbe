//go:build slow

package swarm

import (
	"flag"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/bubble"
)

var halfFailedFor = flag.Duration("half-failed", 0, "for how long TestHalfFailedNode measures each fault")

const (
	// maxChanges bounds the changes of the leader, and the drains, during one fault.
	maxChanges = 10
	// exactAgain is how long after the start of a steady fault checks may be degraded for the first time.
	exactAgain = 30 * time.Second
	// longestRest is how long a node that has recovered may be left without partitions.
	longestRest = 32 * time.Minute
)

// A halfFailure is one way in which a fault strikes a cluster.
type halfFailure struct {
	fault    partialFault
	atLeader bool
	members  int
	// someLinks limits the fault to the links with half of the other members.
	someLinks bool
	// comesAndGoes puts the fault in force for 20 s of each minute.
	comesAndGoes bool
}

// TestHalfFailedNode holds the healthy nodes to their promise while one node keeps failing in part. Unlike the swarm, it
// has little traffic, so it can last through all rests of that node.
func TestHalfFailedNode(t *testing.T) {
	if *halfFailedFor == 0 {
		t.Skip("run `make half-failed`")
	}
	for _, fault := range peerFaults {
		if fault.onePeer {
			continue // someLinks covers it
		}
		for variant := range 16 {
			h := halfFailure{
				fault: fault, atLeader: variant&8 == 0, members: 3 + variant&4/2, someLinks: variant&2 != 0, comesAndGoes: variant&1 != 0,
			}
			t.Run(h.String(), func(t *testing.T) { bubble.Run(t, h.play) })
		}
	}
}

func (h halfFailure) String() string {
	word := func(condition bool, yes, no string) string {
		if condition {
			return yes
		}
		return no
	}
	return fmt.Sprintf("%s/%s/%d/%s/%s", h.fault.name, word(h.atLeader, "leader", "follower"), h.members,
		word(h.someLinks, "some-links", "all-links"), word(h.comesAndGoes, "comes-and-goes", "steady"))
}

func (h halfFailure) play(t *testing.T) {
	s := stoppedSwarm(t, 1)
	s.start([]int{0, 1, 2, 3, 4}[:h.members]...)
	s.settle()
	faulty, healthy := s.chooseFaulty(h.atLeader)
	s.spendKeys(healthy)
	endFault, stopBatches := sync.OnceFunc(h.begin(s, faulty, healthy)), s.sendBatches(healthy[0])
	defer endFault()
	defer stopBatches()

	var early sync.WaitGroup
	defer early.Wait()
	early.Go(func() { s.watchSpentKeys(healthy, adaptTime) })
	seen := s.observe(faulty, healthy, adaptTime+*halfFailedFor)
	t.Logf("%+v", seen)
	if 100*seen.inexact >= seen.checks {
		t.Errorf("%d of %d checks were degraded or failed, want less than 1 %%", seen.inexact, seen.checks)
	}
	if seen.spentAllowed > 0 {
		t.Errorf("%d checks of spent keys passed, want none", seen.spentAllowed)
	}
	// In the first seconds of a relapse, a key's new replica may still have its share lent to another node.
	if 1000*seen.unusedDenied >= seen.checks {
		t.Errorf("%d of %d checks were denied for an unused key, want less than 0.1 %%", seen.unusedDenied, seen.checks)
	}
	if seen.leaderChanges > maxChanges || seen.drains > maxChanges {
		t.Errorf("the leader changed %d times, and the node was drained %d times, want at most %d each", seen.leaderChanges, seen.drains, maxChanges)
	}
	if seen.firstOutage > exactAgain {
		t.Errorf("checks were exact again %v after the fault began, want at most %v", seen.firstOutage, exactAgain)
	}
	s.requirePolicyChange(healthy, probeLimit-1, h.fault.followTime())

	endFault()
	time.Sleep(lastDrain)
	rests := func(place int) bool { return s.owned(healthy[0], place) == 0 }
	for ended := time.Now(); slices.ContainsFunc(s.members(), rests); time.Sleep(5 * time.Second) {
		if time.Since(ended) > longestRest+time.Minute {
			t.Fatal("the fault has ended, but a member gets no partitions")
		}
	}
	s.settle()
	s.applyProbeLimit(probeLimit - 1)
	s.awaitExact("spent keys after the fault", spentKey, probeLimit-1, false)
}

// begin puts the fault in force until end is called.
func (h halfFailure) begin(s *swarm, faulty int, healthy []int) (end func()) {
	peers := hostsOf(healthy)
	if h.someLinks {
		peers = peers[len(peers)/2:] // a faulty follower loses the leader, which is the last
	}
	begin := func() func() { return h.fault.begin(s, faulty, peers) }
	if !h.comesAndGoes {
		return begin()
	}
	return s.Flap(20*time.Second, 40*time.Second, begin)
}

// An observation is what the healthy members showed during a fault. Checks count from adaptTime on.
type observation struct {
	checks, inexact, spentAllowed, unusedDenied int
	leaderChanges, drains                       int
	// firstOutage is the time of the last inexact check before the first 10 s without one.
	firstOutage time.Duration
}

// observe sends 25 checks a second to the healthy members, each without waiting for the one before.
func (s *swarm) observe(faulty int, healthy []int, lasts time.Duration) (seen observation) {
	var mu sync.Mutex
	var wg sync.WaitGroup
	began, leader, owns := time.Now(), s.machines[s.leader()].NodeID, true
	for i := 0; time.Since(began) < lasts; i++ {
		place, spent, sent := healthy[s.random.IntN(len(healthy))], i%5 == 0, time.Since(began)
		key := unusedKey()
		if spent {
			key = spentKey(s.random.IntN(probeKeys))
		}
		wg.Go(func() {
			v, err := s.probe(place, key, 1)
			mu.Lock()
			defer mu.Unlock()
			seen.add(sent, spent, err == nil && !v.GetDegraded(), v.GetAllowed(), err == nil && !v.GetAllowed())
		})
		time.Sleep(probePause)
		if i%25 != 0 {
			continue
		}
		if now := s.Members(s.machines[healthy[0]]).GetLeader(); now != "" && now != leader {
			leader = now
			seen.leaderChanges++
		}
		owned := owns
		owns = s.owned(healthy[0], faulty) > 0
		if owned && !owns {
			seen.drains++
		}
	}
	wg.Wait()
	return seen
}

// add counts a check that was sent some time after the fault began.
func (o *observation) add(sent time.Duration, spent, exact, allowed, denied bool) {
	if !exact && sent-o.firstOutage < 10*time.Second {
		o.firstOutage = max(o.firstOutage, sent)
	}
	if sent < adaptTime {
		return
	}
	o.checks++
	if !exact {
		o.inexact++
	}
	if spent && allowed {
		o.spentAllowed++
	}
	if !spent && denied {
		o.unusedDenied++
	}
}

// owned returns how many partitions the node at a place owns, as the asked member knows it.
func (s *swarm) owned(asked, place int) uint32 {
	for _, m := range s.Members(s.machines[asked]).GetMembers() {
		if m.GetNodeId() == s.machines[place].NodeID {
			return m.GetOwned()
		}
	}
	return 0
}
