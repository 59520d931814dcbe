package admin

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/file/filetext"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy/patch"
	"github.com/weir-io/weir/internal/policy/records"
	"github.com/weir-io/weir/policystore"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// ChangeRecords changes clients or lists.
func (a *Admin) ChangeRecords(ctx context.Context, in *weirv1.ChangeRecordsRequest) (*weirv1.ChangeRecordsResponse, error) {
	out, err := a.changeRecords(ctx, in)
	if err != nil {
		return nil, problem.Status(err)
	}
	return out, nil
}

func (a *Admin) changeRecords(ctx context.Context, in *weirv1.ChangeRecordsRequest) (*weirv1.ChangeRecordsResponse, *limiter.Error) {
	if len(in.GetChanges()) == 0 {
		return nil, &limiter.Error{Code: limiter.InvalidArgument, Field: "changes", Message: "there are none: send the records to change"}
	}
	if refused := confineRecords(ctx, in.GetChanges(), false); refused != nil {
		return nil, refused
	}
	whole := make([]*records.Client, len(in.GetChanges())) // nil for a change that is not a client's whole record
	for i, change := range in.GetChanges() {
		err := a.keepsEntries(change.GetList())
		if err == nil {
			whole[i], err = normalize(change)
		}
		if err != nil {
			return nil, changeError(ctx, fmt.Errorf("%w: record %d: %w", policystore.ErrInvalid, i+1, err))
		}
	}
	if refused := confineRecords(ctx, in.GetChanges(), true); refused != nil { // as the log will read them
		return nil, refused
	}
	if bad := a.awaitStart(ctx); bad != nil {
		return nil, bad
	}
	before, keptBlocks := a.cfg.Policies.Records(), a.keepBlocks(in.GetChanges(), whole)
	clients := make([]records.Position, 0, len(whole))
	for i, change := range in.GetChanges() {
		if at := a.nameClient(before, change, whole[i]); at.Name != "" {
			clients = append(clients, at)
		}
	}
	if refused := a.refuseGrantByName(before, in.GetChanges()); refused != nil {
		return nil, refused
	}
	if refused := a.confineExemptions(ctx, in.GetChanges()); refused != nil {
		return nil, refused
	}
	bound, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	change := policystore.Change{Origin: policystore.Origin{Actor: in.GetActor(), Reason: in.GetChangeReason()}, Records: in.GetChanges()}
	result, err := a.cfg.Policies.Apply(bound, change)
	if err != nil {
		return nil, changeError(ctx, err)
	}
	out := &weirv1.ChangeRecordsResponse{PolicyVersion: uint64(result.PolicyVersion)}
	out.Warnings = ignoredSignUps(before, a.cfg.Policies.Records(), in.GetChanges(), time.Unix(0, a.date()))
	out.Warnings = append(out.Warnings, a.statelessWarnings()...)
	out.Notes = append(keptBlocks, a.digestNotes(clients)...)
	a.followUp(bound, before, clients, out)
	if changes := in.GetChanges(); len(changes) == 1 {
		a.tellAvailable(bound, before, changes[0], out)
	}
	return out, nil
}

// keepsEntries refuses a list that says nothing of entries if it would replace one that has some. It leaves
// other faults of the text to normalize.
func (a *Admin) keepsEntries(list []byte) error {
	if list == nil {
		return nil
	}
	var in struct {
		Domain, Name string
		Entries      json.RawMessage
	}
	if json.Unmarshal(filetext.Decode(list), &in) == nil && (in.Entries == nil || string(in.Entries) == "null") {
		if old := a.cfg.Policies.Records().GetList(in.Domain, in.Name); old != nil {
			if n := len(old.At(a.date()).Entries); n > 0 {
				return fmt.Errorf(`entries: missing, and list %s has %d now: send the whole list, or "entries": [] to empty it`, in.Name, n)
			}
		}
	}
	return nil
}

// normalize rewrites the records of a change as the nodes of every release read them from the log. It returns the
// client if the change is a client's whole record.
func normalize(change *weirv1.RecordChange) (whole *records.Client, err error) {
	switch what := change.GetWhat().(type) {
	case *weirv1.RecordChange_Client:
		whole, what.Client, err = records.NormalClient(what.Client)
	case *weirv1.RecordChange_ClientFields:
		_, _, err = patch.Parse(what.ClientFields)
	case *weirv1.RecordChange_List:
		_, what.List, err = records.NormalList(what.List)
	case *weirv1.RecordChange_Entries:
		add := what.Entries.GetAdd()
		for i := range add {
			if add[i], err = records.NormalEntry(add[i]); err != nil {
				return nil, fmt.Errorf("add[%d]: %w", i, err)
			}
		}
	}
	return whole, err
}

// date returns the time by the corrected clock, in nanoseconds since the Unix epoch.
func (a *Admin) date() int64 { return clock.Dates(a.cfg.Clock).Now() }

// GetTime returns the time with which the node compares the ends of records.
func (a *Admin) GetTime(context.Context, *weirv1.GetTimeRequest) (*weirv1.GetTimeResponse, error) {
	return &weirv1.GetTimeResponse{TimeNanos: a.date()}, nil
}

// GetClients returns records of clients.
func (a *Admin) GetClients(ctx context.Context, in *weirv1.GetRecordsRequest) (*weirv1.GetRecordsResponse, error) {
	return answerRecords(a.clients(ctx, in))
}

// GetLists returns lists.
func (a *Admin) GetLists(ctx context.Context, in *weirv1.GetRecordsRequest) (*weirv1.GetRecordsResponse, error) {
	return answerRecords(a.lists(ctx, in))
}

func answerRecords(out *weirv1.GetRecordsResponse, err *limiter.Error) (*weirv1.GetRecordsResponse, error) {
	if err != nil {
		return nil, problem.Status(err)
	}
	return out, nil
}

// clients returns one client or a page of them. Records that have expired are absent.
func (a *Admin) clients(ctx context.Context, in *weirv1.GetRecordsRequest) (*weirv1.GetRecordsResponse, *limiter.Error) {
	in, refused := confineLookup(ctx, in)
	if refused != nil {
		return nil, refused
	}
	known, now := a.cfg.Policies.Records(), a.date()
	shown := func(c *records.Client) *records.Client {
		own := *c
		own.ID = a.shownID(ctx, c)
		own.Grants = a.cfg.Snapshot().MovedGrants(c.Domain, c.Compiled(now), c.Grants)
		return &own
	}
	if in.GetName() != "" {
		if c := a.customers(known, in.GetDomain()).Find(in.GetName()); c != nil {
			return a.one(shown(underID(c, in.GetName())))
		}
		missing := noRecord("client", in)
		if former := a.customers(known, in.GetDomain()).Known(in.GetName()); former != nil {
			missing.Message += a.keptBalances(ctx, former, in.GetName())
			if former.Imported != nil {
				missing.Message += patch.WasImported
			}
		}
		return nil, missing
	}
	if !slices.Contains([]string{"", "none", "allow", "block"}, in.GetAccess()) {
		return nil, &limiter.Error{Code: limiter.InvalidArgument, Field: "access", Message: fmt.Sprintf("unknown word %.32q: take one of none, allow, block", in.GetAccess())}
	}
	after, bad := positionOf(in.GetCursor())
	if bad != nil {
		return nil, bad
	}
	if records.IsHash(after.Name) { // the caller may have been shown that in place of the id
		last := a.customers(known, after.Domain).Stored(after.Name)
		if last == nil {
			return nil, &limiter.Error{Code: limiter.InvalidArgument, Field: "cursor", Message: "its client was removed: begin at the first page"}
		}
		after.Name = last.ID
	}
	return a.page(ctx, in, func(yield func(records.Position, any) bool) {
		for c := range known.ClientsAfter(in.GetDomain(), after) {
			c = shown(c)
			if wanted(in, c, now) && !yield(records.Position{Domain: c.Domain, Name: c.ID}, c) {
				return
			}
		}
	})
}

// wanted reports whether a client passes the filters of a request at now.
func wanted(in *weirv1.GetRecordsRequest, c *records.Client, now int64) bool {
	c = c.InForce(now)
	access := c.Access
	if access == "" || c.AccessUntil != nil && now >= c.AccessUntil.UnixNano() {
		access = "none"
	}
	return !c.Expired(now) && strings.HasPrefix(c.ID, in.GetPrefix()) && cmp.Or(in.GetTier(), c.Tier) == c.Tier && cmp.Or(in.GetAccess(), access) == access
}

// lists returns one list or a page of them. Entries that have ended are absent.
func (a *Admin) lists(ctx context.Context, in *weirv1.GetRecordsRequest) (*weirv1.GetRecordsResponse, *limiter.Error) {
	in, refused := confineLookup(ctx, in)
	if refused != nil {
		return nil, refused
	}
	known, now := a.cfg.Policies.Records(), a.date()
	if in.GetName() != "" && !in.GetInParts() {
		if l := known.GetList(in.GetDomain(), in.GetName()); l != nil {
			return a.one(a.shownList(ctx, l).At(now))
		}
		return nil, noRecord("list", in)
	}
	if in.GetTier() != "" || in.GetAccess() != "" {
		return nil, &limiter.Error{Code: limiter.InvalidArgument, Message: "lists have no tier or access: filter them by prefix"}
	}
	if in.GetInParts() {
		return a.listsInParts(ctx, in)
	}
	after, bad := positionOf(in.GetCursor())
	if bad != nil {
		return nil, bad
	}
	return a.page(ctx, in, func(yield func(records.Position, any) bool) {
		for l := range known.ListsAfter(in.GetDomain(), after) {
			if strings.HasPrefix(l.Name, in.GetPrefix()) && !yield(records.Position{Domain: l.Domain, Name: l.Name}, a.shownList(ctx, l).At(now)) {
				return
			}
		}
	})
}

// cursorOf returns a position as a text that a URL can carry without escapes.
func cursorOf(p records.Position) string {
	return base64.RawURLEncoding.EncodeToString([]byte(p.Domain + "/" + p.Name))
}

// positionOf reads what cursorOf returned; the empty cursor is the beginning.
func positionOf(cursor string) (records.Position, *limiter.Error) {
	text, err := base64.RawURLEncoding.DecodeString(cursor)
	domain, name, ok := strings.Cut(string(text), "/")
	if cursor != "" && (err != nil || !ok) {
		return records.Position{}, errCursor
	}
	return records.Position{Domain: domain, Name: name}, nil
}

func noRecord(kind string, in *weirv1.GetRecordsRequest) *limiter.Error {
	return &limiter.Error{Code: limiter.NotFound, Message: fmt.Sprintf("domain %q has no %s %q", in.GetDomain(), kind, in.GetName())}
}

// one returns a record that was asked for by its name.
func (a *Admin) one(record any) (*weirv1.GetRecordsResponse, *limiter.Error) {
	raw, err := json.Marshal(record)
	if err != nil {
		return nil, &limiter.Error{Code: limiter.Internal, Message: "encode a record: " + err.Error()}
	}
	return &weirv1.GetRecordsResponse{Records: [][]byte{raw}, PolicyVersion: uint64(a.cfg.Snapshot().Version)}, nil
}

// page returns the first records of a sequence, as many as are asked for and fit into an answer.
func (a *Admin) page(ctx context.Context, in *weirv1.GetRecordsRequest, all iter.Seq2[records.Position, any]) (*weirv1.GetRecordsResponse, *limiter.Error) {
	limit, bad := pageSize(uint64(in.GetLimit()))
	if bad != nil {
		return nil, bad
	}
	out := &weirv1.GetRecordsResponse{PolicyVersion: uint64(a.cfg.Snapshot().Version)}
	last, size, sees := records.Position{}, 0, visible(ctx)
	for name, record := range all {
		if !sees(name.Domain) {
			continue
		}
		raw, err := json.Marshal(record)
		if err != nil {
			return nil, &limiter.Error{Code: limiter.Internal, Message: "encode a record: " + err.Error()}
		}
		if size += len(raw); len(out.Records) == limit || len(out.Records) > 0 && size > pageBytes {
			out.Next = cursorOf(last)
			break
		}
		out.Records, last = append(out.Records, raw), name
	}
	return out, nil
}
