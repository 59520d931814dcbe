//go:build slow

package compat

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// historiesScene has the data directory n1 of a node that has served customers for a month, and has then stopped in order.
var historiesScene = scene{name: "histories"}

// A historyRecording says what a release held after billing periods had closed. Each client is named for what it did.
type historyRecording struct {
	// Left is what remained of each client's plan.
	Left map[string]uint64
	// Exports has the rows of GET /v1/billing by the query. One query has a cursor that the release has issued.
	Exports map[string]any
}

// The client prepaid of historiesScene has bought and spent these credits.
const prepaidBought, prepaidSpent = 1000, 300

// export returns the rows and the next cursor of GET /v1/billing with a query.
func (p *server) export(query string) (rows any, nextSince string, err error) {
	r, text, err := p.request(http.MethodGet, "/v1/billing?domain=api&labels=tier,stripe&"+query)
	if err != nil {
		return nil, "", err
	}
	if r.StatusCode != http.StatusOK {
		return nil, "", fmt.Errorf("%s: %s", r.Status, text)
	}
	var bill struct {
		Rows      any
		NextSince string `json:"next_since"`
	}
	err = json.Unmarshal([]byte(text), &bill)
	return bill.Rows, bill.NextSince, err
}

// recordHistories stores a node of a release that has histories of clients, an earlier month of a policy, a checkpoint
// of a balance, a late report, a loss with its cause, and closed periods.
func recordHistories(t *testing.T, r release) {
	program := r.clockedNode(t)
	s := newSeller(t, r, program)
	s.play([]step{
		clients(fmt.Sprintf("grant api prepaid wallet/balance %d --id payment-1", prepaidBought)),
		use("prepaid", "images", prepaidSpent),
	})
	s.awaitCheckpoint(prepaidSpent)
	process.Stop(syscall.SIGKILL, s.server)
	s.Args = append(s.Args, "--now", s.now.Add(10*time.Minute).Format(time.RFC3339))
	start(program, s.server)
	s.AwaitListener(t, s.clock.HTTP)

	s.play([]step{
		at("2030-12-15 13:00"),
		use("subscriber", "chat", 700),
		clients("set api cancelled --tier pro --month-day 5 --zone Asia/Tokyo --label stripe=cus_1"),
		use("cancelled", "chat", 400),
		clients("set api removed --tier pro --month-day 10 --label stripe=cus_2"),
		use("removed", "chat", 60),
		use("no-record", "chat", 50),
		at("2030-12-17 12:00"),
		clients("set api subscriber --tier pro --start 2030-12-17T11:59:00Z --label stripe=cus_3"),
		use("subscriber", "chat", 100),
		clients("set api cancelled --until period --then starter"),
		clients("remove api removed"),
		clients("grant api moved plan/budget 2000 --id payment-1"),
		use("moved", "chat", 30),
		at("2030-12-17 13:00"),
		clients("set api moved --month-day 17"),
		use("moved", "chat", 8),
		at("2031-01-06 12:00"),
		use("no-record", "chat", 5),
	})
	_, cursor, err := s.export("since=2030-12-18")
	must(t, err)
	s.apply(change{Domain: "api", Text: strings.ReplaceAll(plans, "/month,", "/month, anchor: {day: 12},")})
	s.play([]step{
		at("2031-01-17 12:00"),
		use("no-record", "chat", 2),
		use("subscriber", "chat", 9),
		clients("grant api subscriber plan/budget 900 --id payment-2"),
		clients("withdraw api subscriber plan/budget 400 --id refund-1"),
	})
	late := buying("subscriber", "chat", 25)
	late.Age, late.IdempotencyKey = (48 * time.Hour).Seconds(), "job-1"
	s.check(late)

	recorded := &historyRecording{Left: map[string]uint64{}, Exports: map[string]any{}}
	for _, client := range []string{"subscriber", "cancelled", "removed", "moved", "no-record"} {
		recorded.Left[client], err = s.left(client, "chat")
		must(t, err)
	}
	for _, query := range []string{"since=2030-12-18", "since=" + cursor, "period=closed", "period=current"} {
		recorded.Exports[query], _, err = s.export(query)
		must(t, err)
	}
	rec := recorder{s.server, recording{Time: s.now, Histories: recorded}}
	process.Stop(syscall.SIGTERM, s.server)
	rec.pack(filepath.Dir(s.Dir), r.testdata(historiesScene.name+".tar.gz"))
}

// awaitCheckpoint waits until the checkpoints of all balances add up to an amount. The plan of their removal names it.
func (p *server) awaitCheckpoint(spent int) {
	removal := &weirv1.ApplyPoliciesRequest{Documents: []*weirv1.Document{{Text: document("api", "")}}, DryRun: true}
	poll.Eventually(p.t, "a checkpoint", func() error {
		plan, err := p.admin().ApplyPolicies(p.t.Context(), removal)
		if said := fmt.Sprint(plan.GetWarnings(), err); !strings.Contains(said, fmt.Sprintf("had spent %d at", spent)) {
			return fmt.Errorf("the plan of a removal says %s", said)
		}
		return nil
	})
}

// The rows that a release has exported keep their ids, amounts, tiers and losses, and its cursors give the same rows.
func TestExportedRowsStay(t *testing.T) {
	t.Parallel()
	forReleases(t, "histories", func(t *testing.T, r release) {
		dir, rec := historiesScene.unpack(t, r)
		upgradeInPlace(t, filepath.Join(dir, "n1"))
		c := &reopened{t: t, dir: dir, rec: rec}
		c.start(1)
		p := c.server(0)
		for client, left := range rec.Histories.Left {
			p.awaitLeft(client, "chat", left)
		}
		for query, want := range rec.Histories.Exports {
			poll.Eventually(t, "the recorded rows of "+query, func() error {
				got, _, err := p.export(query)
				if err != nil {
					return err
				}
				return lacks("rows", got, want)
			})
		}
	})
}

// A balance comes back from the checkpoint of a release if the counts are gone.
func TestCheckpointsAreRead(t *testing.T) {
	t.Parallel()
	forReleases(t, "histories", func(t *testing.T, r release) {
		dir, rec := historiesScene.unpack(t, r)
		must(t, os.Remove(filepath.Join(dir, "n1", "counts")))
		c := &reopened{t: t, dir: dir, rec: rec}
		c.start(1)
		c.server(0).awaitLeft("prepaid", "images", prepaidBought-prepaidSpent)
	})
}
