//go:build slow

package swarm

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/volume"
)

// An event is something that happens to a cluster under traffic. It leaves the usual members running.
type event struct {
	name   string
	damage damage
	// calls are the calls of the API that it makes, and that change state.
	calls []string
	run   func(*swarm)
}

// events has every kind of event. A new one changes what each seed plays.
var events = slices.Concat(nodeEvents, networkEvents)

// networkEvents need the network in memory.
var networkEvents = append([]event{
	{"split", lossy, nil, func(s *swarm) { s.split(nil) }},
	{"split-and-stop", lossy, nil, func(s *swarm) { s.split(func(i int) { s.stop(0, i) }) }},
	{"split-and-crash", lossy, nil, func(s *swarm) { s.split(func(i int) { s.kill(i) }) }},
	{"borrow-in-split", lossy, nil, (*swarm).borrowInSplit},
}, partialFaultEvents()...)

// nodeEvents also run on real sockets.
var nodeEvents = []event{
	{"scale", calm, nil, (*swarm).scale},
	{"drain", calm, []string{"Admin/DrainMember"}, (*swarm).drain},
	{"rolling-restart", unsteady, nil, (*swarm).rollingRestart},
	{"total-stop", unsteady, nil, (*swarm).totalStop},
	{"crash", lossy, nil, (*swarm).crash},
	{"power-failure", lossy, nil, (*swarm).powerFailure},
	{"replace", lossy, []string{"Admin/RemoveMember"}, (*swarm).replace},
	{"recover", lossy, nil, (*swarm).recoverQuorum},
	{"restore", lossy, []string{"Admin/ExportSnapshot"}, (*swarm).restore},
	{"edit", calm, []string{"Admin/ApplyPolicies", "Admin/Rollback"}, (*swarm).edit},
	{"rename", calm, nil, (*swarm).rename},
	{"unit", calm, nil, (*swarm).changeUnit},
	{"shadow", calm, nil, (*swarm).shadow},
	{"bypass", calm, []string{"Admin/StartEmergency", "Admin/EndEmergency"}, (*swarm).bypass},
	{"rollout", calm, []string{"Admin/StartRollout", "Admin/MoveRollout"}, (*swarm).rollout},
	{"records", calm, []string{"Admin/ChangeRecords"}, (*swarm).changeRecords},
	{"reset", calm, []string{"Limiter/Reset"}, (*swarm).reset},
	{"denied-flood", calm, []string{"Limiter/CheckBatch"}, func(s *swarm) { s.flood(40_000, 2*s.plan.limit, "") }},
	{"limited-flood", calm, nil, func(s *swarm) { s.flood(40_000, 1, "192.0.2.1") }},
	{"admitted-flood", calm, []string{"Watch/PurgeLedger"}, (*swarm).admittedFlood},
	{"late-settlements", calm, nil, (*swarm).settleLate},
	{"cancel", unsteady, nil, (*swarm).cancel},
	{releaseEvent, unsteady, nil, (*swarm).upgrade},
	{"move-day", calm, nil, (*swarm).moveDay},
	{"top-up", calm, nil, (*swarm).topUp},
	{"change-plan", calm, nil, (*swarm).changePlan},
	{"extra-day", calm, nil, (*swarm).extraDay},
	{"borrow", calm, nil, (*swarm).borrow},
	{"region", calm, []string{"Peering/InviteRegion", "Peering/JoinRegion", "Peering/RemoveRegion"}, (*swarm).region},
}

// A plan is the document of domain llm.
type plan struct {
	name, unit string
	limit      int
	shadow     bool
}

func (p plan) String() string {
	mode := "enforce"
	if p.shadow {
		mode = "shadow"
	}
	return fmt.Sprintf(`domain: llm
policies:
  - name: %s
    id: quota
    mode: %s
    key: [client]
    meter: {notify: [80%%]}
    limits: [{name: monthly, algorithm: fixed_window, rate: %d/month, cost: {attribute: %s}}]
  - {name: address, group: address, key: [address], limits: [{algorithm: fixed_window, rate: 10/d}]}
`, p.name, mode, p.limit, p.unit)
}

// apply puts the plan in force, and waits until all members have it.
func (s *swarm) apply() {
	s.run("policy", "apply", "--yes", s.File(s.plan.String()))
	s.settle()
}

// putClient gives a customer a limit of its own.
func (s *swarm) putClient(key string, limit int, flags ...string) {
	override := fmt.Sprintf("--limit=%s/monthly:rate=%d/month", s.plan.name, limit)
	s.run(append([]string{"clients", "put", "llm", key, override}, flags...)...)
}

// tighten gives the first customers their tight limits.
func (s *swarm) tighten() {
	for customer := range tightCustomers {
		s.putClient(customerName(customer), tightLimit)
	}
	s.putClient(customerName(rejectedCustomer), tightLimit/4)
}

// last lets the traffic go on for some seconds at most, and at least for a quarter of that.
func (s *swarm) last(seconds int) {
	most := time.Duration(seconds) * time.Second
	time.Sleep(most/4 + time.Duration(s.random.Int64N(int64(most*3/4))))
}

func (s *swarm) scale() {
	s.empty(spareNodes[0])
	s.start(spareNodes[0])
	s.settle()
	s.stop(0, spareNodes[0])
}

func (s *swarm) drain() {
	id := s.machines[s.shuffled()[0]].NodeID
	s.run("cluster", "drain", id)
	s.run("cluster", "drain", "--undo", id)
}

func (s *swarm) rollingRestart() {
	for _, i := range s.shuffled()[:2] {
		s.stop(0, i)
		s.start(i)
		s.settle()
	}
}

func (s *swarm) totalStop() {
	s.stop(time.Duration(s.random.IntN(2000))*time.Millisecond, s.shuffled()...)
	s.start(s.shuffled()...)
}

// crash also reserves much while the crashed node's partitions have no owner, and settles little.
func (s *swarm) crash() {
	order := s.shuffled()
	s.kill(order[0])
	time.Sleep(time.Second)
	for customer := buyers - 12; customer < buyers; customer++ {
		defer s.reserve(order[1], "llm", customerName(customer), 80_000).settle(2000)
	}
	s.last(8)
	s.start(order[0])
}

func (s *swarm) powerFailure() {
	s.kill(usualNodes...)
	s.start(usualNodes...)
}

func (s *swarm) replace() {
	i := s.shuffled()[0]
	s.kill(i)
	poll.Eventually(s.t, "the removal", func() error {
		_, err := s.Try(s.anyNode(), "cluster", "remove", s.machines[i].NodeID)
		if err != nil && strings.Contains(err.Error(), "no member has this id") { // an attempt without an answer has worked
			return nil
		}
		return err
	})
	s.empty(i)
	s.start(i)
}

// split cuts a node off. If end is not nil, it ends that node before the split heals.
func (s *swarm) split(end func(place int)) {
	i := s.shuffled()[0]
	mend := s.isolate(i)
	time.Sleep(3 * time.Second)
	s.last(8)
	if end != nil {
		end(i)
	}
	mend()
	s.extendFault()
	if end != nil {
		s.start(i)
	}
}

// recoverQuorum follows the manual. What the survivor admits meanwhile must be kept.
func (s *swarm) recoverQuorum() {
	order := s.shuffled()
	survivor, lost := order[0], order[1:]
	s.kill(lost...)
	s.changeIncident(func(i *incident) { i.total = true })
	time.Sleep(3 * time.Second)
	for i := range 20 {
		key := fmt.Sprint("outage-", s.today(), "-", i)
		s.check(survivor, "other", key, 7)
	}
	s.stop(0, survivor)
	s.offline("cluster", "recover", "--data-dir", s.machines[survivor].DataDir, "--yes")
	s.empty(lost...)
	s.start(survivor)
	s.start(lost...)
}

// restore makes a backup, of the running cluster or of its snapshot after a stop, goes on, and returns to that backup.
func (s *swarm) restore() {
	backup := "file:" + volume.InMemory(s.t)
	if s.random.IntN(2) == 0 {
		s.run("snapshot", "save", "--to", backup)
	} else {
		s.restartWithSnapshot(s.snapshot)
		s.stop(0, usualNodes...)
		s.offline("snapshot", "save", "--from", s.snapshot, "--to", backup)
		s.start(usualNodes...)
	}
	s.last(2)
	s.kill(usualNodes...)
	s.empty(usualNodes...)
	s.snapshot = "file:" + volume.InMemory(s.t)
	for _, i := range usualNodes {
		s.machines[i].Snapshot = ""
	}
	s.offline("snapshot", "restore", "--from", backup, "--data-dir", s.machines[0].DataDir, "--node-id", s.machines[0].NodeID)
	s.start(0)
	s.start(1, 2)
}

func (s *swarm) restartWithSnapshot(place string) {
	s.stop(0, usualNodes...)
	for _, i := range usualNodes {
		s.machines[i].Snapshot = place
	}
	s.start(usualNodes...)
	s.settle()
}

func (s *swarm) edit() {
	var before struct {
		Version int `json:"policy_version"`
	}
	s.Must(json.Unmarshal([]byte(s.run("check", "llm", "--peek", "-o", "json")), &before))
	s.plan.limit += 1000
	s.apply()
	s.plan.limit -= 1000
	s.run("policy", "rollback", "llm", "--yes", "--to", fmt.Sprint(before.Version), "--reason", "a mistake")
}

// rename also checks that the new name finds the rows of all periods.
func (s *swarm) rename() {
	s.plan.name = "quota-" + s.today()
	s.apply()
	s.tighten() // records name the policy
	s.last(1)
	s.gate.close()
	defer s.gate.open()
	all, some := export{rows: map[account]row{}, lossy: map[string]bool{}}, export{rows: map[account]row{}, lossy: map[string]bool{}}
	s.Must(all.read(s.Cluster, s.machines[0].GRPCAddr, "llm"))
	s.Must(some.read(s.Cluster, s.machines[0].GRPCAddr, "llm", "--policy", s.plan.name))
	for a, r := range all.rows {
		if a.key != "" && some.rows[a].used != r.used {
			s.t.Fatalf("--policy %s has %+v for %v, want %+v", s.plan.name, some.rows[a], a, r)
		}
	}
}

func (s *swarm) changeUnit() {
	s.gate.close()
	defer s.gate.open()
	s.finishCalls() // a report counts in the unit of its time
	s.plan.unit = map[string]string{"tokens": "cents", "cents": "tokens"}[s.plan.unit]
	s.apply()
	s.unit, s.uneven[monthOf(s.today())] = s.plan.unit, true
}

// exceed serves the tight customers beyond their limits, at which their quotas stop counting.
func (s *swarm) exceed() {
	for customer := range rejectedCustomer + 1 {
		s.uneven[monthOf(s.today())+customerName(customer)] = true
		s.check(customer%len(usualNodes), "llm", customerName(customer), 2*tightLimit)
	}
	s.last(2)
}

func (s *swarm) shadow() {
	s.plan.shadow = true
	s.apply()
	s.exceed()
	s.plan.shadow = false
	s.apply()
}

func (s *swarm) bypass() {
	s.run("policy", "emergency", "bypass", "outage", "llm/"+s.plan.name, "--for", "10m", "--reason", "an outage")
	s.settle()
	s.exceed()
	s.run("policy", "emergency", "end", "outage", "--reason", "it is over")
}

func (s *swarm) rollout() {
	s.plan.limit += 1000
	// A spent quota denies only in the arm that decides, which can pass for a candidate that denies more.
	s.run("policy", "rollout", "start", s.File(s.plan.String()), "--reason", "more for all", "--abort-if", "deny_ratio=off")
	s.run("policy", "rollout", "step", "llm")
	s.last(2)
	if s.random.IntN(2) == 0 {
		s.run("policy", "rollout", "promote", "llm")
		return
	}
	s.plan.limit -= 1000
	s.run("policy", "rollout", "abort", "llm", "--reason", "a mistake")
}

// changeRecords raises the limit of a customer who has used it up, and gives that customer a new label.
func (s *swarm) changeRecords() {
	key, label := customerName(s.random.IntN(tightCustomers)), "account-"+s.today()
	s.adjust("llm", key, tightLimit)
	s.finishCalls()
	limit := 20*tightLimit + s.random.IntN(1000)
	s.book(s.monthly(key), func(b *booking) { limit = max(limit, 2*b.used()) }) // it may have been raised before
	s.putClient(key, limit, "--label=account="+label)
	s.settle()
	labelled := export{rows: map[account]row{}, lossy: map[string]bool{}}
	s.Must(labelled.read(s.Cluster, s.machines[0].GRPCAddr, "llm", "--customer", label))
	if r := labelled.rows[s.monthly(key)]; r.client != "account="+label {
		s.t.Fatalf("--customer %s finds %v, want the rows of %s", label, labelled.rows, key)
	}
	s.adjust("llm", key, limit)
}

func (s *swarm) monthly(key string) account { return account{"llm", monthOf(s.today()), key, s.unit} }

func (s *swarm) reset() {
	key := customerName(s.random.IntN(tightCustomers))
	s.run("keys", "reset", "llm", "client="+key)
	s.uneven[monthOf(s.today())+key] = true
	s.mu.Lock()
	defer s.mu.Unlock()
	s.resets[key]++
}

// admittedFlood fills the memory with the rows of strangers, and deletes them. Only customers that were known before have
// a claim to exact rows meanwhile.
func (s *swarm) admittedFlood() {
	s.gate.close()
	for customer := range buyers {
		s.check(0, "llm", customerName(customer), 2)
	}
	s.check(0, "llm", "prepaid", 2)
	s.gate.open()
	s.flood(30_000, 1, "")
	s.last(4)
	s.run("keys", "purge", "--domain", "llm", "--without-record", "--used-at-most", "1", "--yes")
}

// settleLate sends the settlements that were postponed, on earlier days too.
func (s *swarm) settleLate() {
	s.mu.Lock()
	late := s.late
	s.late = nil
	s.mu.Unlock()
	for _, send := range late {
		send()
	}
	s.finishCalls()
}

// cancel sends reservations together with their cancellations, in any order. Their callers give up early, and cancel
// a late answer too.
func (s *swarm) cancel() {
	for customer := rejectedCustomer + 1; customer < buyers; customer++ {
		key, places := customerName(customer), s.shuffled()
		in, headStart := s.estimate("llm", key, 5000), time.Duration(s.random.IntN(1000))*time.Microsecond
		ctx, giveUp := context.WithTimeout(s.t.Context(), time.Duration(s.random.IntN(4000))*time.Microsecond)
		d := s.newDeal(s.account("llm", key), 5000, 0)
		var wg sync.WaitGroup
		wg.Go(func() {
			if v, err := s.machines[places[0]].Limiter().Check(ctx, in); err == nil && v.GetAllowed() {
				s.owe((&reservation{token: v.GetReservation(), deal: d}).settlement(0))
			}
		})
		time.Sleep(headStart)
		s.attempt(s.cancellation(d, in), places[1], customer%2 == 0)
		wg.Wait()
		giveUp()
	}
}

// upgrade restarts the members, which have begun with the binary of the last release, with this one. Some wait longer than
// others, and the last one returns once with the last release.
func (s *swarm) upgrade() {
	if s.releases[0] == nil {
		s.t.Log("it is skipped: it needs the release's binary in OLD, and must be the first event, well before midnight")
		return
	}
	places, early := s.shuffled(), s.random.IntN(len(usualNodes))
	for turn, i := range places {
		if turn == early {
			s.last(4)
		}
		s.stopRelease(i)
		if turn == len(places)-1 {
			s.startRelease(i)
			s.settle()
			s.stopRelease(i)
		}
		s.start(i)
		s.settle()
	}
}

const globalDomain = `domain: world
policies:
  - {name: window, group: a, global: true, key: [client], meter: true, limits: [{algorithm: fixed_window, rate: 1000/month}]}
  - {name: bucket, group: b, global: true, key: [client], limits: [{algorithm: token_bucket, rate: 1000/366d}]}
`

// region joins another region, which then returns to a backup. Both must still count its hits.
func (s *swarm) region() {
	s.empty(regionNode)
	s.start(regionNode)
	name, key, backup := "far-"+s.today(), "traveller-"+s.today(), "file:"+volume.InMemory(s.t)
	var addresses []string
	for _, i := range usualNodes {
		addresses = append(addresses, s.machines[i].RegionAddr)
	}
	invitation := s.run("regions", "invite", "--name", "home", "--address", strings.Join(addresses, ","))
	token := slices.MaxFunc(strings.Fields(invitation), func(a, b string) int { return len(a) - len(b) })
	s.Run(s.machines[regionNode], "regions", "join", token, "--name", name, "--address", s.machines[regionNode].RegionAddr)
	for _, place := range []int{0, regionNode} {
		s.Run(s.machines[place], "policy", "apply", "--yes", s.File(globalDomain))
	}
	s.Run(s.machines[regionNode], "snapshot", "save", "--to", backup)
	s.Run(s.machines[regionNode], "check", "world", "client="+key, "--hits", "700")
	s.awaitGlobal(key, 300)
	if out := s.Run(s.machines[regionNode], "usage", "--domain", "world", "--customer", key); !strings.Contains(out, "regional") {
		s.t.Errorf("one region's usage does not say that it is a part:\n%s", out)
	}
	s.kill(regionNode)
	s.empty(regionNode)
	s.offline("snapshot", "restore", "--from", backup, "--data-dir", s.machines[regionNode].DataDir, "--node-id", s.machines[regionNode].NodeID)
	s.start(regionNode)
	s.awaitGlobal(key, 300)
	s.run("regions", "remove", name)
	s.kill(regionNode)
}

// awaitGlobal waits until both global limits have so much left in both regions, and no verdict is degraded.
func (s *swarm) awaitGlobal(key string, left uint64) {
	s.t.Helper()
	in := request("world", key, 0)
	in.Peek = true
	poll.Eventually(s.t, "both regions to agree", func() error {
		for _, place := range []int{0, regionNode} {
			v, err := s.machines[place].Limiter().Check(s.t.Context(), in)
			if err != nil || v.GetDegraded() || len(v.GetOthers()) != 1 {
				return fmt.Errorf("%s: %v, %w", s.machines[place].NodeID, v, err)
			}
			if v.GetRemaining() != left || v.GetOthers()[0].GetRemaining() != left {
				return fmt.Errorf("%s answers %v, want %d left of both limits", s.machines[place].NodeID, v, left)
			}
		}
		return nil
	})
}
