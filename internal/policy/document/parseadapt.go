package document

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/adapt/loop"
	"github.com/weir-io/weir/internal/policy/strictyaml"
)

// maxSignals bounds the signals of a domain: each is a metric and a part of every round.
const maxSignals = 64

var (
	adaptFields  = []string{"signal", "control", "latency", "errors", "cpu", "min", "max"}
	controlNames = []string{loop.AIMD: loop.AIMD.String(), loop.Gradient: loop.Gradient.String()}
)

// adapt reads how a policy, whose limits have been read, follows a signal.
func (r *reader) adapt(p *Policy, f *strictyaml.Field) *loop.Settings {
	if f == nil || strictyaml.Blank(f.Value) {
		return nil
	}
	before := len(r.Problems)
	fields := r.Known(f.Value, f.Path, "want a signal and its targets, as {signal: orders, latency: 250ms}", adaptFields, nil)
	set := &loop.Settings{
		Signal:  r.NameOf(fields["signal"], ""),
		Control: loop.Control(r.word(fields["control"], controlNames, int(loop.AIMD))),
		Latency: r.duration(fields["latency"], 0),
		Errors:  r.percentage(fields["errors"], 0.001, 99, 0),
		Min:     r.percentage(fields["min"], 1, 100, 10),
		Max:     r.percentage(fields["max"], 100, float64(bucket.MaxFactor/bucket.Unscaled)*100, 100),
	}
	own := set.Signal == loop.CPUSignal
	if own {
		set.CPU = r.percentage(fields["cpu"], 1, 99, 80)
	}
	reported := fields["latency"] != nil || fields["errors"] != nil
	switch first := r.signals[set.Signal]; {
	case len(r.Problems) > before:
	case set.Signal == "":
		r.Report(f.Key, f.Path+".signal", "missing: name the signal that services report, or %s", loop.CPUSignal)
	case p.Unlimited:
		r.Report(f.Key, f.Path, "an unlimited policy has nothing to scale: write limits, or remove it")
	case own && reported:
		r.Report(f.Key, f.Path, "%s has no latency or errors: write its target as \"cpu: 80%%\"", loop.CPUSignal)
	case !own && strings.HasPrefix(set.Signal, "weir."):
		r.Report(fields["signal"].Key, f.Path+".signal", "names that begin with \"weir.\" are reserved: take %s or a name of your own", loop.CPUSignal)
	case !own && fields["cpu"] != nil:
		r.Report(fields["cpu"].Key, f.Path+".cpu", "only signal %s has it: write latency or errors", loop.CPUSignal)
	case !own && !reported:
		r.Report(f.Key, f.Path, "no target: write \"latency: 250ms\", \"errors: 2%%\" or both")
	case fields["latency"] != nil && (set.Latency <= 0 || set.Latency > time.Hour):
		r.Report(fields["latency"].Key, f.Path+".latency", "%v is out of range: write 1us to 1h", set.Latency)
	case first != nil && *first != *set:
		r.Report(f.Key, f.Path, "a signal has one factor, and an earlier policy has %s: write the same, or take another signal", adaptText(first))
	case first == nil && len(r.signals) == maxSignals:
		r.Report(f.Key, f.Path, "a domain has at most %d signals: let policies share one", maxSignals)
	default:
		r.signals[set.Signal] = set
		return set
	}
	return nil
}

// percentage reads a value such as 2.5% and returns it as a fraction. The bounds and the default
// for an absent field are in percent.
func (r *reader) percentage(f *strictyaml.Field, low, high, def float64) float64 {
	if f == nil || strictyaml.Blank(f.Value) {
		return def / 100
	}
	at := f.Value
	number, ok := strings.CutSuffix(at.Text, "%")
	if n, err := strconv.ParseFloat(number, 64); ok && err == nil && n >= low && n <= high {
		return n / 100
	}
	r.Report(at, f.Path, "write a percentage from %v%% to %v%%, with its sign", low, high)
	return def / 100
}

// adaptText returns the field adapt as documents write it, defaults filled in; set may be nil.
func adaptText(set *loop.Settings) string {
	if set == nil {
		return none
	}
	b := fmt.Appendf(nil, "{signal: %s, control: %v", set.Signal, set.Control)
	if set.Latency > 0 {
		b = fmt.Appendf(b, ", latency: %v", set.Latency)
	}
	percent := func(name string, fraction float64) {
		if fraction > 0 {
			b = fmt.Appendf(b, ", %s: %.6g%%", name, fraction*100)
		}
	}
	percent("errors", set.Errors)
	percent("cpu", set.CPU)
	percent("min", set.Min)
	percent("max", set.Max)
	return string(b) + "}"
}
