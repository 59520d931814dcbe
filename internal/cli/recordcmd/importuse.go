package recordcmd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/input"
	"github.com/weir-io/weir/internal/cli/nodes"
	"github.com/weir-io/weir/internal/policy/document"
	fieldpatch "github.com/weir-io/weir/internal/policy/patch"
	"github.com/weir-io/weir/internal/policy/records"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// importedAtOnce is how many clients one call has.
const importedAtOnce = 1000

// A useImport reports what the clients of a spreadsheet have used so far, and marks their records. It leaves out a client
// that is marked. It also leaves out one of whose quotas weir has counted something, since an import may have been
// interrupted before its mark, or made by a release without marks.
type useImport struct {
	flags *nodes.Flags
	// attributes has, for each domain, the attribute that names its clients.
	attributes map[string]string
	// records has the records of the clients, as far as they are known by the ids of the file.
	records map[records.Position]*records.Client
	// imported and marked count the clients whose use was imported now, and before.
	imported, marked int
	// done has the clients whose records are to be marked.
	done []records.Position
	// counted, withoutQuota and withoutCredit have the ids of the clients that were left out.
	counted, withoutQuota, withoutCredit []string
}

// importUse reports the use of some clients. Their records must have been written.
func (c *clientApplyCmd) importUse(ctx context.Context, s *console.Streams, clients []sheetClient) (err error) {
	im := &useImport{flags: &c.Flags, attributes: map[string]string{}}
	im.records, err = c.recordsOf(ctx, clients)
	if err != nil {
		return fmt.Errorf("the records were written, but not the use: %w; repeat the command", err)
	}
	unmarked := withoutMarked(clients, im.records)
	im.marked = len(clients) - len(unmarked)
	var notMarked error
	for some := range slices.Chunk(unmarked, importedAtOnce) {
		if err := im.report(ctx, some); err != nil {
			return fmt.Errorf("the records were written, but the use of only %d clients: %w; repeat the command for the others", im.imported, err)
		}
		notMarked = cmp.Or(im.mark(ctx, c.Reason), notMarked)
	}
	if notMarked != nil {
		s.Warn("not all records were marked as imported: %v; repeat the command in this period, or a later import bills the use again", notMarked)
	}
	if !s.JSON {
		s.Printf("the use of %s was imported\n", console.Counted(im.imported, "client"))
	}
	if im.marked > 0 && !s.JSON {
		s.Printf("the use of %s was left out, because it was imported before\n", console.Counted(im.marked, "client"))
	}
	if n := len(im.counted); n > 0 {
		s.Warn("the use of %s was left out, because weir has counted some in this period already, such as that of %q",
			console.Counted(n, "client"), im.counted[0])
	}
	if n := len(im.withoutQuota); n > 0 {
		return fmt.Errorf("the records were written, but no quota counts the use of %s, such as %q: compare the column used with the "+
			"cost of the limit, or send a report with the attributes that the policy needs", console.Counted(n, "client"), im.withoutQuota[0])
	}
	if n := len(im.withoutCredit); n > 0 {
		return fmt.Errorf("the records were written, but not the use of %s without credit, such as %q: give the grants, and repeat "+
			"the command", console.Counted(n, "client"), im.withoutCredit[0])
	}
	return nil
}

// recordsOf returns the records of some clients. A record that has the hash of an id is found by that id.
func (c *clientApplyCmd) recordsOf(ctx context.Context, clients []sheetClient) (map[records.Position]*records.Client, error) {
	given := map[records.Position]bool{}
	for i := range clients {
		given[clients[i].at] = true
	}
	found, err := c.presentRecords(ctx, given)
	if err != nil || c.DryRun { // most records of a dry run do not exist yet
		return found, err
	}
	for at := range given {
		if found[at] != nil {
			continue
		}
		r, err := nodes.Call(ctx, &c.Flags, nodes.Service.GetClients, &weirv1.GetRecordsRequest{Domain: at.Domain, Name: at.Name})
		if err == nil {
			found[at], err = records.ParseClient(r.GetRecords()[0])
		}
		if missing := status.Convert(err); missing.Code() == codes.NotFound { // it has expired
			found[at], err = new(records.Client), nil
			if strings.HasSuffix(missing.Message(), fieldpatch.WasImported) {
				found[at].Imported = new(time.Time)
			}
		}
		if err != nil {
			return nil, fmt.Errorf("client %q: %w", at.Name, err)
		}
	}
	return found, nil
}

// withoutMarked returns the clients whose use has not been imported.
func withoutMarked(clients []sheetClient, known map[records.Position]*records.Client) []sheetClient {
	return slices.DeleteFunc(slices.Clone(clients), func(c sheetClient) bool { return known[c.at] != nil && known[c.at].Imported != nil })
}

// mark writes into the records of im.done that their use was imported.
func (im *useImport) mark(ctx context.Context, reason string) error {
	in := &weirv1.ChangeRecordsRequest{Actor: input.Actor(), ChangeReason: reason}
	for _, at := range im.done {
		fields := fieldpatch.Patch{"domain": at.Domain, "id": at.Name, "imported": time.Now().UTC().Truncate(time.Second)}
		in.Changes = append(in.Changes, &weirv1.RecordChange{What: &weirv1.RecordChange_ClientFields{ClientFields: fieldpatch.Encode(fields)}})
	}
	im.done = nil
	if len(in.GetChanges()) == 0 {
		return nil
	}
	_, err := nodes.Call(ctx, im.flags, nodes.Service.ChangeRecords, in)
	return err
}

func (c *sheetClient) hasUse() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(c.used)), func(n int64) bool { return n > 0 })
}

// addUnusedCosts gives the client a use of 0 in each cost attribute of its limits that its row lacks. A request without
// the attribute would cost such a limit its hits, or be refused.
func (c *sheetClient) addUnusedCosts(d *weirv1.Description) {
	for _, p := range d.GetPolicies() {
		for _, l := range p.GetLimits() {
			for name := range l.GetWeights() {
				if _, given := c.used[name]; !given {
					c.used[name] = 0
				}
			}
		}
	}
}

func (im *useImport) report(ctx context.Context, clients []sheetClient) error {
	peeks := new(weirv1.CheckBatchRequest)
	for i := range clients {
		if err := im.learnAttribute(ctx, clients[i].at.Domain); err != nil {
			return err
		}
		r := im.requestsOf(&clients[i])[0]
		r.Peek, r.Describe = true, true
		peeks.Requests = append(peeks.Requests, r)
	}
	before, err := im.send(ctx, peeks)
	if err != nil {
		return err
	}
	reports, reported := new(weirv1.CheckBatchRequest), 0
	for i := range clients {
		switch q := quotasOf(before[i], clients[i].used); {
		case !q.count && q.someZero:
			im.withoutCredit = append(im.withoutCredit, clients[i].at.Name)
		case !q.count:
			im.withoutQuota = append(im.withoutQuota, clients[i].at.Name)
		case !q.unused:
			im.counted = append(im.counted, clients[i].at.Name)
			im.done = append(im.done, clients[i].at)
		default:
			clients[i].addUnusedCosts(before[i].GetDescription())
			for part, r := range im.requestsOf(&clients[i]) {
				r.Quiet, r.Requests = true, 1
				// Two commands that run at once see the same version of the record, and so count once.
				r.IdempotencyKey = fmt.Sprint("import ", im.records[clients[i].at].Version, " ", part)
				reports.Requests = append(reports.Requests, r)
			}
			im.done = append(im.done, clients[i].at)
			reported++
		}
	}
	if len(reports.GetRequests()) > 0 {
		_, err = im.send(ctx, reports)
	}
	if err == nil {
		im.imported += reported
	}
	return err
}

// learnAttribute looks up the attribute that names the clients of a domain, unless it is known.
func (im *useImport) learnAttribute(ctx context.Context, domain string) error {
	if im.attributes[domain] != "" {
		return nil
	}
	policies, err := nodes.Call(ctx, im.flags, nodes.Service.GetPolicies, &weirv1.GetPoliciesRequest{Domain: domain})
	if err != nil {
		return err
	}
	im.attributes[domain] = document.DefaultClientAttribute
	for _, d := range policies.GetDocuments() {
		doc, err := document.Parse(domain, []byte(d.GetText()))
		if err != nil {
			return fmt.Errorf("read the policies of %s: %w", domain, err)
		}
		im.attributes[domain] = cmp.Or(doc.ClientAttribute, document.DefaultClientAttribute)
	}
	return nil
}

// requestsOf returns requests that together cost what a client has used. The first has the hits. There are several if
// a cost is above that of one request, and at most five, because a cell is bounded too.
func (im *useImport) requestsOf(c *sheetClient) []*weirv1.CheckRequest {
	var requests []*weirv1.CheckRequest
	left := maps.Clone(c.used)
	delete(left, "")
	for more := true; more; {
		more = false
		r := &weirv1.CheckRequest{Domain: c.at.Domain, Imported: true}
		r.Attributes = []*weirv1.Attribute{{Key: im.attributes[c.at.Domain], Value: c.at.Name}}
		for name, n := range left {
			part := min(n, document.MaxCost)
			r.Attributes = append(r.Attributes, &weirv1.Attribute{Key: name, Value: strconv.FormatInt(part, 10)})
			left[name] = n - part
			more = more || n > part
		}
		requests = append(requests, r)
	}
	requests[0].Hits = uint32(c.used[""])
	return requests
}

// send makes a call, and fails unless the owners have decided each of its requests.
func (im *useImport) send(ctx context.Context, in *weirv1.CheckBatchRequest) ([]*weirv1.CheckResponse, error) {
	out, err := nodes.Call(ctx, im.flags, nodes.Service.CheckBatch, in)
	for i, v := range out.GetResponses() {
		switch id := in.GetRequests()[i].GetAttributes()[0].GetValue(); {
		case v.GetError() != nil:
			return nil, fmt.Errorf("client %q: %s", id, v.GetError().GetMessage())
		case v.GetDegraded() && in.GetRequests()[i].GetPeek():
			return nil, fmt.Errorf("the counts of client %q are not known for certain: see weir doctor", id)
		}
	}
	return out.GetResponses(), err
}

// quotas is what the verdict on a peek shows of a client's quotas and balances.
type quotas struct {
	// count is whether they count each unit of the client's use, and unused whether they are all unused.
	count, unused bool
	// someZero is whether one has a limit of 0. Its verdict does not show an earlier import, so it is otherwise ignored.
	someZero bool
}

func quotasOf(v *weirv1.CheckResponse, used map[string]int64) quotas {
	remaining := []uint64{v.GetRemaining()}
	whole := []uint64{v.GetLimit()}
	for _, l := range v.GetOthers() {
		remaining, whole = append(remaining, l.GetRemaining()), append(whole, l.GetLimit())
	}
	uncounted, q := maps.Clone(used), quotas{unused: true}
	for _, p := range v.GetDescription().GetPolicies() {
		for _, l := range p.GetLimits() {
			if isQuota := l.GetPrepaid() || l.GetWindow() >= time.Hour.Seconds(); !isQuota {
				continue
			}
			if whole[l.GetPlace()] == 0 {
				q.someZero = true
				continue
			}
			q.unused = q.unused && remaining[l.GetPlace()] == whole[l.GetPlace()]
			for name := range l.GetWeights() {
				delete(uncounted, name)
			}
			if len(l.GetWeights()) == 0 && l.FixedCost == nil {
				delete(uncounted, "")
			}
		}
	}
	maps.DeleteFunc(uncounted, func(_ string, n int64) bool { return n == 0 })
	q.count = len(uncounted) == 0
	return q
}
