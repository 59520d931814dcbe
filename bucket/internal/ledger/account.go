package ledger

import (
	"cmp"

	"github.com/weir-io/weir/bucket/internal/record"
	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/internal/billing/rowname"
)

// Knows reports whether the key of a bucket is a known one: its client has a record, or it has a name in the ledger. Any
// other key is unknown.
func (b *Books) Knows(bucket rules.Hash, rule *rules.Rule, now int64) bool {
	return rule.Terms.Known || b.hasName(bucket, rule, now)
}

func (b *Books) hasName(bucket rules.Hash, rule *rules.Rule, now int64) bool {
	return rule.Meter.Days != 0 && record.HasName(b.table, bucket, now)
}

// addIfNamed is the quick way to find the account of a booking: it adds to a daily counter that was named for the
// booking's series, and reports false if there is none.
func (b *Books) addIfNamed(now int64, k *Booking, m record.Measure, day *record.Addition) (record.Account, bool) {
	a := record.Account{Bucket: k.Bucket}
	named := day.MakeIfNamed(b.table, a, m, k.Rule.Series, now)
	if named || k.Rule.Series == 0 {
		return a, named
	}
	a.Series = k.Rule.Series
	return a, day.MakeIfNamed(b.table, a, m, k.Rule.Series, now)
}

// accountOf returns the account of a booking. That is the bucket's first one unless its name is of another series, or a
// copy may yet bring such a name. Readers add up the accounts of one unit, so a needless second account does no harm.
func (b *Books) accountOf(now int64, k *Booking) record.Account {
	nothing := record.Addition{Period: record.DayOf(k.Day)}
	if a, named := b.addIfNamed(now, k, record.Used, &nothing); named {
		return a
	}
	first, own := record.Account{Bucket: k.Bucket}, record.Account{Bucket: k.Bucket, Series: k.Rule.Series}
	firstName, ownName := record.NameOf(b.table, first), record.NameOf(b.table, own)
	ownMonth := record.CounterOf(b.table, own, record.Used, record.MonthOf(k.Day))
	switch {
	case own == first, ownName.Holds(now), ownMonth.Holds(now):
		return own
	case !firstName.Holds(now) && b.table.AwaitsCopy():
		return own
	case !firstName.Holds(now):
		return first
	}
	if head, _ := rowname.CutHead(firstName.Text()); head.Series() == own.Series {
		return first
	}
	return own
}

// admit reports whether an account may get counters of a measure. A stranger gets none for a denial, and competes with
// other new keys for the memory of its hits. While a copy may come, it may be a known key, so its denials compete too.
func (b *Books) admit(now int64, k *Booking, a record.Account, m record.Measure) bool {
	used := record.CounterOf(b.table, a, record.Used, record.MonthOf(k.Day))
	switch {
	case b.Knows(k.Bucket, k.Rule, now) || used.Holds(now):
		return true
	case m != record.Used && !b.copyMayCome(now):
		return false
	}
	room := b.table.Has(k.Bucket) || b.table.Admit(k.Bucket, k.Rule, now)
	if !room {
		b.lose(now, k, strangers)
	}
	return room
}

// Name writes what the bucket of a booking stands for. A row without a name says so, and is no loss.
func (b *Books) Name(now int64, k *Booking, text string) {
	a, named := b.accountOf(now, k), b.hasName(k.Bucket, k.Rule, now)
	used := record.CounterOf(b.table, a, record.Used, record.MonthOf(k.Day))
	admitted := named || used.Holds(now) || b.table.Admit(k.Bucket, k.Rule, now)
	if !admitted {
		return
	}
	name := record.NameOf(b.table, a)
	first := record.NameOf(b.table, record.Account{Bucket: a.Bucket})
	text = rowname.KeepForms(cmp.Or(name.Text(), first.Text()), text, record.MaxName)
	if room := name.Write(text, k.Rule, k.Day, now); !room {
		return
	}
	for _, m := range [...]record.Measure{record.Used, record.Denied} {
		counter := record.CounterOf(b.table, a, m, record.DayOf(k.Day))
		counter.SetNamed(k.Rule.Series)
	}
	if !named {
		b.inheritLosses(now, k, a)
	}
}
