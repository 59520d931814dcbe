//go:build slow

package fleet

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/memnet"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A faultyFleet is a fleet whose machines have fixed places.
type faultyFleet struct {
	*fleet
	all    []*machine // the leader first, then the other voters
	frozen *machine   // guarded by mu
}

// A fleetFault is a fault with what is promised for it.
type fleetFault struct {
	name  string
	size  int
	lasts time.Duration
	begin func(f *faultyFleet) (end func())
	// sides is how many groups of nodes may decide without each other. A greedy caller gets at most a limit from each.
	sides int
	// forgets is set if nodes restart without the denials that they have seen, while an owner is away.
	forgets bool
	// splits is set if a release cannot reach the node that counts its permit, when they are on different sides.
	splits bool
	// missesReleases is set if a count may lack releases for a while: links hold them up, or a copy on a disk is older.
	missesReleases bool
	// setBack is by how much all wall clocks are behind the nodes' time.
	setBack time.Duration
	always  bool // it also runs with -short
}

var fleetFaults = []fleetFault{
	{name: "crash", size: 3, lasts: 20 * time.Second, sides: 2, always: true, begin: func(f *faultyFleet) func() { return f.crash(0) }},
	{
		name: "crash of owner and replica", size: 5, lasts: 20 * time.Second, sides: 2, missesReleases: true,
		begin: func(f *faultyFleet) func() { return f.crash(1, 4) },
	},
	{name: "frozen node", size: 3, lasts: 15 * time.Second, sides: 2, begin: (*faultyFleet).freeze},
	{
		name: "one of three is cut off", size: 3, lasts: 30 * time.Second, sides: 2, splits: true, always: true,
		begin: func(f *faultyFleet) func() { return f.cut(1, 0, 0) },
	},
	{
		name: "two of five are cut off", size: 5, lasts: 30 * time.Second, sides: 2, splits: true,
		begin: func(f *faultyFleet) func() { return f.cut(0, 1, 0, 0, 1) },
	},
	{
		name: "no side has a quorum", size: 5, lasts: 30 * time.Second, sides: 3, splits: true,
		begin: func(f *faultyFleet) func() { return f.cut(0, 1, 2, 0, 1) },
	},
	{name: "two voters are dead", size: 3, lasts: 2 * time.Minute, sides: 2, begin: func(f *faultyFleet) func() { return f.crash(0, 1) }},
	{name: "stop in turn", size: 3, lasts: 50 * time.Second, sides: 3, forgets: true, begin: (*faultyFleet).stopInTurn},
	{
		name: "loss on all links", size: 3, lasts: 40 * time.Second, sides: 3, splits: true, missesReleases: true,
		begin: func(f *faultyFleet) func() { return f.between(memnet.Fault{Loss: 0.3}, 0, 1, 2) },
	},
	{
		name: "link flaps quickly", size: 3, lasts: 40 * time.Second, sides: 2, splits: true, missesReleases: true, always: true,
		begin: func(f *faultyFleet) func() { return f.flap(3*time.Second, 2*time.Second) },
	},
	{
		name: "link flaps slowly", size: 3, lasts: time.Minute, sides: 2, splits: true, missesReleases: true,
		begin: func(f *faultyFleet) func() { return f.flap(8*time.Second, 7*time.Second) },
	},
	{name: "all clocks went back", size: 3, lasts: 30 * time.Second, sides: 1, setBack: time.Hour, begin: func(*faultyFleet) func() { return func() {} }},
}

// permitsDenied returns the percent of denials under which a kind of caller must stay. Nothing is promised if its
// releases find no node, or only one on another side.
func (fault *fleetFault) permitsDenied(kind callerKind) float64 {
	if fault.forgets || (fault.splits && kind == spreadsPermits) {
		return math.Inf(1)
	}
	if fault.missesReleases {
		return 5
	}
	return 1
}

// pick returns the node for the n-th call of a caller. If its machine is gone, the caller goes on with the next one.
func (f *faultyFleet) pick(home, n int) weirv1.LimiterClient {
	f.mu.Lock()
	defer f.mu.Unlock()
	if home == anyMachine {
		home = n
	}
	for i := range f.all {
		if m := f.all[(home+i)%len(f.all)]; slices.Contains(f.running, m) && m != f.frozen {
			return m.Limiter()
		}
	}
	return nil
}

// between applies a fault to all links between the machines of different sides.
func (f *faultyFleet) between(fault memnet.Fault, sides ...int) (end func()) {
	var faults []memnet.Fault
	for i, a := range f.all {
		for j, b := range f.all {
			if sides[i] != sides[j] {
				fault.From, fault.To = a.Host(), b.Host()
				faults = append(faults, fault)
			}
		}
	}
	return bubble.Network().Add(faults...)
}

func (f *faultyFleet) cut(sides ...int) (end func()) {
	return f.between(memnet.Fault{Drop: true}, sides...)
}

// freeze cuts a machine off from its peers and its callers.
func (f *faultyFleet) freeze() (end func()) {
	set := func(m *machine) {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.frozen = m
	}
	set(f.all[1])
	connect := f.cut(0, 1, 0)
	return func() {
		connect()
		set(nil)
	}
}

func (f *faultyFleet) crash(places ...int) (end func()) {
	var gone []*machine
	for _, i := range places {
		gone = append(gone, f.all[i])
	}
	f.vanish(gone...)
	return func() { f.restart(gone...) }
}

// stopInTurn stops all machines in order, and starts all but the last one again.
func (f *faultyFleet) stopInTurn() (end func()) {
	f.stopEach(f.all)
	f.start(f.all[0])
	f.start(f.all[1])
	return func() { f.restart(f.all[2]) }
}

// restart lets callers come back only when a machine is ready, as a load balancer does.
func (f *faultyFleet) restart(machines ...*machine) {
	for _, m := range machines {
		f.unlist(f.start(m))
	}
	for _, m := range machines {
		f.awaitReady(time.Minute, m)
		f.list(append(f.machines(), m))
	}
}

// flap cuts the first machine off for down, and connects it for up, again and again.
func (f *faultyFleet) flap(down, up time.Duration) (end func()) {
	return f.Flap(down, up, func() func() { return f.cut(1, 0, 0) })
}

// aheadBy gives a machine a time that is ahead of its wall clock, as after that was set back.
func aheadBy(by time.Duration) func(*machine) {
	return func(m *machine) {
		system := clock.NewSystem()
		system.Advance(by)
		m.Clock = system
	}
}

func TestFleetDeniesNoCallerWithinItsLimit(t *testing.T) {
	for _, fault := range fleetFaults {
		if testing.Short() && !fault.always {
			continue
		}
		bubble.Subtest(t, fault.name, func(t *testing.T) {
			f := &faultyFleet{fleet: newCloud(t, 1).newFleet(strings.Repeat("-", fault.size), aheadBy(fault.setBack))}
			callers := planCallers(f.random, fault.size, fault.lasts)
			f.playThrough(fault, callers)
			wantDeniedUnder(t, callers, withinLimit, 0.1)
			wantDeniedUnder(t, callers, holdsPermits, fault.permitsDenied(holdsPermits))
			wantDeniedUnder(t, callers, spreadsPermits, fault.permitsDenied(spreadsPermits))
			f.wantUnmarkedRowsRight(callers)
			wantGreedyCallersBounded(t, fault, callers)
		})
	}
}

func (f *faultyFleet) playThrough(fault fleetFault, callers []*plannedCaller) {
	f.run("policy", "apply", "--yes", f.File(callersDocument))
	for _, c := range callers {
		if c.policy == "client" {
			f.run("clients", "set", "callers", c.key, "--tier", "prepaid")
			f.run("clients", "grant", "callers", c.key, "wallet/credit", fmt.Sprint(callersQuota), "--id", c.key)
		}
	}
	voters, others := f.voters()
	f.all = slices.Concat(voters, others)
	begins := time.Now().Add(callersLead + 3*time.Second)
	var wg sync.WaitGroup
	for _, c := range callers {
		wg.Go(func() { c.play(f.t.Context(), begins, func(n int) weirv1.LimiterClient { return f.pick(c.home, n) }) })
	}
	time.Sleep(time.Until(begins))
	end := fault.begin(f)
	time.Sleep(time.Until(begins.Add(fault.lasts)))
	end()
	wg.Wait()
	time.Sleep(8 * time.Second)
}

// denialCounts has the verdicts of one kind of caller.
type denialCounts struct {
	kind             callerKind
	denied, verdicts int
	causes           map[string]int
}

func deniedOf(callers []*plannedCaller, kind callerKind) denialCounts {
	d := denialCounts{kind: kind, causes: map[string]int{}}
	for _, c := range callers {
		if c.kind != kind {
			continue
		}
		d.denied, d.verdicts = d.denied+len(c.denied), d.verdicts+len(c.denied)+len(c.admitted)
		for _, reason := range c.reasons {
			d.causes[fmt.Sprintf("%s/home %d/%s", c.policy, c.home, strings.TrimPrefix(reason, "DEGRADED_REASON_"))]++
		}
	}
	return d
}

func (d denialCounts) percent() float64 { return 100 * float64(d.denied) / float64(d.verdicts) }

func (d denialCounts) String() string {
	return fmt.Sprintf("callers %s: %d of %d denied, %.2f %% %v", d.kind, d.denied, d.verdicts, d.percent(), d.causes)
}

func wantDeniedUnder(t *testing.T, callers []*plannedCaller, kind callerKind, percent float64) {
	t.Helper()
	if d := deniedOf(callers, kind); d.verdicts < 500 || d.percent() >= percent {
		t.Errorf("%v; want under %v %%", d, percent)
	} else {
		t.Log(d)
	}
}

// wantGreedyCallersBounded fails if a caller got more than its limit from each side, or a used-up quota again. The limits
// that prefer a denial must stay below twice the limit, however many sides there are.
func wantGreedyCallersBounded(t *testing.T, fault fleetFault, callers []*plannedCaller) {
	t.Helper()
	const whole = time.Hour
	most := map[string]float64{} // in limits
	for _, c := range callers {
		name, got, ceiling := c.policy, 0.0, float64(fault.sides)
		if c.kind == greedyCaller && c.policy != "client" && c.policy != "login" {
			c = c.withoutFirstSecond()
		}
		switch {
		case c.kind == spentQuota && !fault.forgets:
			name, got, ceiling = "spent quota", float64(c.mostIn(whole))/callersQuota, 1
		case c.kind != greedyCaller && c.kind != spentQuota:
			continue
		case c.policy == "quota":
			got = float64(c.mostIn(whole)) / callersQuota
		case c.policy == "client":
			got, ceiling = float64(c.mostIn(whole))/callersQuota, 1.99
		case c.policy == "login" && fault.forgets:
			got = float64(c.mostIn(whole)) / 5
		case c.policy == "login":
			got, ceiling = float64(c.mostIn(whole))/5, 1.99
		case c.policy == "sliding": // a check may take half a second to reach the node that counts it
			got = float64(c.mostIn(9500*time.Millisecond)) / 20
		case c.policy == "fixed": // any 30 s meet four windows
			got = float64(c.mostIn(30*time.Second)) / (4 * 20)
		case c.policy == "token":
			got = float64(c.mostIn(30*time.Second)) / (10 + 3*20)
		}
		most[name] = max(most[name], math.Round(100*got)/100)
		if got > ceiling {
			t.Errorf("the caller %s of %s got %.2f times its limit, want at most %v", c.key, name, got, ceiling)
		}
	}
	t.Logf("greedy callers got at most, in limits: %v", most)
}

// wantUnmarkedRowsRight fails if a row of the ledger has no mark, and differs from what its caller was admitted.
func (f *faultyFleet) wantUnmarkedRowsRight(callers []*plannedCaller) {
	f.t.Helper()
	page, err := weirv1.NewWatchClient(f.running[0].Conn).GetLedger(f.t.Context(),
		&weirv1.GetLedgerRequest{Domain: "callers", Period: time.Now().UTC().Format(time.DateOnly), Limit: 1000})
	f.Must(err)
	admitted := map[string]int{}
	for _, c := range callers {
		if len(c.admitted) > 0 && (c.policy == "quota" || c.policy == "client") {
			admitted[c.key] = len(c.admitted)
		}
	}
	if len(page.GetRows()) < len(admitted) {
		f.t.Errorf("the ledger has %d rows, want %d", len(page.GetRows()), len(admitted))
	}
	for _, row := range page.GetRows() {
		if want := admitted[row.GetKey()["quota"]+row.GetKey()["client"]]; int(row.GetUsed()) != want && len(row.GetMarks()) == 0 {
			f.t.Errorf("got the row %v, want %d used or a mark", row, want)
		}
	}
}

func TestFleetKeepsItsCountsThroughARestartAfterClocksWentBack(t *testing.T) {
	inFleet(t, "---", func(f *fleet) {
		for _, m := range f.stopEach(f.machines()) {
			m.Clock = nil // a new process begins at its wall clock
			f.start(m)
		}
		f.settle()
		f.verify()
	}, aheadBy(time.Hour))
}
