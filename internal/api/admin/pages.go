package admin

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"iter"
	"slices"
	"sort"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy/records"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// pageBytes is the size at which a page ends. The item that passes it still fits into an answer.
const pageBytes = bounds.MaxAnswer / 2

// listsInParts returns a page of lists whose first and last may be parts. The cursor of a page that
// ends within a list has the position NAME/VALUE, with the last value that was sent.
func (a *Admin) listsInParts(ctx context.Context, in *weirv1.GetRecordsRequest) (*weirv1.GetRecordsResponse, *limiter.Error) {
	limit, bad := pageSize(uint64(in.GetLimit()))
	if bad != nil {
		return nil, bad
	}
	after, bad := positionOf(in.GetCursor())
	if bad != nil {
		return nil, bad
	}
	known, now := a.cfg.Policies.Records(), a.date()
	out := &weirv1.GetRecordsResponse{PolicyVersion: uint64(a.cfg.Snapshot().Version)}
	last, size, sees := "", 0, visible(ctx)
	for l := range a.listsFrom(ctx, known, in, after) {
		if !sees(l.Domain) { // a cursor may name any domain
			continue
		}
		if len(out.Records) == limit || size >= pageBytes {
			out.Next = last
			break
		}
		part := l.At(now)
		last = cursorOf(records.Position{Domain: l.Domain, Name: l.Name})
		if n := fitting(part.Entries, pageBytes-size); n < len(part.Entries) {
			part.Entries = part.Entries[:n]
			out.Next = cursorOf(records.Position{Domain: l.Domain, Name: l.Name + "/" + part.Entries[n-1].Value})
		}
		raw, err := json.Marshal(part)
		if err != nil {
			return nil, &limiter.Error{Code: limiter.Internal, Message: "encode a record: " + err.Error()}
		}
		if out.Records, size = append(out.Records, raw), size+len(raw); out.Next != "" {
			break
		}
	}
	if in.GetName() != "" && len(out.Records) == 0 {
		return nil, noRecord("list", in)
	}
	return out, nil
}

// listsFrom yields the lists that a request means, without what lies before a position.
func (a *Admin) listsFrom(
	ctx context.Context, known *records.Table, in *weirv1.GetRecordsRequest, after records.Position,
) iter.Seq[*records.List] {
	return func(yield func(*records.List) bool) {
		name, value, within := strings.Cut(after.Name, "/")
		if in.GetName() != "" {
			after.Domain, name, within = in.GetDomain(), in.GetName(), true
		}
		var l *records.List
		if within {
			l = a.shownList(ctx, known.GetList(after.Domain, name))
		}
		if l != nil {
			l.Entries = l.Entries[sort.Search(len(l.Entries), func(i int) bool { return l.Entries[i].Value > value }):]
			if !yield(l) {
				return
			}
		}
		if in.GetName() != "" {
			return
		}
		for l := range known.ListsAfter(in.GetDomain(), records.Position{Domain: after.Domain, Name: name}) {
			if strings.HasPrefix(l.Name, in.GetPrefix()) && !yield(a.shownList(ctx, l)) {
				return
			}
		}
	}
}

// fitting returns how many entries fill so many bytes of JSON; the last one may pass them.
func fitting(entries []records.Entry, room int) int {
	for i := range entries {
		raw, _ := json.Marshal(&entries[i]) // the error comes again when the list is encoded
		if room -= len(raw) + len(","); room <= 0 {
			return i + 1
		}
	}
	return len(entries)
}

// cutDocuments reduces an answer to the page of documents behind a cursor.
func cutDocuments(out *weirv1.GetPoliciesResponse, cursor string) *limiter.Error {
	after, err := base64.RawURLEncoding.DecodeString(cursor)
	if err != nil {
		return errCursor
	}
	out.Documents = slices.DeleteFunc(out.Documents, func(d *weirv1.Document) bool { return d.GetDomain() <= string(after) })
	slices.SortFunc(out.Documents, func(a, b *weirv1.Document) int { return strings.Compare(a.GetDomain(), b.GetDomain()) })
	size := 0
	for i, d := range out.Documents {
		if size += proto.Size(d); i > 0 && size > pageBytes {
			out.Next = base64.RawURLEncoding.EncodeToString([]byte(out.Documents[i-1].GetDomain()))
			out.Documents = out.Documents[:i]
			break
		}
	}
	return nil
}
