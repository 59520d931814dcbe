package state

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/weir-io/weir/internal/billing/succession"
	"github.com/weir-io/weir/internal/billing/terms"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/records"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A clientEdit makes the changes of one log entry to clients. It derives their history from those changes, so the log
// does not carry it, and a release that knows no history reads the same entries.
type clientEdit struct {
	*records.Edit
	// at is the time of the entry, and nanos is the same since the Unix epoch.
	at    time.Time
	nanos int64
	// keep is nil in the entries from before all members knew histories.
	keep *weirv1.KeepHistory
	// position is that of the present change in the entry.
	position uint32
}

func (e *clientEdit) oldest() time.Time { return time.Unix(0, e.keep.GetSinceNanos()) }

// needsHistory reports whether a bill or a balance depends on a record, which may be nil.
func (e *clientEdit) needsHistory(c *records.Client) bool {
	if e.keep == nil || c == nil {
		return false
	}
	subscribes := c.Month != terms.Month{} || c.Start != nil || c.Imported != nil || len(c.Grants)+len(c.Moves)+len(c.Past()) > 0
	shownOnBills := c.Tier+c.NextTier != "" || len(c.Labels) > 0
	tierEnds := e.keep.GetEnds() && (c.TierUntil != nil || (c.Tier != "" && c.Expires != nil))
	return subscribes || tierEnds || (shownOnBills && slices.Contains(e.keep.GetMeteredDomains(), c.Domain))
}

func (e *clientEdit) put(c *records.Client) {
	was := e.KnownClient(c.Domain, c.ID)
	if aliases := cmp.Or(policy.Aliases(e.keep.GetAliases()[e.position]), was.Aliases()); aliases != "" {
		c = c.WithAliases(aliases)
	}
	if e.needsHistory(c) || e.needsHistory(was) {
		_, knownStart := slices.BinarySearch(e.keep.GetKnownStarts(), e.position)
		c = succession.Apply(c, was, succession.Change{At: e.at, Oldest: e.oldest(), KnownStart: knownStart, Ends: e.keep.GetEnds()})
	}
	if e.needsHistory(c) || slices.Contains(e.keep.GetMeteredDomains(), c.Domain) {
		c = c.WithExemptions(was.ExemptionsUntil(e.at, c))
	}
	c = c.WithPrevious(c.Replacing(was, e.nanos))
	if e.keep != nil && c.Expired(e.nanos) {
		e.Replace(c) // a removed client that gets a grant stays removed
		return
	}
	e.PutClient(c)
}

func (e *clientEdit) remove(domain, id string) error {
	was := e.KnownClient(domain, id)
	if !e.RemoveClient(domain, id) {
		return fmt.Errorf("%w: client %q of domain %s", ErrNoRecord, id, domain)
	}
	if !e.needsHistory(was) {
		return nil
	}
	if former := e.PutFormer(was.Removed(e.at)); former > maxRecords {
		return fmt.Errorf("the bills or balances of %d removed clients are kept, which is the most: block the client instead", maxRecords)
	}
	return nil
}

func (e *clientEdit) forgetLabels(domain, id string) {
	c := e.KnownClient(domain, id)
	if c == nil {
		return
	}
	if c = c.WithoutPastLabels(e.nanos); c != nil {
		e.Replace(c)
	}
}

// makeRoom removes the records that have expired, if there would be too many. before has those of the last entry.
func (e *clientEdit) makeRoom(before *records.Table, changes int) {
	if clients, _ := before.Counts(); e.keep == nil || clients+changes <= maxRecords {
		e.MakeRoom(maxRecords, e.nanos)
		return
	}
	for c := range before.Clients("") {
		if present := e.KnownClient(c.Domain, c.ID); present != nil && present.Expired(e.nanos) {
			_ = e.remove(c.Domain, c.ID) // it may be gone already, and its balance is kept in any case
		}
	}
}

// firstOfDay reports whether a change at a time is the first one of its day.
func (st *State) firstOfDay(at time.Time) bool {
	return len(st.History) == 0 || terms.DateOf(time.Unix(0, st.History[len(st.History)-1].Time), time.UTC) != terms.DateOf(at, time.UTC)
}

// A storedPast is the payload of a recordPast.
type storedPast struct {
	Domain string        `json:"domain"`
	ID     string        `json:"id"`
	Past   terms.History `json:"past,omitempty"`
	// Exemptions are ignored by release v0.7.0.
	Exemptions terms.Exemptions `json:"exemptions,omitempty"`
	// Aliases are those of an id that is a digest.
	Aliases []byte `json:"aliases,omitempty"`
	// Previous is ignored by release v0.10.0.
	Previous records.Previous `json:"previous,omitzero"`
	// Former is what stays of a record that was removed.
	Former json.RawMessage `json:"former,omitempty"`
}

func pastOf(c *records.Client, former []byte) storedPast {
	return storedPast{
		Domain: c.Domain, ID: c.ID, Past: c.Past(), Exemptions: c.Exemptions(), Aliases: []byte(c.Aliases()), Previous: c.Previous(), Former: former,
	}
}

// addTo returns a copy of a record with what is stored beside it.
func (p *storedPast) addTo(c *records.Client) *records.Client {
	return c.WithPast(p.Past).WithExemptions(p.Exemptions).WithAliases(policy.Aliases(p.Aliases)).WithPrevious(p.Previous)
}

// eachPast calls write for the past of each client that has one.
func (st *State) eachPast(write func(kind byte, payload any)) {
	for c := range st.Records.Clients("") {
		if len(c.Past())+len(c.Exemptions())+len(c.Aliases()) > 0 || c.Previous() != (records.Previous{}) {
			write(recordPast, pastOf(c, nil))
		}
	}
	for c := range st.Records.FormerClients("") {
		former, _ := json.Marshal(c) // its times were checked
		write(recordPast, pastOf(c, former))
	}
}

// addPast reads a recordPast. If an earlier release has changed the records meanwhile, those win.
func addPast(payload []byte, known *records.Edit) error {
	var stored storedPast
	if err := json.Unmarshal(payload, &stored); err != nil {
		return err
	}
	if c := known.KnownClient(stored.Domain, stored.ID); c != nil {
		known.Replace(stored.addTo(c))
		return nil
	}
	if stored.Former == nil {
		return nil
	}
	former, err := records.ParseClient(stored.Former)
	if err == nil {
		known.PutFormer(stored.addTo(former))
	}
	return err
}
