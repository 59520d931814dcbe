package main

import (
	"slices"
	"time"

	"github.com/weir-io/weir/internal/test/chaos/report"
)

// A Scenario is what happens to a cluster and what that may cost. Its fault begins with the first step
// and ends with the first step that repairs something.
type Scenario struct {
	Number int
	Title  string
	Nodes  int // that found the cluster; 0 = 5
	Later  int // that may join
	// Clients are the nodes that the three clients ask first; nil = nodes that the first step spares.
	Clients []Role
	// Pairs adds requests that meet two limits at two owners.
	Pairs bool
	// Sparse replaces the base load by [sparse].
	Sparse bool
	// Outlasts is how much longer than a second a struck owner goes on, because it still hears most voters.
	Outlasts time.Duration
	// SetsBack says that the cluster's time passes 0.5 % more slowly from the first step on.
	SetsBack bool
	Steps    []Step
	Bounds   Bounds // beside those of [always], or in their place
}

// Bounds are the most, or least, that figures may be, in their units.
type Bounds map[report.Figure]float64

// judges reports whether the scenario has a bound of its own for a figure.
func (s *Scenario) judges(f report.Figure) bool {
	_, bounded := s.Bounds[f]
	return bounded
}

// needsProcesses reports whether the scenario has a fault that only the proc driver can make.
func (s *Scenario) needsProcesses() bool {
	return slices.ContainsFunc(s.Steps, func(step Step) bool { return slices.Contains([]Action{NoRaft, Lossy, Starve, Abort}, step.Do) })
}

const second = time.Second

// always are the bounds of every scenario.
var always = Bounds{
	TwoOwners: 0, Unexplained: 0, StrictLoose: 0, FailedSteps: 0, Offered: 1.5, WithinDenied: 0.1,
	AccuracyBefore: 99.99, Lag: 100, Availability: 99.9, Recovered: 30, Goroutines: 10, Files: 10, Memory: 576,
}

// scenarios are all there are. Their numbers are those of docs/reliability.md and docs/internals/fault-tests.md.
var scenarios = []Scenario{
	{
		Number: 1, Title: "the owner of a hot key is killed",
		Steps:  []Step{{Do: Kill, To: Owner}, {Wait: 15 * second, Do: Begin, To: Owner}, {Do: Settle}},
		Bounds: Bounds{Unanswered: 1, LongestGap: 10, BalancedFirst: 1, BalancedDuring: 1, OpenDuring: 1, StrictFirst: 1, StrictLater: 1, Availability: 99.99},
	},
	{
		Number: 2, Title: "the owner and the replica of a hot key are killed together",
		Steps:  []Step{{Do: Kill, To: Holders}, {Wait: 15 * second, Do: Begin, To: Holders}, {Do: Settle}},
		Bounds: Bounds{Unanswered: 1, LongestGap: 10, IdleExcess: 0, FalseDenials: 0.1},
	},
	{
		Number: 3, Title: "the owner of a hot key stands still for 15 s",
		Steps:  []Step{{Do: Pause, To: Owner}, {Wait: 15 * second, Do: Continue, To: Owner}, {Do: Settle}},
		Bounds: Bounds{Unanswered: 1, StrictFirst: 1, StrictLater: 1, FalseDenialsAfter: 0.1},
	},
	{
		Number: 4, Title: "two nodes of five are cut off for 30 s", Clients: []Role{Leader, Voter, Other},
		Steps: []Step{{Do: CutOff, To: Minority}, {Wait: 30 * second, Do: Mend}, {Do: Settle}},
		// At the repair the two rights of the minority change hands, and may be spent once more.
		Bounds: Bounds{
			BalancedFirst: 1.4, BalancedDuring: 1.4, BalancedAfter: 1.8, StrictFirst: 1, StrictLater: 1, OnRights: 1,
			OpenDuring: 2, P99During: 100, Counted: 5, Uncounted: 0, FalseDenialsAfter: 0.1,
		},
	},
	{
		Number: 5, Title: "the cluster is cut into 2, 2 and 1 nodes for 30 s, with one voter each", Clients: []Role{Leader, Voter, Other2},
		Steps:  []Step{{Do: CutOff, To: Minority}, {Do: CutOff, To: Leader}, {Wait: 30 * second, Do: Mend}, {Do: Settle}},
		Bounds: Bounds{BalancedFirst: 1.8, BalancedDuring: 1, OpenDuring: 3, StrictFirst: 1, StrictLater: 1, OnRights: 1, Tables: 0, Counted: 5, Uncounted: 0},
	},
	{
		Number: 6, Title: "an owner does not reach the leader for 10 s, then the leader does not reach the owner", Clients: []Role{Leader, Voter, Other},
		Steps: []Step{
			{Do: CutTo, To: Other, And: Leader}, {Wait: 10 * second, Do: Mend}, {Do: Settle},
			{Do: CutTo, To: Leader, And: Other}, {Wait: 10 * second, Do: Mend}, {Do: Settle},
		},
		Bounds: Bounds{Forced: 2, Moved: 88}, // no flapping: a fifth of the partitions leaves and returns twice, and a tenth more
	},
	{
		Number: 7, Title: "the link between two followers is cut for 15 s", Clients: []Role{Leader, Voter, Other},
		Steps:  []Step{{Do: CutTo, To: Voter, And: Other}, {Do: CutTo, To: Other, And: Voter}, {Wait: 15 * second, Do: Mend}, {Do: Settle}},
		Bounds: Bounds{DegradedDuring: 0, BalancedDuring: 1, OpenDuring: 1, BalancedAfter: 1, StrictLater: 1, Forced: 0, P99During: 100},
	},
	{
		Number: 8, Title: "all links lose 30 % of their packets for 30 s", Sparse: true,
		Steps:  []Step{{Do: Lossy}, {Wait: 30 * second, Do: Mend}, {Do: Settle}},
		Bounds: Bounds{Forced: 2, BalancedDuring: 1.8, Availability: 99, FalseDenials: 0.1},
	},
	{
		Number: 10, Title: "an owner loses 95 % of its processor time",
		// A node that runs for 5 ms in every 100 ms still answers this load in time, and rightly keeps its partitions.
		Steps:  []Step{{Do: Starve, To: Other, By: 500 * time.Millisecond}, {Do: Vacate, To: Other}, {Wait: 2 * second, Do: Continue, To: Other}, {Do: Settle}},
		Bounds: Bounds{Vacated: 20, Slowdown: 3},
	},
	{
		Number: 11, Title: "the clock of one node is 5 s ahead, then 5 s behind, then drifts by 500 ms",
		Steps: []Step{
			{Do: SetClock, To: Owner, By: 5 * second}, {Do: Vacate, To: Owner}, {Wait: 10 * second, Do: SetClock, To: Owner}, {Do: Settle},
			{Do: SetClock, To: Owner, By: -5 * second}, {Do: Vacate, To: Owner}, {Do: SetClock, To: Owner}, {Do: Settle},
			{Do: Drift, To: Owner, By: 500 * time.Millisecond},
		},
		Bounds: Bounds{Vacated: 30, OverAdmitted: 1, FalseDenials: 0.1},
	},
	{
		Number: 12, Title: "all clocks are set back by an hour", SetsBack: true,
		Steps:  []Step{{Do: SetClock, To: Each, By: -time.Hour}, {Wait: 15 * second, Do: Settle}},
		Bounds: Bounds{Excess: 0, FalseDenials: 0.1, Degraded: 0, Moved: 0},
	},
	{
		Number: 13, Title: "every node is restarted, one after the other",
		Steps:  []Step{{Do: Restart, To: Each}, {Do: Settle}},
		Bounds: Bounds{Excess: 0, Shortfall: 0, Availability: 99.99, Degraded: 0, FalseDenials: 0.001, Unreported: 0},
	},
	{
		Number: 14, Title: "three nodes become five, and three again", Nodes: 3, Later: 2,
		Steps: []Step{{Do: Begin, To: Joiners}, {Do: Settle}, {Wait: 5 * second, Do: Leave, To: Joiners}, {Do: Settle}},
		// Two fifths of the partitions must move each way: 80 %, and a tenth more.
		Bounds: Bounds{OverAdmitted: 0.1, FalseDenials: 0.1, GapP99: 50, Moved: 88},
	},
	{
		Number: 15, Title: "the leader's connections of raft break for 2 s, six times",
		Steps:  append(slices.Repeat([]Step{{Wait: 8 * second, Short: 3 * second, Do: NoRaft, To: Leading}, {Wait: 2 * second, Do: Mend}, {Do: Write}}, 6), Step{Do: Settle}),
		Bounds: Bounds{FalseDenials: 0.1, Degraded: 0, Availability: 99.99, Slowdown: 3, Written: 3}, // 5 s after the break
	},
	{
		Number: 16, Title: "two of three voters are dead for five minutes, or for 30 s in a short run",
		Steps: []Step{
			{Do: Kill, To: Voters}, {Wait: 5 * second, Do: NoWrite}, {Wait: 295 * second, Short: 25 * second, Do: Begin, To: Voters}, {Do: Write}, {Do: Settle},
		},
		Bounds: Bounds{
			BalancedFirst: 1, BalancedDuring: 0.6, OpenDuring: 1, StrictFirst: 1, StrictLater: 1, OnRights: 1, Uncounted: 0,
			WriteFailed: 2, Written: 30,
		},
	},
	{
		Number: 19, Title: "raft.db is damaged, on a node without a vote and on a voter", Clients: []Role{Leader, Voter2, Other2},
		Steps: []Step{
			{Do: Kill, To: Other}, {Do: Empty, To: Other}, {Do: Begin, To: Other}, {Do: Settle},
			{Do: Kill, To: Voter}, {Do: Damage, To: Voter}, {Do: Begin, To: Voter}, {Do: Refused, To: Voter},
			{Do: Empty, To: Voter}, {Do: Begin, To: Voter}, {Do: Settle},
		},
		Bounds: Bounds{Settled: 60},
	},
	{
		Number: 30, Title: "the asked node is killed between the takes at two owners and its answer, three times", Clients: []Role{Other, Other2, Voter}, Pairs: true,
		Steps:  slices.Concat(killAsked(Other), killAsked(Other2), killAsked(Voter)),
		Bounds: Bounds{Excess: 0, Interrupted: 1, KeptEach: 1},
	},
	{
		Number: 32, Title: "one node is unplugged from the others for 15 s", Clients: []Role{Leader, Voter, Other},
		Steps:  []Step{{Do: Unplug, To: Other}, {Wait: 15 * second, Do: Mend}, {Do: Settle}},
		Bounds: Bounds{BalancedDuring: 1.2, OpenDuring: 2, StrictFirst: 1, StrictLater: 1, OnRights: 1, Counted: 5, Uncounted: 0},
	},
	{
		Number: 33, Title: "a node gets a second SIGTERM while it drains",
		Steps:  []Step{{Do: Abort, To: Other}, {Wait: 7 * second, Do: Begin, To: Other}, {Do: Settle}},
		Bounds: Bounds{LongestGap: 10, StrictFirst: 1, StrictLater: 1, IdleExcess: 0},
	},
	{
		Number: 34, Title: "the link between a node and the leader is cut for 15 s", Clients: []Role{Leader, Voter, Other}, Outlasts: 3 * second,
		Steps: []Step{{Do: CutTo, To: Other, And: Leader}, {Do: CutTo, To: Leader, And: Other}, {Wait: 15 * second, Do: Mend}, {Do: Settle}},
		// The node holds the rights of all members but the leader until a second after its partitions have moved.
		Bounds: Bounds{Forced: 1, BalancedFirst: 1.8, BalancedDuring: 1.8, BalancedAfter: 1.2, StrictFirst: 1, StrictLater: 1},
	},
	{
		Number: 35, Title: "the asked node is cut off for 8 s between its takes and its cancels", Clients: []Role{Other, Other2, Voter}, Pairs: true,
		Steps: slices.Concat(holdAnswers(Other), []Step{
			{Wait: holdTime, Do: CutOff, To: Other}, {Wait: 8 * second, Do: Mend}, {Wait: healTime, Do: Restart, To: Other}, {Do: Settle},
		}),
		Bounds: Bounds{Interrupted: 1, KeptEach: 1},
	},
	{
		Number: 36, Title: "as 8, with hot keys that are offered nine times their limits",
		Steps: []Step{{Do: Lossy}, {Wait: 30 * second, Do: Mend}, {Do: Settle}},
		// A take whose answer is held up may have got the last place of a key. All requests for it are denied until the cancel arrives.
		Bounds: Bounds{Forced: 2, BalancedDuring: 1.8, Availability: 99, FalseDenials: 0.3},
	},
	{
		Number: 40, Title: "all nodes get SIGTERM at once, and start again",
		Steps:  []Step{{Do: Halt}, {Do: Begin, To: Each}, {Do: Ready}, {Do: Count}, {Do: Settle}},
		Bounds: Bounds{QuotasWrong: 0, QuotasAtFirst: 0, IdleExcess: 0, Availability: 0}, // no node answers meanwhile
	},
	{
		Number: 41, Title: "all nodes are killed, and start again",
		Steps:  []Step{{Do: Kill, To: Each}, {Do: Begin, To: Each}, {Do: Ready}, {Do: Count}, {Do: Settle}},
		Bounds: Bounds{QuotasWrong: 0, QuotasAtFirst: 0, IdleExcess: 0, Availability: 0},
	},
	{
		Number: 42, Title: "two nodes of five are cut off for 8 s", Clients: []Role{Leader, Voter, Other},
		// On a slow machine the cut lasts longer: it shows nothing unless partitions move.
		Steps: []Step{
			{Do: CutOff, To: Minority}, {Wait: 8 * second, Do: Vacate, To: Minority}, {Do: Mend}, {Do: Count}, {Do: Settle},
		},
		Bounds: Bounds{QuotasWrong: 0, QuotasLate: 0, QuotasBack: 10, IdleExcess: 0},
	},
	{
		Number: 43, Title: "one node of five stands still or is cut off for 7 s, 20 times", Clients: []Role{Leader, Voter2, Other2},
		Steps: slices.Repeat(slices.Concat(
			silence(Pause, Other), silence(CutOff, Leading), silence(Pause, Voter), silence(CutOff, Other2),
		), 5),
		Bounds: Bounds{QuotasWrong: 0, QuotasLate: 0, QuotasBack: 10, IdleExcess: 0},
	},
	{
		Number: 44, Title: "two nodes of five, whose clients ask at 30 % of their limit, are cut off for 20 s", Clients: []Role{Leader, Voter, Other},
		Steps:  []Step{{Do: CutOff, To: Minority}, {Wait: 20 * second, Do: Mend}, {Do: Count}, {Do: Settle}},
		Bounds: Bounds{ModestAsked: 2000, ModestDenied: 0, QuotasWrong: 0, QuotasLate: 0, QuotasBack: 10},
	},
	{
		Number: 50, Title: "batches of another domain arrive at twice the peak rate for 20 s", Nodes: 3,
		Steps:  []Step{{Do: Overload, To: Each, By: 20 * second}, {Do: Settle}},
		Bounds: Bounds{Excess: 0, IdleExcess: 0, FalseDenials: 0.1, Degraded: 0, Forced: 0, Moved: 0},
	},
}

// silence returns steps that pause a node or cut it off for longer than its lease, and then count the quotas.
func silence(how Action, node Role) []Step {
	repair := Step{Wait: 7 * second, Do: Mend}
	if how == Pause {
		repair.Do, repair.To = Continue, node
	}
	return []Step{{Do: how, To: node}, repair, {Do: Count}, {Do: Settle}}
}

// holdTime is less than a node waits for an answer.
const holdTime = 80 * time.Millisecond

// holdAnswers returns steps that hold up the answers of owners to a node. It is drained first, so all that
// it can lose is the requests that it is deciding.
func holdAnswers(node Role) []Step {
	return []Step{{Do: Drain, To: node}, {Do: Vacate, To: node}, {Wait: second, Do: CutTo, To: Each, And: node}}
}

// killAsked returns steps that kill a node while the answers of owners are held up.
func killAsked(node Role) []Step {
	return append(holdAnswers(node), Step{Wait: holdTime, Do: Kill, To: node}, Step{Do: Mend}, Step{Do: Begin, To: node}, Step{Do: Settle})
}
