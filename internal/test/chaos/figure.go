package main

import "github.com/weir-io/weir/internal/test/chaos/report"

// Figures of safety, from the traces and the clients' history.
var (
	TwoOwners   = report.Figure{Name: "partitions with two owners", Firm: true}
	Unexplained = report.Figure{Name: "hits that owners admitted too much without a forced move", Firm: true}
	StrictLoose = report.Figure{Name: "hits of strict keys admitted on rights", Firm: true}
)

// Figures of the fullest window of any key, in multiples of the limit L. See [run.ceilings].
var (
	Offered        = report.Figure{Name: "offered to a key in a window", Unit: "L", Least: true}
	BalancedFirst  = report.Figure{Name: "balanced, window of the fault, less what was lost", Unit: "L"}
	BalancedDuring = report.Figure{Name: "balanced, windows during the fault", Unit: "L"}
	BalancedAfter  = report.Figure{Name: "balanced, from the repair on", Unit: "L"}
	StrictFirst    = report.Figure{Name: "strict, window of the fault, less what was lost", Unit: "L"}
	StrictLater    = report.Figure{Name: "strict, later windows", Unit: "L"}
	OpenFirst      = report.Figure{Name: "open, window of the fault, less what was lost", Unit: "L"}
	OpenDuring     = report.Figure{Name: "open, windows during the fault", Unit: "L"}
	OpenAfter      = report.Figure{Name: "open, from the repair on", Unit: "L"}
)

// Figures of the oracle. False denials are of answers that are not degraded, and of keys that did not
// start cold, unless the name says otherwise.
var (
	Accuracy             = report.Figure{Name: "right answers", Unit: "%", Least: true}
	AccuracyBefore       = report.Figure{Name: "right answers before the fault", Unit: "%", Least: true}
	AccuracyFull         = report.Figure{Name: "right answers among those not degraded", Unit: "%", Least: true}
	AccuracyDegraded     = report.Figure{Name: "right answers among those degraded", Unit: "%", Least: true}
	FalseDenials         = report.Figure{Name: "false denials", Unit: "%"}
	FalseDenialsBefore   = report.Figure{Name: "false denials before the fault", Unit: "%"}
	FalseDenialsAll      = report.Figure{Name: "false denials among all answers", Unit: "%"}
	FalseDenialsDegraded = report.Figure{Name: "false denials among those degraded", Unit: "%"}
	FalseDenialsSure     = report.Figure{Name: "false denials at most, with 95 % confidence", Unit: "%"}
	FalseDenialsAfter    = report.Figure{Name: "false denials from 5 s after the repair", Unit: "%"}
	FalseDenialsReal     = report.Figure{Name: "false denials by the clients' time", Unit: "%"}
	ColdDenials          = report.Figure{Name: "false denials of keys that started cold"}
	FalseAllowsFull      = report.Figure{Name: "false allows among those not degraded", Unit: "%"}
	FalseAllowsDegraded  = report.Figure{Name: "false allows among those degraded", Unit: "%"}
	Excess               = report.Figure{Name: "hits admitted too much"}
	OverAdmitted         = report.Figure{Name: "admitted too much", Unit: "%"}
	IdleExcess           = report.Figure{Name: "hits admitted too much to idle keys"}
	Uncounted            = report.Figure{Name: "hits on rights that no owner has counted in the end"}
	Unreported           = report.Figure{Name: "hits of an eventual policy that owners lack or have twice"}
	Shortfall            = report.Figure{Name: "hits admitted too little"}
)

// Figures of plain counting. See quota.go.
var (
	QuotasWrong   = report.Figure{Name: "wrong verdicts when all quotas are spent in the end"}
	QuotasLate    = report.Figure{Name: "quotas wrong or degraded 10 s after a repair"}
	QuotasAtFirst = report.Figure{Name: "quotas wrong or degraded at first after a repair"}
	QuotasBack    = report.Figure{Name: "quotas counted for the last time after a repair", Unit: "s"}
	WithinDenied  = report.Figure{Name: "denials of callers within their limits, in the default mode", Unit: "%"}
	ModestAsked   = report.Figure{Name: "verdicts at 30 % of the limit", Least: true}
	ModestDenied  = report.Figure{Name: "denials at 30 % of the limit"}
)

// Figures of the clients' calls.
var (
	Availability       = report.Figure{Name: "answered within 500 ms", Unit: "%", Least: true}
	AvailabilityBefore = report.Figure{Name: "answered within 500 ms before the fault", Unit: "%", Least: true}
	Within100          = report.Figure{Name: "answered within 100 ms", Unit: "%", Least: true}
	Within25           = report.Figure{Name: "answered within 25 ms", Unit: "%", Least: true}
	BadSeconds         = report.Figure{Name: "error budget spent", Unit: "s"}
	Unanswered         = report.Figure{Name: "last unanswered call after a step", Unit: "s"}
	Degraded           = report.Figure{Name: "degraded answers"}
	DegradedDuring     = report.Figure{Name: "degraded answers from 1 s into the fault"}
	OnRights           = report.Figure{Name: "hits admitted on rights from 10 s into the fault", Least: true, Firm: true}
	Recovered          = report.Figure{Name: "last degraded answer after the repair", Unit: "s"}
	P99Before          = report.Figure{Name: "p99 before the fault", Unit: "ms"}
	P99During          = report.Figure{Name: "p99 of the slowest client from 1 s into the fault", Unit: "ms"}
	Slowdown           = report.Figure{Name: "p99 of other owners' keys, against before", Unit: "×"}
	Late               = report.Figure{Name: "calls that clients sent late", Unit: "%"}
	Interrupted        = report.Figure{Name: "requests across owners that the fault interrupted", Least: true}
	KeptEach           = report.Figure{Name: "hits not given back, for each of them"}
)

// Figures of the traces, of steps and of the nodes' metrics.
var (
	Moved       = report.Figure{Name: "changes of owner, of all partitions", Unit: "%"}
	GapP99      = report.Figure{Name: "partition without an owner, p99", Unit: "ms"}
	LongestGap  = report.Figure{Name: "partition without an owner, longest", Unit: "s"}
	FailedSteps = report.Figure{Name: "steps that failed", Firm: true}
	Settled     = report.Figure{Name: "all partitions in place after", Unit: "s"}
	Vacated     = report.Figure{Name: "the node owned nothing after", Unit: "s"}
	Written     = report.Figure{Name: "policy changed after the repair", Unit: "s"}
	WriteFailed = report.Figure{Name: "change of a policy refused after", Unit: "s"}
	Forced      = report.Figure{Name: "nodes that lost their partitions by force"}
	Tables      = report.Figure{Name: "growth of the table's epoch during the fault"}
	Counted     = report.Figure{Name: "all sides added up after the repair", Unit: "s"}
	Lag         = report.Figure{Name: "lag of replicas before the fault, p99", Unit: "ms"}
	Processor   = report.Figure{Name: "share of all cores that nodes used before the fault", Unit: "%"}
	Goroutines  = report.Figure{Name: "growth of goroutines", Unit: "%"}
	Files       = report.Figure{Name: "growth of open files", Unit: "%"}
	Memory      = report.Figure{Name: "memory of the largest node", Unit: "MiB"}
)

// figures are all of them, in the order of a report.
var figures = []report.Figure{
	TwoOwners, Unexplained, StrictLoose, FailedSteps,
	Offered, BalancedFirst, BalancedDuring, BalancedAfter, StrictFirst, StrictLater, OpenFirst, OpenDuring, OpenAfter,
	Accuracy, AccuracyBefore, AccuracyFull, AccuracyDegraded,
	FalseDenials, FalseDenialsBefore, FalseDenialsSure, FalseDenialsAfter, FalseDenialsAll, FalseDenialsDegraded, FalseDenialsReal, ColdDenials,
	FalseAllowsFull, FalseAllowsDegraded, Excess, OverAdmitted, IdleExcess, Uncounted, Unreported, Shortfall,
	QuotasWrong, QuotasLate, QuotasAtFirst, QuotasBack, WithinDenied, ModestAsked, ModestDenied,
	Availability, AvailabilityBefore, Within100, Within25, BadSeconds, Unanswered, Degraded, DegradedDuring, OnRights, Recovered, P99Before, P99During, Slowdown, Interrupted, KeptEach,
	Moved, GapP99, LongestGap, Settled, Vacated, Written, WriteFailed, Forced, Tables, Counted, Lag, Goroutines, Files, Memory, Processor, Late,
}

// values are the figures that a run has measured.
type values map[report.Figure]float64

// raise makes a figure at least v, and at least 0.
func (all values) raise(f report.Figure, v float64) { all[f] = max(all[f], v) }

// void reports whether the machine was too busy for a run to say anything about timing: clients asked late,
// or the nodes were slow or busy before anything had happened.
func (all values) void() bool { return all[Late] > 0.5 || all[P99Before] > 30 || all[Processor] > 60 }

func percent(part, whole int) float64 { return 100 * float64(part) / float64(max(whole, 1)) }

// where returns the elements of a list that meet a condition.
func where[T any](all []T, is func(*T) bool) (some []T) {
	for i := range all {
		if is(&all[i]) {
			some = append(some, all[i])
		}
	}
	return some
}
