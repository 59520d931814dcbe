package recordcmd

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/weir-io/weir/cmd/weir/internal/console"
	"github.com/weir-io/weir/cmd/weir/internal/nodes"
	"github.com/weir-io/weir/policy/document"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	// importedAtOnce is how many clients one call has.
	importedAtOnce = 1000
	// importAge makes the report of an import a late one, which puts no token bucket in debt. It is in seconds.
	importAge = 0.001
)

// A useImport reports what the clients of a spreadsheet have used so far. It leaves out a client of whose quotas weir has
// counted something, so that a repeated import adds nothing.
type useImport struct {
	flags *nodes.Flags
	// attributes has, for each domain, the attribute that names its clients.
	attributes map[string]string
	imported   int
	// counted, withoutQuota and withoutCredit have the ids of the clients that were left out.
	counted, withoutQuota, withoutCredit []string
}

// importUse reports the use of some clients. Their records must have been written.
func importUse(ctx context.Context, s *console.Streams, flags *nodes.Flags, clients []sheetClient) error {
	im := &useImport{flags: flags, attributes: map[string]string{}}
	for some := range slices.Chunk(clients, importedAtOnce) {
		if err := im.report(ctx, some); err != nil {
			return fmt.Errorf("the records were written, but the use of only %d clients: %w; repeat the command for the others", im.imported, err)
		}
	}
	if !s.JSON {
		s.Printf("the use of %s was imported\n", console.Counted(im.imported, "client"))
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

func (c *sheetClient) hasUse() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(c.used)), func(n int64) bool { return n > 0 })
}

func (im *useImport) report(ctx context.Context, clients []sheetClient) error {
	peeks := new(weirv1.CheckBatchRequest)
	for i := range clients {
		if err := im.learnAttribute(ctx, clients[i].at.Domain); err != nil {
			return err
		}
		r := im.requestsOf(&clients[i])[0]
		r.Peek, r.Describe, peeks.Requests = true, true, append(peeks.Requests, r)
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
		default:
			for _, r := range im.requestsOf(&clients[i]) {
				r.Age, r.Quiet, r.Requests, r.IdempotencyKey = importAge, true, 1, rand.Text()
				reports.Requests = append(reports.Requests, r)
			}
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
		r := &weirv1.CheckRequest{Domain: c.at.Domain}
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
