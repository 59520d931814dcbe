package dashboard

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/records"
	"github.com/weir-io/weir/internal/watch"
	"github.com/weir-io/weir/internal/watch/label"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Bounds of the forms of a key's page.
const (
	maxBlockReason = 200 // characters
	longestBlock   = 365 * 24 * time.Hour
)

// changeKey returns the load of an action on a key. If it fails, the key's page says why and keeps the form.
func changeKey(name string, change func(context.Context, *request, *subject) error) func(context.Context, *request) (any, error) {
	return func(ctx context.Context, q *request) (any, error) {
		s, err := subjectOf(ctx, q)
		if err != nil {
			return nil, err
		}
		if s.Lacks {
			return nil, watch.Invalid("", "the address lacks a part of the key: look the key up again")
		}
		failure := change(ctx, q, s)
		if failure == nil {
			return q.finish(s.Address("")+"&done="+name, result{})
		}
		v, err := viewKey(ctx, q)
		if err != nil {
			return nil, err
		}
		e := errorOf(failure)
		q.Status, v.Problem, v.Form, v.Done = problem.HTTPStatus(e), sentence(e.Error()), q.form, ""
		return v, nil
	}
}

// cannot returns the error of an action that the state of a key does not allow.
func cannot(why string) error { return &limiter.Error{Code: problem.Conflict, Message: why} }

func resetKey(ctx context.Context, q *request, s *subject) error {
	if s.Uncounted != "" {
		return cannot(s.Uncounted)
	}
	if refused := q.cfg.Gate.Check(); refused != nil {
		return refused
	}
	if s.hash != nil {
		return partlyReset(q.cfg.Limiter.ResetHashEverywhere(ctx, s.policy, *s.hash))
	}
	limits, unreached, err := q.cfg.Limiter.ResetEverywhere(ctx, s.request(), s.Policy)
	if err == nil && len(limits) == 0 {
		return cannot("the policy has no limit to reset")
	}
	return partlyReset(unreached, err)
}

// partlyReset returns the error of a reset, or one that names the regions that it did not reach.
func partlyReset(unreached []string, err error) error {
	if len(unreached) == 0 {
		return err
	}
	return cannot("the key was reset here, but not in " + strings.Join(unreached, ", ") +
		", whose hits may count again: repeat the reset when the cluster page shows all regions in sync")
}

// blocking is how a key can be blocked, and how it is. A block is an entry of a list, because a key need not be a client.
type blocking struct {
	Values   map[string]string // that can be blocked, by attribute
	Refusals []string          // why the others cannot
	Blocks   []keyBlock
}

// A keyBlock is an entry of a list that blocks a value.
type keyBlock struct{ records.Block }

// ID names the entry in a form.
func (b keyBlock) ID() string { return url.QueryEscape(b.Domain + "/" + b.List + "/" + b.Value) }

// removal returns the change that ends the block with an ID.
func removal(id string) *weirv1.RecordChange {
	id, _ = url.QueryUnescape(id) // the service refuses empty names
	domain, rest, _ := strings.Cut(id, "/")
	list, value, _ := strings.Cut(rest, "/")
	return entriesChange(&weirv1.EntriesChange{List: &weirv1.RecordName{Domain: domain, Name: list}, Remove: []string{value}})
}

// blocksOf returns the entries that block a value in a domain, as far as the caller may see their lists.
func blocksOf(q *request, domain, attribute, value string) (blocks []keyBlock) {
	if network, err := netip.ParsePrefix(value); err == nil && attribute == document.ClientIP {
		value = network.Addr().String()
	}
	for _, b := range q.cfg.Records().Blocks(domain, attribute, value, q.Date().UnixNano()) {
		if b.Domain != document.Global || !q.Caller().Limited() {
			blocks = append(blocks, keyBlock{b})
		}
	}
	return blocks
}

// blockList returns the name of the list for an attribute. That of all domains differs, since a domain's own list
// hides one of the same name.
func blockList(domain, attribute string) string {
	if domain == document.Global {
		return "all-blocked-" + attribute
	}
	return "blocked-" + attribute
}

func blockingOf(q *request, s *subject) blocking {
	b := blocking{Values: map[string]string{}}
	if s.Policy == limiter.InlinePolicy {
		b.Refusals = []string{"Lists do not apply to inline limits."}
		return b
	}
	table, now := q.cfg.Records(), q.Date().UnixNano()
	for _, name := range slices.Sorted(maps.Keys(s.Key)) {
		if name == document.DomainAttribute {
			continue
		}
		// A list of others may have the value for a reason of its own, so this page ends only the dashboard's blocks.
		foreign := func(k keyBlock) bool { return k.List != blockList(k.Domain, name) }
		if blocks := slices.DeleteFunc(blocksOf(q, s.In, name, s.value(name)), foreign); len(blocks) > 0 {
			b.Blocks = append(b.Blocks, blocks...)
			continue
		}
		if why := whyUnblockable(s, name, table, now); why != "" {
			b.Refusals = append(b.Refusals, why)
		} else {
			b.Values[name] = s.value(name)
		}
	}
	if len(b.Values)+len(b.Refusals)+len(b.Blocks) == 0 {
		b.Refusals = []string{"This key stands for all requests, so there is no value to block."}
	}
	return b
}

// whyUnblockable says why an entry for one attribute of a key would block too little or too much, or would change
// what others have written. It returns "" if none of that is so.
func whyUnblockable(s *subject, attribute string, table *records.Table, now int64) string {
	if s.part(attribute).Segment > 0 {
		return attribute + " is a segment of a route, which lists cannot have. Write a policy with a rate of 0 for that route."
	}
	value, steps, name := s.value(attribute), s.part(attribute).Canon.String(), blockList(s.In, attribute)
	normal, invalid := records.NormalValue(attribute, value)
	_, noNetwork := netip.ParsePrefix(value)
	switch {
	case label.Hashed(value):
		return "A list needs the whole value of " + attribute + ", not its hash. Search for the value under Customers."
	case slices.ContainsFunc(strings.Fields(steps), func(step string) bool { return !strings.HasPrefix(step, "ipv") }):
		return fmt.Sprintf("The policy normalises %s with [%s], but a list compares values as they are sent. A block would miss other forms of the value.", attribute, steps)
	case invalid != nil:
		return fmt.Sprintf("A list cannot hold this value of %s: %v.", attribute, invalid)
	case noNetwork == nil && steps == "":
		return "A list would take this value of " + attribute + " for a network, and block all addresses in it."
	case !bounds.IsName(name):
		return "The name " + attribute + " is too long for a list name. Use weir lists put."
	}
	stored := table.StoredValue(s.In, name, normal)
	switch list := table.GetList(s.In, name); {
	case list == nil && table.HasList(s.In, name):
		return "A new list " + name + " would hide the list of the same name in domain *. Use weir lists put with another name."
	case list == nil:
	case list.Attribute != attribute || list.Action != "block":
		return "The list " + name + " exists, and does not block by " + attribute + ". Use weir lists put with another name."
	case slices.ContainsFunc(list.At(now).Entries, func(e records.Entry) bool { return e.Value == stored }):
		return "The list " + name + " has this value as an exception. Change it with weir lists add."
	}
	return ""
}

func blockKey(ctx context.Context, q *request, s *subject) error {
	form := q.form
	attribute, reason := form.Get("attribute"), strings.TrimSpace(form.Get("reason"))
	length, err := document.ParseDuration(strings.TrimSpace(form.Get("for")))
	if err != nil || length < time.Second || length > longestBlock {
		return watch.Invalid("", "%.32q is not a time from 1s to 365d: write one like 15m, 1h or 7d", form.Get("for"))
	}
	if reason == "" || !utf8.ValidString(reason) || utf8.RuneCountInString(reason) > maxBlockReason {
		return watch.Invalid("", "a block needs a reason of at most %d characters", maxBlockReason)
	}
	// Putting a list replaces it, so only one request at a time may find that it is missing.
	q.blocks.Lock()
	defer q.blocks.Unlock()
	b := blockingOf(q, s)
	value, ok := b.Values[attribute]
	if !ok {
		return cannot("nothing was blocked: the value is blocked already, or cannot be. " + strings.Join(b.Refusals, " "))
	}
	list := &weirv1.RecordName{Domain: s.In, Name: blockList(s.In, attribute)}
	var changes []*weirv1.RecordChange
	if !q.cfg.Records().HasList(list.GetDomain(), list.GetName()) {
		// Without the field entries, the service refuses to replace a list that has some.
		text, _ := json.Marshal(map[string]string{"domain": s.In, "name": list.GetName(), "attribute": attribute, "action": "block"}) // texts have JSON
		changes = append(changes, &weirv1.RecordChange{What: &weirv1.RecordChange_List{List: text}})
	}
	entry, err := json.Marshal(records.Entry{Value: value, Until: new(q.Date().Add(length).UTC()), Note: reason})
	if err != nil {
		return fmt.Errorf("encode an entry: %w", err)
	}
	changes = append(changes, entriesChange(&weirv1.EntriesChange{List: list, Add: [][]byte{entry}}))
	_, err = q.cfg.Admin.ChangeRecords(ctx, &weirv1.ChangeRecordsRequest{Changes: changes, Actor: blockActor, ChangeReason: reason})
	return err
}

func unblockKey(ctx context.Context, q *request, s *subject) error {
	for _, b := range blockingOf(q, s).Blocks {
		if b.ID() == q.form.Get("block") {
			_, err := q.cfg.Admin.ChangeRecords(ctx, &weirv1.ChangeRecordsRequest{
				Changes: []*weirv1.RecordChange{removal(b.ID())}, Actor: blockActor, ChangeReason: "end a block early",
			})
			return err
		}
	}
	return cannot("this block has ended already")
}

// blockActor is the author of a change in a cluster without auth. With auth, the caller is.
const blockActor = "dashboard"

func entriesChange(c *weirv1.EntriesChange) *weirv1.RecordChange {
	return &weirv1.RecordChange{What: &weirv1.RecordChange_Entries{Entries: c}}
}
