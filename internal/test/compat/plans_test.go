//go:build slow

package compat

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
	"github.com/weir-io/weir/internal/test/volume"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// plans has two monthly plans with one count for the product chat, and a prepaid balance for the product images.
const plans = `domain: api
policies:
  - name: starter
    id: plan
    group: plan
    match: {product: chat}
    key: [client]
    meter: true
    limits: [{name: budget, algorithm: fixed_window, rate: 5000/month, cost: {attribute: credits}}]
  - name: pro
    id: plan
    group: plan
    match: {product: chat, client.tier: pro}
    key: [client]
    meter: true
    limits: [{name: budget, algorithm: fixed_window, rate: 20000/month, cost: {attribute: credits}}]
  - name: wallet
    match: {product: images}
    key: [client]
    meter: true
    limits: [{name: balance, algorithm: fixed_window, rate: prepaid, cost: {attribute: credits}}]
`

var (
	// plansScene has the data directory n1 of a node that stopped in order, and its backup.
	plansScene = scene{name: "plans"}
	// unsentScene has three data directories. n1 has saved hits whose owners had been killed.
	unsentScene = scene{name: "unsent"}
)

// A planRecording says what a release held of the policies in plans. Each client is named for what it did.
type planRecording struct {
	// Left is what remained for each client, by the client and the product with a space between them.
	Left map[string]uint64
	// Bills are the results of bills for the current periods.
	Bills map[string]ledgerExport
}

// buying returns a check that costs a client some credits.
func buying(client, product string, credits int) *weirv1.CheckRequest {
	return &weirv1.CheckRequest{Domain: "api", Attributes: []*weirv1.Attribute{
		{Key: "client", Value: client}, {Key: "product", Value: product}, {Key: "credits", Value: fmt.Sprint(credits)},
	}}
}

// reserving returns a reservation of 400 credits that has an id, or the request that cancels it.
func reserving(client string, cancel bool) *weirv1.CheckRequest {
	r := buying(client, "images", 400)
	r.Reserve, r.Refund, r.ReservationId = true, cancel, "request-of-"+client
	return r
}

// left returns what remains of a client's limit for a product.
func (p *server) left(client, product string) (uint64, error) {
	key, err := p.admin().InspectKey(p.t.Context(), &weirv1.InspectKeyRequest{
		Domain: "api", Attributes: buying(client, product, 1).GetAttributes(),
	})
	if len(key.GetBuckets()) != 1 {
		return 0, fmt.Errorf("got %v, want one bucket: %w", key, err)
	}
	return key.GetBuckets()[0].GetStatus().GetRemaining(), nil
}

func (p *server) awaitLeft(client, product string, want uint64) {
	p.t.Helper()
	poll.Eventually(p.t, fmt.Sprintf("%s to have %d left for %s at %s", client, want, product, p.ID), func() error {
		got, err := p.left(client, product)
		if err == nil && got != want {
			err = fmt.Errorf("it has %d", got)
		}
		return err
	})
}

// clients runs a subcommand of `weir clients`, which may be repeated, as soon as there is a leader.
func (p *server) clients(binary, format string, args ...any) {
	p.t.Helper()
	line := "clients " + fmt.Sprintf(format, args...)
	poll.Eventually(p.t, line, func() error { return p.caller.command(p.t, binary, p.GRPC, strings.Fields(line)...) })
}

// bills returns the export for billing of a binary and of the node's HTTP API. The labels are columns too, so new
// columns must follow them.
func (p *server) bills(binary, period string) (map[string]ledgerExport, error) {
	exports := map[string]ledgerExport{}
	for format, output := range map[string]string{"csv": "text", "json": "json"} {
		printed, err := p.caller.output(p.t, binary, p.GRPC,
			"billing", "--domain", "api", "--period", period, "--labels", "tier,stripe", "-o", output)
		if err != nil {
			return nil, err
		}
		r, served, err := p.request(http.MethodGet, "/v1/billing?domain=api&labels=tier,stripe&period="+period+"&format="+format)
		if err != nil {
			return nil, err
		}
		if r.StatusCode != http.StatusOK {
			return nil, fmt.Errorf("%s: %s", r.Status, served)
		}
		for name, text := range map[string]string{"weir billing in " + format: printed, "/v1/billing in " + format: served} {
			exports[name] = ledgerExport{}
			if _, err := exports[name].add(format, text); err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
		}
	}
	return exports, nil
}

// recordPlans stores a node of a release whose customers have each kind of term.
func recordPlans(t *testing.T, r release) {
	dir, binary := volume.InMemory(t), r.binary(t)
	p := newCluster(t, dir, 1)[0]
	start(binary, p)
	p.apply(change{Domain: "api", Text: plans})
	dayIn := func(days int) int { return time.Now().AddDate(0, 0, days).Day() }
	recorded := &planRecording{Left: map[string]uint64{}}
	send := func(request *weirv1.CheckRequest) {
		p.awaitExact(request)
		if v := p.check(request); !v.GetAllowed() {
			t.Fatalf("%v: got %v", request, v)
		}
		recorded.Left[request.GetAttributes()[0].GetValue()+" "+request.GetAttributes()[1].GetValue()] = 0
	}
	p.clients(binary, "set api own-day --label stripe=cus_1 --month-day %d --zone Asia/Tokyo", dayIn(10))
	send(buying("own-day", "chat", 700))
	p.clients(binary, "set api moved --month-day %d", dayIn(-5))
	send(buying("moved", "chat", 300))
	p.clients(binary, "set api moved --month-day %d", dayIn(7))
	p.clients(binary, "grant api granted plan/budget 2000 --id payment-1")
	send(buying("granted", "chat", 6000))
	send(buying("upgraded", "chat", 400))
	p.clients(binary, "set api upgraded --tier pro")
	p.clients(binary, "set api overridden --month-day %d --limit plan/budget:rate=40000/month --for 1d", dayIn(-5))
	send(buying("overridden", "chat", 3000))
	send(buying("no-record", "chat", 50))
	for _, client := range []string{"prepaid", "reserved", "cancelled"} {
		p.clients(binary, "grant api %s wallet/balance 1000 --id payment-1", client)
		send(buying(client, "images", 100))
	}
	p.clients(binary, "grant api prepaid wallet/balance 500 --id payment-2")
	send(buying("prepaid", "images", 1100))
	send(reserving("reserved", false))
	send(reserving("cancelled", false))
	send(reserving("cancelled", true))

	var err error
	for name := range recorded.Left {
		client, product, _ := strings.Cut(name, " ")
		recorded.Left[name], err = p.left(client, product)
		must(t, err)
	}
	recorded.Bills, err = p.bills(binary, "current")
	must(t, err)
	must(t, p.caller.command(t, binary, p.GRPC, "snapshot", "save", "--to", "file:"+filepath.Join(dir, backupFolder)))
	rec := recorder{p, recording{Time: time.Now(), Plans: recorded}}
	process.Stop(syscall.SIGTERM, p)
	rec.pack(dir, r.testdata(plansScene.name+".tar.gz"))
}

// The customers of a release have what they had left, and the same bills. Their payments and cancels act once, and
// their overrides end. That also holds after a restore.
func TestPlansContinue(t *testing.T) {
	binary := thisTree.binary(t)
	t.Parallel()
	forReleases(t, "plans", func(t *testing.T, r release) {
		for _, restored := range []bool{false, true} {
			dir, rec := plansScene.unpack(t, r, backupFolder)
			data := filepath.Join(dir, "n1")
			upgradeInPlace(t, data)
			if restored {
				must(t, os.RemoveAll(data))
				run(t, "", binary, "snapshot", "restore", "--data-dir", data, "--node-id", "n1",
					"--from", "file:"+filepath.Join(dir, backupFolder))
			}
			c := &reopened{t: t, dir: dir, rec: rec}
			c.start(1)
			p := c.server(0)
			for name, left := range rec.Plans.Left {
				client, product, _ := strings.Cut(name, " ")
				p.awaitLeft(client, product, left)
			}
			poll.Eventually(t, "the recorded bills", func() error {
				bills, err := p.bills(binary, "current")
				if err != nil {
					return err
				}
				for name, released := range rec.Plans.Bills {
					if err := bills[name].continues(released, !restored); err != nil {
						return fmt.Errorf("%s: %w", name, err)
					}
				}
				return nil
			})

			p.clients(binary, "grant api granted plan/budget 2000 --id payment-1")
			p.clients(binary, "grant api prepaid wallet/balance 500 --id payment-2")
			p.clients(binary, "grant api prepaid wallet/balance 70 --id payment-3")
			for _, client := range []string{"reserved", "reserved", "cancelled"} {
				p.check(reserving(client, true))
				p.awaitLeft(client, "images", 900)
			}
			p.awaitLeft("granted", "chat", 1000)
			p.awaitLeft("prepaid", "images", 370)
			c.skipped.Store(int64(25 * time.Hour))
			p.awaitLeft("overridden", "chat", 2000)
			c.skipped.Store(int64(70 * 24 * time.Hour))
			p.awaitLeft("granted", "chat", 5000)
			p.awaitLeft("upgraded", "chat", 20000)
			p.awaitLeft("prepaid", "images", 370)
			c.kill()
		}
	})
}

// The period that a release showed as current is billed as it was shown, whether it ends before the upgrade or after it.
func TestPeriodsOfAReleaseClose(t *testing.T) {
	binary := thisTree.binary(t)
	t.Parallel()
	forReleases(t, "plans", func(t *testing.T, r release) {
		for _, endedBefore := range []bool{false, true} {
			dir, rec := plansScene.unpack(t, r)
			upgradeInPlace(t, filepath.Join(dir, "n1"))
			const export = "/v1/billing in json"
			byEnd := map[string]ledgerExport{}
			for name, row := range rec.Plans.Bills[export] {
				last := row["to"].(string)
				if byEnd[last] == nil {
					byEnd[last] = ledgerExport{}
				}
				delete(row, "row_id") // these two are empty until the period closes
				delete(row, "closed_at")
				byEnd[last][name] = row
			}
			c := &reopened{t: t, dir: dir, rec: rec}
			if !endedBefore {
				c.start(1)
			}
			for _, last := range slices.Sorted(maps.Keys(byEnd)) {
				day, err := time.Parse(time.DateOnly, last)
				must(t, err)
				// Just after midnight, the command would wait for the periods that have ended then.
				c.skipped.Store(int64(day.AddDate(0, 0, 3).Add(30 * time.Minute).Sub(rec.Time)))
				if len(c.nodes) == 0 {
					c.start(1)
				}
				p := c.server(0)
				poll.Eventually(t, "the periods that end on "+last, func() error {
					bills, err := p.bills(binary, "closed")
					if err != nil {
						return err
					}
					maps.DeleteFunc(bills[export], func(_ string, row map[string]any) bool { return row["to"] != last })
					return bills[export].continues(byEnd[last], true)
				})
			}
			c.kill()
		}
	})
}

// The steps of docs/upgrading.md for the switch to row_id bill each period once, whenever the switch is made.
func TestTheSwitchToRowIDsBillsEachPeriodOnce(t *testing.T) {
	t.Parallel()
	manual, err := os.ReadFile("../../../docs/upgrading.md")
	must(t, err)
	firstSince := string(regexp.MustCompile(`weir billing --domain api --since (\S+)`).FindSubmatch(manual)[1])
	forReleases(t, "plans", func(t *testing.T, r release) {
		for _, afterMidnight := range []time.Duration{time.Minute, 72 * time.Hour} {
			dir, rec := plansScene.unpack(t, r)
			upgradeInPlace(t, filepath.Join(dir, "n1"))
			periods := rec.Plans.Bills["/v1/billing in json"]
			payer := func(row map[string]any) string { return fmt.Sprint(row["account"], " ", row["limit_name"]) }
			// usual is the row of the policy's month.
			var usual map[string]any
			for _, row := range periods {
				if row["account"] == "no-record" {
					usual = row
				}
			}
			lastDay, err := time.Parse(time.DateOnly, usual["to"].(string))
			must(t, err)
			switched := lastDay.AddDate(0, 0, 1).Add(afterMidnight)

			// The release has exported each period from the midnight at which it ended.
			want, billed, lastTo := map[string][]string{}, map[string][]string{}, map[string]string{}
			for _, row := range periods {
				bill := fmt.Sprint(row["from"], " ", row["to"], " ", row["used"])
				want[payer(row)] = append(want[payer(row)], bill)
				if to := row["to"].(string); to < switched.Format(time.DateOnly) {
					billed[payer(row)], lastTo[payer(row)] = append(billed[payer(row)], bill), to
				}
			}

			c := &reopened{t: t, dir: dir, rec: rec}
			c.skipped.Store(int64(switched.Sub(rec.Time) - time.Minute))
			c.start(1)
			since, seen := firstSince, map[any]bool{}
			for range 10 {
				var export struct {
					Rows      []map[string]any
					NextSince string `json:"next_since"`
				}
				poll.Eventually(t, "an export since "+since, func() error {
					_, text, err := c.server(0).request(http.MethodGet, "/v1/billing?domain=api&since="+since)
					if err == nil && (json.Unmarshal([]byte(text), &export) != nil || export.NextSince == "") {
						err = errors.New(text)
					}
					return err
				})
				for _, row := range export.Rows {
					if row["to"].(string) > lastTo[payer(row)] && !seen[row["row_id"]] {
						billed[payer(row)] = append(billed[payer(row)], fmt.Sprint(row["from"], " ", row["to"], " ", row["used"]))
					}
					seen[row["row_id"]] = true
				}
				since = export.NextSince
				c.skipped.Add(int64(5 * 24 * time.Hour))
			}
			if !maps.EqualFunc(billed, want, slices.Equal) {
				t.Errorf("a switch at %v has billed\n%v, want\n%v", switched, billed, want)
			}
			c.kill()
		}
	})
}

// beginTopUp gives a client a grant and makes a reservation with an id, through one node. The function that it returns
// repeats the grant and cancels the reservation through all nodes, and checks that each has acted once.
func beginTopUp(p *server, nodes []*server, binary, prefix string) (finish func()) {
	const grant = "grant api %s wallet/balance 1000 --id payment-1"
	var client string
	// A stalled machine may have a reservation decided without the owner, which has other guarantees.
	for i, degraded := 0, true; degraded; i++ {
		client = fmt.Sprint(prefix, "-", i)
		p.clients(binary, grant, client)
		p.awaitLeft(client, "images", 1000)
		p.awaitExact(buying(client, "images", 1))
		p.check(buying(client, "images", 100))
		degraded = p.check(reserving(client, false)).GetDegraded()
	}
	return func() {
		for _, through := range nodes {
			through.clients(binary, grant, client)
			through.awaitExact(buying(client, "images", 1))
			through.check(reserving(client, true))
			through.awaitLeft(client, "images", 900)
		}
	}
}

// Each of unsentClients has used unsentTokens in unsentScene. Two in three of their keys belong to the killed nodes.
const unsentClients, unsentTokens = 24, 10

// unsentCells is how often each of them has also taken that many tokens from a sliding window, if the release has logs.
const unsentCells = 3

// recordUnsentHits stores three nodes of a release, of which n1 has admitted hits after the others were killed.
func recordUnsentHits(t *testing.T, r release) {
	dir, binary := volume.InMemory(t), r.binary(t)
	nodes := newCluster(t, dir, 3)
	start(binary, nodes...)
	p := nodes[0]
	p.apply(change{Domain: "llm", Text: budgets})
	p.apply(change{Domain: "windows", Text: windows})
	settle(t, nodes)
	time.Sleep(5 * time.Second) // for the members to get their shares, and to save their copies
	process.Stop(syscall.SIGKILL, nodes[1:]...)
	for i := range unsentClients {
		// The node denies until it may use its share. Such a denial is not booked.
		poll.Eventually(t, "an admission", poll.True(func() bool {
			return p.check(spending(fmt.Sprint("client-", i), unsentTokens)).GetAllowed()
		}))
		for range unsentCells {
			if v := p.check(inWindow(fmt.Sprint("client-", i), unsentTokens)); !v.GetAllowed() {
				t.Fatalf("got %v, want an admission", v)
			}
		}
	}
	rec := recorder{p, recording{Time: time.Now()}}
	process.Stop(syscall.SIGTERM, p)
	rec.pack(dir, r.testdata(unsentScene.name+".tar.gz"))
}

// The hits that a node of a release has saved at its stop reach the ledger once.
func TestSavedHitsAreDelivered(t *testing.T) {
	t.Parallel()
	forReleases(t, "plans", func(t *testing.T, r release) {
		dir, rec := unsentScene.unpack(t, r)
		c := &reopened{t: t, dir: dir, rec: rec}
		c.start(3)
		p := c.server(0)
		poll.Eventually(t, "the saved hits in the ledger", func() error {
			rows, err := p.ledgerRows("llm", "")
			if err != nil {
				return err
			}
			other := func(row *weirv1.LedgerRow) bool { return row.GetUsed() != unsentTokens }
			if len(rows) != unsentClients || slices.ContainsFunc(rows, other) {
				return fmt.Errorf("got %v, want %d rows of %d", rows, unsentClients, unsentTokens)
			}
			return nil
		})
		for i := 0; i < unsentClients && r.has("logs"); i++ {
			p.awaitWindow(fmt.Sprint("client-", i), unsentCells*unsentTokens)
		}
	})
}
