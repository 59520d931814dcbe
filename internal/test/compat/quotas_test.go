//go:build slow

package compat

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/test/poll"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// budgets is metered by a plain key and by a secret one. Nothing comes back to its limits during a test.
const (
	budget  = 1000
	budgets = `domain: llm
clients: {attribute: api_key}
policies:
  - name: plan
    key: [client]
    meter: {notify: [80%]}
    limits: [{name: budget, algorithm: fixed_window, rate: 1000/366d, cost: {weights: {tokens: 1}, unit: microusd}}]
  - name: keys
    key: [api_key]
    meter: {days: 10, months: 3, zone: Asia/Tokyo}
    limits: [{name: calls, algorithm: token_bucket, rate: 1000/366d, burst: 1000}]
`
)

// A quotaRecording says what a release held of the policies in budgets. Each client is named for what it did.
type quotaRecording struct {
	// Exports are the results of ledgerExports.
	Exports map[string]ledgerExport
	// Used is what each client had used of its budget.
	Used map[string]int
	// Open is a reservation of 300 for the client "open", and Settled one for "settled" that was settled at 50.
	Open, Settled []byte
}

// The calls with idempotency keys that a release has applied once.
func reportOnce() *weirv1.CheckRequest {
	r := spending("reported", 70)
	r.Report, r.IdempotencyKey = true, "job-1"
	return r
}

func refundOnce() *weirv1.CheckRequest {
	r := spending("refunded", 40)
	r.Refund, r.IdempotencyKey = true, "job-2"
	return r
}

// spending returns a check that costs a client some of its budget.
func spending(client string, tokens int) *weirv1.CheckRequest {
	return &weirv1.CheckRequest{Domain: "llm", Attributes: []*weirv1.Attribute{
		{Key: "client", Value: client}, {Key: "tokens", Value: fmt.Sprint(tokens)},
	}}
}

func (p *server) limiter() weirv1.LimiterClient { return weirv1.NewLimiterClient(p.conn) }

// check makes one call, which must not fail.
func (p *server) check(r *weirv1.CheckRequest) *weirv1.CheckResponse {
	p.t.Helper()
	v, err := p.limiter().Check(p.t.Context(), r)
	must(p.t, err)
	return v
}

// awaitExact waits until the owner of a request's key decides it exactly. It takes no hits.
func (p *server) awaitExact(r *weirv1.CheckRequest) {
	p.t.Helper()
	peek := &weirv1.CheckRequest{Domain: r.GetDomain(), Attributes: r.GetAttributes(), Peek: true}
	poll.Eventually(p.t, "an exact answer", func() error {
		v, err := p.limiter().Check(p.t.Context(), peek)
		if err == nil && (v.GetDegraded() || v.GetPolicy() == "") {
			err = fmt.Errorf("got %v", v)
		}
		return err
	})
}

func (p *server) reserve(client string, tokens int) *weirv1.CheckResponse {
	p.t.Helper()
	r := spending(client, tokens)
	r.Reserve = true
	p.awaitExact(r)
	return p.check(r)
}

// settle settles a reservation. As weir's clients do, it tries again while the owner is out of reach, and says so.
func (p *server) settle(reservation []byte, tokens uint32, repetition bool) {
	p.t.Helper()
	costs := &weirv1.SettleCosts{Reservation: reservation, Hits: map[string]uint32{"tokens": tokens}}
	poll.Eventually(p.t, "a settlement", func() error {
		in := &weirv1.SettleRequest{Costs: costs}
		if repetition {
			in = &weirv1.SettleRequest{Repeat: costs}
		}
		repetition = true
		_, err := p.limiter().Settle(p.t.Context(), in)
		if status.Code(err) != codes.Unavailable {
			must(p.t, err)
		}
		return err
	})
}

// hasUsed returns an error unless a client's bucket and its rows of the ledger both have an amount.
func (p *server) hasUsed(client string, want int) error {
	key, err := p.admin().InspectKey(p.t.Context(), &weirv1.InspectKeyRequest{
		Domain: "llm", Attributes: spending(client, 1).GetAttributes(),
	})
	if err != nil {
		return err
	}
	rows, err := p.ledgerRows("llm", client)
	if err != nil {
		return err
	}
	counted, booked := budget-int(key.GetBuckets()[0].GetStatus().GetRemaining()), 0
	for _, row := range rows {
		booked += int(row.GetUsed())
	}
	if counted != want || booked != want {
		return fmt.Errorf("%s has used %d by its bucket and %d by the ledger, want %d", client, counted, booked, want)
	}
	return nil
}

// ledgerRows returns the monthly rows of a domain, or only those of one key.
func (p *server) ledgerRows(domain, key string) (rows []*weirv1.LedgerRow, _ error) {
	in := &weirv1.GetLedgerRequest{Domain: domain, Key: key}
	for {
		page, err := weirv1.NewWatchClient(p.conn).GetLedger(p.t.Context(), in)
		rows, in.Cursor = append(rows, page.GetRows()...), page.GetNextCursor()
		if err != nil || in.GetCursor() == "" {
			return rows, err
		}
	}
}

// meter makes a release write each kind of record that quotas have.
func (r *recorder) meter(binary string, notices *receiver) {
	// The name takes several records, and needs quotes in CSV.
	const awkward = `Müller, "Söhne" & Töchter Aktiengesellschaft für Sprachmodelle`
	r.changeTo("llm", budgets)
	_, err := r.admin().ChangeRecords(r.t.Context(), &weirv1.ChangeRecordsRequest{Actor: "billing", Changes: []*weirv1.RecordChange{
		{What: &weirv1.RecordChange_Client{Client: []byte(`{"domain": "llm", "id": "sk-1", "labels": {"account": "acme"}}`)}},
	}})
	must(r.t, err)
	q := &quotaRecording{
		Used: map[string]int{"open": 300, "settled": 50, "reported": 70, "refunded": 160, "notified": 850, awkward: 5},
		Open: r.reserve("open", 300).GetReservation(), Settled: r.reserve("settled", 300).GetReservation(),
	}
	r.settle(q.Settled, 50, false)
	for _, request := range []*weirv1.CheckRequest{
		reportOnce(),
		spending("refunded", 200), refundOnce(),
		spending("notified", 850), spending("notified", 500), // the second is denied
		spending(awkward, 5),
		{Domain: "llm", Attributes: []*weirv1.Attribute{{Key: "api_key", Value: "sk-1"}}, Hits: 9},
	} {
		r.awaitExact(request)
		r.check(request)
	}
	for client, used := range q.Used {
		must(r.t, r.hasUsed(client, used))
	}
	notices.await(r.t, "notified")
	// A node sends a later notice only after it has recorded the earlier ones as sent.
	q.Used["later"] = 850
	r.awaitExact(spending("later", 1))
	r.check(spending("later", 850))
	notices.await(r.t, "later")
	q.Exports, err = r.ledgerExports(binary, "llm")
	must(r.t, err)
	r.Quotas = q
}

// awaitLedgerAt waits until a node exports the recorded ledger. exact says that the cluster cannot have lost counts
// since the recording.
func (q *quotaRecording) awaitLedgerAt(p *server, exact bool) {
	binary := thisTree.binary(p.t)
	poll.Eventually(p.t, "the recorded ledger", func() error {
		exports, err := p.ledgerExports(binary, "llm")
		if err != nil {
			return err
		}
		for name, released := range q.Exports {
			if err := exports[name].continues(released, exact); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
		return nil
	})
}

// continuesAt checks that a node has the recorded ledger and budgets, applies none of the recorded calls again, and
// settles the open reservation once.
func (q *quotaRecording) continuesAt(p *server) {
	t := p.t
	for client, used := range q.Used {
		poll.Eventually(t, "the recorded usage", func() error { return p.hasUsed(client, used) })
		p.awaitExact(spending(client, 1))
	}
	q.awaitLedgerAt(p, false)
	p.settle(q.Settled, 50, true)
	p.check(reportOnce())
	p.check(refundOnce())
	p.settle(q.Open, 120, false)
	p.settle(q.Open, 120, true)
	for client, used := range q.Used {
		if client == "open" {
			used = 120
		}
		poll.Eventually(t, "each call to count once", func() error { return p.hasUsed(client, used) })
	}
}

// A notice that a release has sent is not sent again, although its key goes on using the quota.
func TestNoticesAreNotRepeated(t *testing.T) {
	t.Parallel()
	forReleases(t, "quotas", func(t *testing.T, r release) {
		dir, rec := sceneNamed("one").unpack(t, r)
		notices := newReceiver(t)
		c := &reopened{t: t, dir: dir, rec: rec, notify: notices.file}
		c.start(1)
		p := c.server(0)
		poll.Eventually(t, "the recorded usage", func() error { return p.hasUsed("notified", 850) })
		p.check(spending("notified", 1))
		time.Sleep(12 * time.Second) // a new owner holds back earlier notices for that long

		for _, client := range []string{"first", "second"} { // the second comes after all that was due before the first
			p.check(spending(client, 850))
			notices.await(t, client)
		}
		if notices.has("notified") {
			t.Error("the notice that the release had sent came again")
		}
	})
}

// A receiver is a webhook that keeps what it is sent.
type receiver struct {
	// file is the value of the setting notify.
	file string

	mu     sync.Mutex
	bodies strings.Builder
}

func newReceiver(t *testing.T) *receiver {
	dir := t.TempDir()
	r := &receiver{file: filepath.Join(dir, "notify.yaml")}
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, req *http.Request) {
		body, _ := io.ReadAll(req.Body) // a node that is killed may break off
		r.mu.Lock()
		defer r.mu.Unlock()
		r.bodies.Write(body)
	}))
	t.Cleanup(hook.Close)
	must(t, os.WriteFile(filepath.Join(dir, "hook.key"), []byte("a key that protects nothing"), 0o600))
	text := fmt.Appendf(nil, "receivers: [{name: billing, type: webhook, url: %q, secret_file: hook.key}]", hook.URL)
	must(t, os.WriteFile(r.file, text, 0o600))
	return r
}

func (r *receiver) has(client string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return strings.Contains(r.bodies.String(), `"key":"client=`+client+`"`)
}

func (r *receiver) await(t *testing.T, client string) {
	t.Helper()
	poll.Eventually(t, "the notice of "+client, poll.True(func() bool { return r.has(client) }))
}
