//go:build slow

package swarm

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/test/poll"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Probes are checks in a domain of their own, which show whether members work normally. They are not in the books.
const (
	// probeLimit is what a key may use in a day.
	probeLimit = 10
	// probeKeys is how many keys are spent before a fault, and how many a member must decide exactly after an event.
	probeKeys = 60
	// measuredProbes are sent while a fault lasts, with probePause between them. That takes longer than callTime.
	measuredProbes = 500
	// longProbes are judged instead if 1 % of those were inexact. The promise is for an hour, and the first probes may
	// have met one of the few tries to give the faulty node partitions again.
	longProbes = 30 * measuredProbes
	probePause = 40 * time.Millisecond
)

// probeDomain returns the document of the probes. Its limit is named by the day, since one that is older than a loss of
// counts stays cold.
func (s *swarm) probeDomain(limit int) string {
	return s.File(fmt.Sprintf(`domain: probe
policies:
  - {name: probe, key: [client], limits: [{name: d%s, algorithm: fixed_window, rate: %d/d}]}
  - {name: load, group: load, key: [load], limits: [{algorithm: fixed_window, rate: 100000/d}]}
`, s.today(), limit))
}

func unusedKey() string { return fmt.Sprint("unused-", rand.Uint64()) }

func spentKey(number int) string { return fmt.Sprint("spent-", number) }

func (s *swarm) probe(place int, key string, hits uint32) (*weirv1.CheckResponse, error) {
	in := apitest.Request("probe", "client", key)
	in.Hits = hits
	return s.machines[place].Check(s.t.Context(), callTime, in)
}

// applyProbeLimit changes the policy of the probes, and waits until all members decide unused keys exactly by it.
func (s *swarm) applyProbeLimit(limit int) {
	s.t.Helper()
	s.run("policy", "apply", "--yes", "--force", s.probeDomain(limit))
	s.awaitExact("unused keys", func(int) string { return unusedKey() }, limit, true)
}

// awaitExact waits until all members give the wanted verdict by a limit for probeKeys keys, and none is degraded.
func (s *swarm) awaitExact(what string, key func(number int) string, limit int, allowed bool) {
	s.t.Helper()
	s.Within(poll.Patience, "exact verdicts for "+what, func() error {
		for _, place := range s.members() {
			for i := range probeKeys {
				v, err := s.probe(place, key(i), 1)
				if err != nil {
					return err
				}
				if v.GetDegraded() || v.GetAllowed() != allowed || int(v.GetLimit()) != limit {
					return fmt.Errorf("%s answers %v, want allowed = %t by a limit of %d", s.machines[place].NodeID, v, allowed, limit)
				}
			}
		}
		return nil
	})
}

// evaluateFault begins a fault, and requires that the healthy members work normally once they have had some time to adapt.
// It then ends the fault, after which all members must be exact again.
func (s *swarm) evaluateFault(healthy []int, adapt, follow time.Duration, begin func() (end func())) {
	s.spendKeys(healthy)
	endFault, stopBatches := sync.OnceFunc(begin()), s.sendBatches(healthy[0])
	defer endFault()
	defer stopBatches()
	s.watchSpentKeys(healthy, adapt)
	const lowerLimit = probeLimit - 1
	s.requireUnusedKeysPass(healthy)
	s.requireSpentKeysDenied(healthy)
	s.requirePolicyChange(healthy, lowerLimit, follow)
	endFault()
	s.extendFault()
	time.Sleep(lastDrain)
	s.settleWithin(longestRest + time.Minute)
	s.applyProbeLimit(lowerLimit) // the change may have failed
	s.awaitExact("spent keys after the fault", spentKey, lowerLimit, false)
}

// spendKeys uses up the limit of probeKeys keys at some members, and returns a second later.
func (s *swarm) spendKeys(places []int) {
	s.applyProbeLimit(probeLimit)
	for i := range probeKeys {
		v, err := s.probe(places[i%len(places)], spentKey(i), probeLimit)
		if err != nil || !v.GetAllowed() || v.GetDegraded() {
			s.t.Fatalf("before the fault, %s gets %v, %v; want an exact allow", spentKey(i), v, err)
		}
	}
	time.Sleep(time.Second)
}

// sendBatches changes the counts of 200 keys at once, every 2 s until stop is called, so that the members exchange large
// messages.
func (s *swarm) sendBatches(place int) (stop func()) {
	in := new(weirv1.CheckBatchRequest)
	for i := range 200 {
		in.Requests = append(in.Requests, apitest.Request("probe", "load", fmt.Sprint(i)))
	}
	return s.Repeat(func(ctx context.Context) {
		_, _ = s.machines[place].Limiter().CheckBatch(ctx, in) // it is only load
		_ = await.Sleep(ctx, 2*time.Second)
	})
}

// requireUnusedKeysPass requires that less than 1 % of the checks are degraded or fail, and that none is denied.
func (s *swarm) requireUnusedKeysPass(places []int) {
	inexact, denied, sent := map[string]int{}, 0, 0
	percent := func() float64 {
		total := 0
		for _, n := range inexact {
			total += n
		}
		return 100 * float64(total) / float64(sent)
	}
	for span := measuredProbes; sent < span; {
		v, err := s.probe(places[sent%len(places)], unusedKey(), 1)
		switch {
		case err != nil:
			inexact["failed"]++
		case v.GetDegraded():
			inexact[v.GetDegradedReason().String()]++
		}
		if err == nil && !v.GetAllowed() {
			denied++
		}
		sent++
		if sent == measuredProbes && percent() >= 1 {
			span = longProbes
		}
		time.Sleep(probePause)
	}
	s.t.Logf("during the fault, %.1f %% of %d checks were degraded or failed: %v", percent(), sent, inexact)
	if percent() >= 1 {
		s.t.Error("want less than 1 % of degraded or failed checks")
	}
	if denied > 0 {
		s.t.Errorf("during the fault, %d of %d unused keys were denied, want none", denied, sent)
	}
}

// watchSpentKeys asks for the spent keys from the start of a fault on. Until answers must be exact again, a key may get
// one member's share, as in a split. Later it gets nothing.
func (s *swarm) watchSpentKeys(healthy []int, lasts time.Duration) {
	members := len(healthy) + 1
	share := int32((probeLimit + members - 1) / members)
	var allowed [probeKeys]atomic.Int32
	var probes sync.WaitGroup
	for i := range int(lasts / probePause) {
		key, place, sent := i%probeKeys, healthy[(i+i/probeKeys)%len(healthy)], time.Duration(i)*probePause
		probes.Go(func() {
			v, _ := s.probe(place, spentKey(key), 1) // a failed check allows nothing
			if !v.GetAllowed() {
				return
			}
			times := allowed[key].Add(1)
			if times > share || sent > exactAgain {
				s.t.Errorf("%v after the fault began, %s has passed %d times: %v", sent, spentKey(key), times, v)
			}
		})
		time.Sleep(probePause)
	}
	probes.Wait()
}

func (s *swarm) requireSpentKeysDenied(places []int) {
	allowed := map[int]bool{}
	for _, place := range places {
		for i := range probeKeys {
			v, _ := s.probe(place, spentKey(i), 1) // a failed check allows nothing
			if v.GetAllowed() {
				allowed[i] = true
				s.t.Logf("%s answers for %s: %v", s.machines[place].NodeID, spentKey(i), v)
			}
		}
	}
	if len(allowed) > 0 {
		s.t.Errorf("during the fault, %d of %d spent keys had room again, want none", len(allowed), probeKeys)
	}
}

// requirePolicyChange requires that one command changes the limit of the probes at all of some members, within some time.
func (s *swarm) requirePolicyChange(places []int, limit int, follow time.Duration) {
	_, err := s.Try(s.machines[places[0]], "policy", "apply", "--yes", "--force", s.probeDomain(limit))
	if err != nil {
		s.t.Errorf("during the fault, a policy change failed: %v", err)
		return
	}
	deadline := time.Now().Add(follow)
	for _, place := range places {
		v, err := s.probe(place, unusedKey(), 1)
		for int(v.GetLimit()) != limit && time.Now().Before(deadline) {
			time.Sleep(probePause)
			v, err = s.probe(place, unusedKey(), 1)
		}
		if err != nil || int(v.GetLimit()) != limit {
			s.t.Errorf("during the fault, %s answers %v, %v by a new limit of %d", s.machines[place].NodeID, v, err, limit)
		}
	}
}
