package state

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/policy/records"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// maxRecords is how many clients there may be, and how many lists.
const maxRecords = 1_000_000

// HasRoomFor reports whether the state can take so many new clients.
func (st *State) HasRoomFor(clients int) bool {
	stored, _ := st.Records.Counts()
	return stored+clients <= maxRecords
}

// An outline is what a change of records is about, for the history.
type outline struct {
	lists   bool
	domains []string
}

// changeRecords changes clients or lists: all that the change asks for, or nothing.
func (st *State) changeRecords(o Origin, c *weirv1.ChangeRecords) Result {
	if made, again := st.Made(o.ID); again {
		return made
	}
	if refused := st.check(&o, false, nil); refused.Err() != nil {
		return refused
	}
	after, about, err := st.editRecords(c.GetChanges(), c.GetHistory(), st.Version+1, o.Time)
	if err != nil {
		return st.Refuse(ErrInvalid, "%v", err)
	}
	st.Records = after
	kind := weirv1.ChangeKind_CHANGE_KIND_CLIENTS
	if about.lists {
		kind = weirv1.ChangeKind_CHANGE_KIND_LISTS
	}
	st.record(&o, &Revision{Kind: kind, Domains: about.domains})
	return st.result()
}

// EditRecords returns the records after changes that take a policy version, at a time in
// nanoseconds since the Unix epoch. The error says which change cannot be made; then none is.
func (st *State) EditRecords(changes []*weirv1.RecordChange, version bucket.PolicyVersion, at int64) (*records.Table, error) {
	after, _, err := st.editRecords(changes, nil, version, at)
	return after, err
}

func (st *State) editRecords(
	changes []*weirv1.RecordChange, keep *weirv1.KeepHistory, version bucket.PolicyVersion, at int64,
) (*records.Table, outline, error) {
	e := &clientEdit{Edit: st.Records.Edit(), at: time.Unix(0, at).UTC(), nanos: at, keep: keep}
	if keep != nil && st.firstOfDay(e.at) {
		e.DropFormer(e.oldest())
	}
	var about outline
	if len(changes) == 0 {
		return nil, about, errors.New("there is no record to change")
	}
	for i, change := range changes {
		e.position = uint32(i)
		domain, list, err := editRecord(e, change, version, e.at)
		if err == nil && i > 0 && list != about.lists {
			err = errors.New("clients and lists are changed apart")
		}
		if err != nil {
			return nil, about, fmt.Errorf("record %d: %w", i+1, err)
		}
		about.lists = list
		if !slices.Contains(about.domains, domain) {
			about.domains = append(about.domains, domain)
		}
	}
	e.makeRoom(st.Records, len(changes))
	after := e.Table()
	if clients, lists := after.Counts(); clients > maxRecords || lists > maxRecords {
		return nil, about, fmt.Errorf("there would be %d clients and %d lists: at most %d of each are kept", clients, lists, maxRecords)
	}
	return after, about, nil
}

// editRecord makes one change and says in which domain, and whether it is of a list.
func editRecord(e *clientEdit, change *weirv1.RecordChange, version bucket.PolicyVersion, at time.Time) (domain string, list bool, err error) {
	switch what := change.GetWhat().(type) {
	case *weirv1.RecordChange_Client:
		c, err := records.ParseClient(what.Client)
		if err != nil {
			return "", false, err
		}
		c.Version, c.Updated = version, at
		e.put(c)
		return c.Domain, false, nil
	case *weirv1.RecordChange_List:
		l, err := records.ParseList(what.List)
		if err != nil {
			return "", true, err
		}
		l.Version, l.Updated = version, at
		e.PutList(l)
		return l.Domain, true, nil
	case *weirv1.RecordChange_RemoveClient:
		name := what.RemoveClient
		return name.GetDomain(), false, e.remove(name.GetDomain(), name.GetName())
	case *weirv1.RecordChange_ForgetLabels:
		name := what.ForgetLabels
		e.forgetLabels(name.GetDomain(), name.GetName())
		return name.GetDomain(), false, nil
	case *weirv1.RecordChange_RemoveList:
		name := what.RemoveList
		if !e.RemoveList(name.GetDomain(), name.GetName()) {
			return "", true, fmt.Errorf("%w: list %q of domain %s", ErrNoRecord, name.GetName(), name.GetDomain())
		}
		return name.GetDomain(), true, nil
	case *weirv1.RecordChange_Entries:
		return what.Entries.GetList().GetDomain(), true, editEntries(e.Edit, what.Entries, version, at)
	default:
		return "", false, errors.New("unknown kind of record change")
	}
}

// ErrNoRecord is wrapped by the refusal of a change of a record that does not exist.
var ErrNoRecord = records.ErrNoRecord

func editEntries(e *records.Edit, change *weirv1.EntriesChange, version bucket.PolicyVersion, at time.Time) error {
	domain, list := change.GetList().GetDomain(), change.GetList().GetName()
	var add []records.Entry
	for _, raw := range change.GetAdd() {
		entry, err := records.ParseEntry(raw)
		if err != nil {
			return fmt.Errorf("an entry of list %s: %w", list, err)
		}
		add = append(add, entry)
	}
	if len(add)+len(change.GetRemove()) == 0 {
		return fmt.Errorf("list %s: nothing changes: send entries to add or values to remove", list)
	}
	return e.ChangeEntries(domain, list, add, change.GetRemove(), version, at)
}
