package document

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/weir-io/weir/bucket"
)

// A limitSpec describes one field of a limit, other than its name and its algorithm.
type limitSpec struct {
	name string
	// algorithms are those that have the field.
	algorithms []bucket.Algorithm
	// text returns the field as a document has it, or "" if the limit lacks it. It is called only for those algorithms.
	text func(*Limit) string
	// override reads the value in a client's record, and reports whether some limit can have it. It is nil if records
	// cannot change the field.
	override func(o *Overrides, text string) bool
}

var (
	drainingBuckets = []bucket.Algorithm{bucket.TokenBucket, bucket.LeakyBucket}
	withRate        = append([]bucket.Algorithm{bucket.FixedWindow, bucket.SlidingWindow, bucket.SlidingLog}, drainingBuckets...)
	anyAlgorithm    = append([]bucket.Algorithm{bucket.Concurrency}, withRate...)
)

// limitSpecs has all fields of a limit, in the order in which plans and messages list them.
var limitSpecs = []limitSpec{
	{"rate", withRate, func(l *Limit) string { return l.Rate }, func(o *Overrides, text string) bool {
		var err error
		o.rate, err = parseRate(text)
		return err == nil
	}},
	{"burst", drainingBuckets, func(l *Limit) string { return strconv.FormatInt(l.Numbers.Burst, 10) }, func(o *Overrides, text string) bool {
		return readWhole(&o.burst, text) && o.burst >= 1 && o.burst <= bucket.MaxCount
	}},
	{
		"max_wait", []bucket.Algorithm{bucket.LeakyBucket}, func(l *Limit) string { return durationText(l.Numbers.MaxWait, 0) },
		func(o *Overrides, text string) bool { return readDuration(&o.maxWait, text) },
	},
	{"zone", []bucket.Algorithm{bucket.FixedWindow}, zoneText, nil},
	{
		"permits", []bucket.Algorithm{bucket.Concurrency}, func(l *Limit) string { return strconv.FormatInt(l.Numbers.Count, 10) },
		func(o *Overrides, text string) bool { return readWhole(&o.permits, text) },
	},
	{
		"ttl", []bucket.Algorithm{bucket.Concurrency}, func(l *Limit) string { return l.Numbers.TTL.String() },
		func(o *Overrides, text string) bool { return readDuration(&o.ttl, text) },
	},
	{"cost", anyAlgorithm, func(l *Limit) string { return l.Cost.String() }, nil},
	{"block", withRate, func(l *Limit) string { return durationText(l.Numbers.Block, 1) }, func(o *Overrides, text string) bool {
		return readDuration(&o.block, text) && o.block >= bucket.MinPeriod
	}},
	{"anchor", []bucket.Algorithm{bucket.FixedWindow}, func(l *Limit) string { return anchorText(&l.Numbers) }, nil},
	{"borrow", []bucket.Algorithm{bucket.TokenBucket}, func(l *Limit) string { return l.Borrow }, nil},
}

// The names of the fields that any limit may have, that each algorithm has, and that a client's record may change.
var allLimitFields, limitFields, overridable = limitFieldNames()

func limitFieldNames() (all []string, byAlgorithm [bucket.Concurrency + 1][]string, ofRecords []string) {
	all = []string{"name", "algorithm"}
	for _, spec := range limitSpecs {
		all = append(all, spec.name)
		for _, algorithm := range spec.algorithms {
			byAlgorithm[algorithm] = append(byAlgorithm[algorithm], spec.name)
		}
		if spec.override != nil {
			ofRecords = append(ofRecords, spec.name)
		}
	}
	return all, byAlgorithm, ofRecords
}

type limitField struct{ name, text string }

// fields returns the algorithm and all other fields of a limit, those it has not as none.
func (l *Limit) fields() []limitField {
	all := append(make([]limitField, 0, 1+len(limitSpecs)), limitField{"algorithm", l.Numbers.Algorithm.String()})
	for _, spec := range limitSpecs {
		text := ""
		if slices.Contains(spec.algorithms, l.Numbers.Algorithm) {
			text = spec.text(l)
		}
		all = append(all, limitField{spec.name, cmp.Or(text, none)})
	}
	return all
}

func zoneText(l *Limit) string {
	if l.Numbers.Zone == nil {
		return ""
	}
	return l.Numbers.Zone.String()
}

// durationText returns "" for a duration below least, which stands for none.
func durationText(d, least time.Duration) string {
	if d < least {
		return ""
	}
	return d.String()
}
