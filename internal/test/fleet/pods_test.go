//go:build slow

package fleet

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/file/atomicfile"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/virtual"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	podsDocument = `domain: fleet
policies: [{name: total, key: [total], limits: [{algorithm: token_bucket, rate: 1/d, burst: 3000}]}]
`
	podsBurst = 3000
	podsUsers = 100

	// preStop is how long a pod of the chart runs on after it has left the service.
	preStop = 5 * time.Second
)

// A statefulSet starts and stops machines as Kubernetes does with the pods of the Helm chart. Each start is at a new address.
type statefulSet struct {
	*fleet
	// pods has the machines by their ordinals, also those that do not run. They keep their disks.
	pods                     []*machine
	replicas, wantedVoters   int
	expected, policies, keys string // files

	// calls is held during a check, and guards the fields below.
	calls   chan struct{}
	service []*machine
	hits    [podsUsers]int64
	sent    int
}

func inStatefulSet(t *testing.T, replicas, voters int, test func(*statefulSet)) {
	bubble.Run(t, func(t *testing.T) {
		c := newCloud(t, 1)
		s := &statefulSet{
			fleet: c.emptyFleet(), wantedVoters: voters, calls: make(chan struct{}, 1),
			expected: c.File(""), policies: c.File(podsDocument), keys: c.gossipKeys("a"),
		}
		s.scale(replicas)
		test(s)
	})
}

func (s *statefulSet) create(ordinal int) *machine {
	if ordinal == len(s.pods) {
		m := s.newMachine(s.newPlace(), "")
		m.NodeID, m.ExpectedMembers, m.Policies, m.GossipKeys = fmt.Sprint("weir-", ordinal), s.expected, s.policies, s.keys
		s.pods = append(s.pods, m)
	}
	m := s.pods[ordinal]
	m.BootstrapExpect, m.Voters = s.replicas, s.wantedVoters
	return s.startElsewhere(m)
}

// admit waits for the readiness probes of some pods, and adds each pod to the service as soon as it has passed.
func (s *statefulSet) admit(pods ...*machine) {
	s.t.Helper()
	s.Within(2*time.Minute, "the readiness probes", func() (last error) {
		for _, m := range pods {
			if err := s.probe(m); err != nil {
				last = err
				continue
			}
			s.calls <- struct{}{}
			if !slices.Contains(s.service, m) {
				s.service = append(s.service, m)
			}
			<-s.calls
		}
		return last
	})
}

func (s *statefulSet) withdraw(pods ...*machine) {
	s.calls <- struct{}{}
	defer func() { <-s.calls }()
	s.service = virtual.Without(s.service, pods...)
}

// terminate deletes some pods at once.
func (s *statefulSet) terminate(pods ...*machine) {
	s.withdraw(pods...)
	time.Sleep(preStop)
	s.stop(pods...)
}

// killAll ends all pods at once, after their counts have reached their disks.
func (s *statefulSet) killAll() {
	time.Sleep(5 * time.Second)
	s.withdraw(s.running...)
	s.vanish(s.running...)
}

// scale changes the number of pods, and waits until all are in service.
func (s *statefulSet) scale(replicas int) {
	s.t.Helper()
	s.replicas = replicas
	var ids []byte
	for i := range replicas {
		ids = fmt.Appendf(ids, "weir-%d\n", i)
	}
	s.Must(atomicfile.Write(s.expected, ids))
	if have := len(s.running); have > replicas {
		s.terminate(s.pods[replicas:have]...)
	}
	for i := len(s.running); i < replicas; i++ {
		s.create(i)
	}
	s.admit(s.running...)
}

// placement returns the state of each member and its numbers of partitions, as a pod sees them.
func (s *statefulSet) placement(at *machine) map[string]string {
	members := map[string]string{}
	for _, m := range s.Members(at).GetMembers() {
		members[m.GetNodeId()] = fmt.Sprint(m.GetState(), m.GetOwned(), m.GetReplicated())
	}
	return members
}

// roll makes a rolling update. Each pod must have all of its partitions back when it goes into service.
func (s *statefulSet) roll() {
	s.t.Helper()
	before := s.placement(s.pods[0])
	for i := s.replicas - 1; i >= 0; i-- {
		s.terminate(s.pods[i])
		s.admit(s.create(i))
		if now := s.placement(s.pods[i]); !maps.Equal(now, before) {
			s.t.Errorf("weir-%d is in service with the members %v, want %v", i, now, before)
		}
	}
}

// awaitMembers waits until the running pods are the only members, and some of them are the only voters.
func (s *statefulSet) awaitMembers(wantVoters int) {
	s.t.Helper()
	s.Within(time.Minute, "the members", func() error {
		list, up, voters := s.members(), 0, 0
		for _, m := range list.GetMembers() {
			if m.GetState() == weirv1.Member_STATE_UP && m.GetOwned() > 0 {
				up++
			}
		}
		for _, m := range slices.Concat(list.GetMembers(), list.GetOthers()) {
			if m.GetRaftSuffrage() == "voter" {
				voters++
			}
		}
		running, _ := s.voters()
		if up != s.replicas || len(list.GetMembers()) != up || voters != wantVoters || len(running) != voters {
			return fmt.Errorf("got %v, want %d members and %d voters", list, s.replicas, wantVoters)
		}
		return nil
	})
}

// hit takes a hit of the next user through the next pod of the service, and returns an error unless the verdict is exact.
func (s *statefulSet) hit() error {
	s.calls <- struct{}{}
	defer func() { <-s.calls }()
	if len(s.service) == 0 {
		return fmt.Errorf("the service has no pod after %d checks", s.sent)
	}
	m, user := s.service[s.sent%len(s.service)], s.sent%podsUsers
	s.sent++
	s.hits[user]++
	got, err := s.check(m, "total", user, false)
	if err == nil && (!got.GetAllowed() || got.GetDegraded() || int64(got.GetRemaining()) != podsBurst-s.hits[user]) {
		return fmt.Errorf("hit %d of user %d at %s: %v", s.hits[user], user, m.NodeID, got)
	}
	return err
}

// during takes 20 hits per second while a step runs, and one hit of each user after it.
func (s *statefulSet) during(what string, step func()) {
	s.t.Helper()
	s.t.Log(what)
	stop := s.Repeat(func(ctx context.Context) {
		if err := s.hit(); err != nil {
			s.t.Error(err)
			<-ctx.Done() // one report is enough
		}
		time.Sleep(time.Second / 20)
	})
	defer stop()
	step()
	stop()
	for range podsUsers {
		s.Must(s.hit())
	}
}

func TestFleetOfPodsIsUpdatedAndScaled(t *testing.T) {
	inStatefulSet(t, 3, 3, func(s *statefulSet) {
		s.during("the start", func() { s.awaitMembers(3) })
		s.during("an update", s.roll)
		s.during("five pods, and an update", func() {
			s.scale(5)
			s.awaitMembers(3)
			s.roll() // votes pass from restarted pods to others, so that the next step takes voters away
			if voters, _ := s.voters(); !slices.Contains(voters, s.pods[3]) && !slices.Contains(voters, s.pods[4]) {
				s.t.Error("neither of the last two pods votes")
			}
		})
		for _, replicas := range []int{3, 5, 3} { // the second 5 meets the disks of the first
			s.during(fmt.Sprint(replicas, " pods"), func() {
				s.scale(replicas)
				s.awaitMembers(3)
			})
		}
	})
}

func TestFleetOfPodsIsKilled(t *testing.T) {
	inStatefulSet(t, 3, 3, func(s *statefulSet) {
		s.during("the start", func() { s.awaitMembers(3) })
		s.killAll()
		s.admit(s.create(0))
		if got, err := s.check(s.pods[0], "total", 0, true); err != nil || !got.GetDegraded() {
			s.t.Errorf("the only pod that is back returns %v, %v; want a degraded verdict", got, err)
		}
		s.scale(3)
		s.during("the others are back", func() { s.awaitMembers(3) })
		s.killAll()
		s.scale(3)
		s.during("all are back at once", func() { s.awaitMembers(3) })
	})
}

func TestFleetOfPodsGrowsFromOneAndShrinksToOne(t *testing.T) {
	inStatefulSet(t, 1, 3, func(s *statefulSet) {
		s.during("three pods", func() { s.scale(3); s.awaitMembers(3) })
		s.scale(0)
		s.scale(3)
		s.during("after a stop of all", func() { s.awaitMembers(3) })
		s.during("one pod", func() { s.scale(1); s.awaitMembers(1) })
		s.roll()
		s.during("at a new address", func() { s.awaitMembers(1) })
	})
}

// These are the steps of docs/kubernetes.md.
func TestFleetOfPodsLosesTwoVotersAndADisk(t *testing.T) {
	inStatefulSet(t, 5, 5, func(s *statefulSet) {
		s.during("three voters, and then three pods", func() {
			s.awaitMembers(5)
			s.wantedVoters = 3
			s.roll()
			s.scale(3)
			s.awaitMembers(3)
		})
		s.during("an empty disk", func() {
			s.terminate(s.pods[1])
			s.Must(os.RemoveAll(s.pods[1].DataDir))
			s.admit(s.create(1))
			s.awaitMembers(3)
		})
	})
}
