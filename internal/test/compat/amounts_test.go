//go:build slow

package compat

import (
	"syscall"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
)

// A story is what a seller's scripts do with the policies in plans, and the amounts that they get. It begins at
// storiesBegin, and its times are in UTC.
type story struct {
	name string
	// needs is the first release that has all its commands, if that is not the first one with plans.
	needs release
	steps []step
}

const storiesBegin = "2030-12-15 12:00"

// stories are played with each release and with this tree. A step names the releases that get another amount, and
// docs/upgrading.md must explain each such difference.
var stories = []story{
	{name: "the monthly export runs just after midnight", steps: []step{
		use("acme", "chat", 111),
		at("2031-01-20 12:00"),
		use("acme", "chat", 222),
		use("newcomer", "chat", 33),
		at("2031-01-31 23:50"),
		billedByCommand("closed", "acme 2030-12-01..2030-12-31 111"),
		at("2031-02-01 00:01"),
		billedOverHTTP("closed", "acme 2031-01-01..2031-01-31 222, newcomer 2031-01-01..2031-01-31 33").
			except("v0.6.0", "acme 2030-12-01..2030-12-31 111"),
		billedByCommand("closed", "acme 2031-01-01..2031-01-31 222, newcomer 2031-01-01..2031-01-31 33").
			except("v0.6.0", "acme 2030-12-01..2030-12-31 111"),
		at("2031-02-01 00:30"),
		billedByCommand("closed", "acme 2031-01-01..2031-01-31 222, newcomer 2031-01-01..2031-01-31 33"),
		billedByCommand("2030-12", "acme 2030-12-01..2030-12-31 111"),
	}},
	{name: "a payment comes before the billing day is set", steps: []step{
		at("2031-01-17 12:00"),
		clients("grant api acme plan/budget 2000 --id payment-1"),
		clients("set api acme --tier pro --month-day 17"),
		left("acme", "chat", 22000).except("v0.6.0", "20000"),
		use("acme", "chat", 100),
		clients("grant api acme plan/budget 2000 --id payment-1"),
		at("2031-02-16 12:00"),
		left("acme", "chat", 21900).except("v0.6.0", "19900"),
		at("2031-02-17 12:00"),
		left("acme", "chat", 20000),
		billedByCommand("closed", "acme 2031-01-17..2031-02-16 100").except("v0.5.0", "acme 2031-01-01..2031-02-16 100"),
	}},
	{name: "the billing day moves to today's date", steps: []step{
		clients("set api acme --tier pro --month-day 5"),
		at("2031-01-10 12:00"),
		use("acme", "chat", 3000),
		clients("grant api acme plan/budget 500 --id payment-1"),
		at("2031-01-17 12:00"),
		clients("set api acme --month-day 17"),
		left("acme", "chat", 20000).except("v0.5.0", "17500"),
		use("acme", "chat", 40),
		at("2031-01-18 12:00"),
		billedOverHTTP("closed", "acme 2031-01-05..2031-01-16 3000").except("v0.5.0", ""),
		billedOverHTTP("current", "acme 2031-01-17..2031-02-16 40").except("v0.5.0", "acme 2031-01-05..2031-02-16 3040"),
	}},
	{name: "the billing day moves to another date", steps: []step{
		clients("set api acme --month-day 5 --zone Asia/Tokyo"),
		at("2031-01-10 12:00"),
		use("acme", "chat", 3000),
		clients("grant api acme plan/budget 500 --id payment-1"),
		clients("set api acme --month-day 25"),
		at("2031-01-24 14:00"),
		use("acme", "chat", 7),
		left("acme", "chat", 2493),
		at("2031-01-24 16:00"), // it is the 25th in Tokyo
		left("acme", "chat", 5000),
		billedByCommand("closed", "acme 2031-01-05..2031-01-24 3007"),
	}},
	{name: "a top-up, an upgrade and an override", steps: []step{
		use("acme", "chat", 4000),
		clients("grant api acme plan/budget 2000 --id payment-1"),
		left("acme", "chat", 3000),
		clients("set api acme --tier pro"),
		left("acme", "chat", 18000),
		clients("set api acme --limit plan/budget:rate=40000/month --until 2030-12-17T00:00:00Z"),
		left("acme", "chat", 38000),
		at("2030-12-17 12:00"),
		left("acme", "chat", 18000),
		at("2031-01-01 12:00"),
		left("acme", "chat", 20000),
		billedOverHTTP("closed", "acme 2030-12-01..2030-12-31 4000"),
	}},
	{name: "a prepaid balance outlasts periods", steps: []step{
		clients("grant api acme wallet/balance 1000 --id payment-1"),
		use("acme", "images", 300),
		clients("grant api acme wallet/balance 1000 --id payment-1"),
		at("2031-01-17 12:00"),
		billedByCommand("closed", "acme 2030-12-01..2030-12-31 300"),
		clients("set api acme --month-day 17"),
		at("2031-03-20 12:00"),
		clients("grant api acme wallet/balance 50 --id payment-2"),
		left("acme", "images", 750),
	}},
	{name: "the webhooks of a subscription come late and twice", needs: "v0.6.0", steps: []step{
		at("2030-12-17 12:00"),
		clients("grant api acme plan/budget 2000 --id payment-1"),
		clients("set api acme --tier pro --start 2030-12-17T11:59:00Z"),
		left("acme", "chat", 22000).except("v0.6.0", "20000"),
		use("acme", "chat", 100),
		clients("set api acme --tier pro --start now"),
		left("acme", "chat", 21900).except("v0.6.0", "20000"),
		at("2031-01-18 12:00"),
		use("acme", "chat", 30),
		clients("set api acme --start 2031-01-17T11:59:00Z"),
		left("acme", "chat", 19970).except("v0.6.0", "20000"),
	}},
	{name: "allowances end", needs: "v0.6.0", steps: []step{
		clients("set api acme --tier pro --start 2030-12-15T11:59:00Z --until 2031-01-15T11:59:00Z"),
		use("acme", "chat", 19000),
		clients("grant api refunded plan/budget 500 --id payment-1 --until 2031-12-01"),
		clients("withdraw api refunded plan/budget 500 --id refund-1"),
		clients("grant api gifted plan/budget 2000 --id gift --until 2030-12-16"),
		use("gifted", "chat", 6000),
		at("2030-12-20 12:00"),
		clients("grant api gifted plan/budget 400 --id payment-1"),
		left("gifted", "chat", 400).except("v0.6.0", "0"),
		at("2031-01-15 00:10"),
		left("acme", "chat", 1000).except("v0.6.0", "20000"),
		left("refunded", "chat", 5000).except("v0.6.0", "5500"),
		billedOverHTTP("closed", "acme 2030-12-15..2031-01-14 19000, gifted 2030-12-01..2030-12-31 6000"),
	}},
	{name: "a subscription starts and ends", needs: "v0.6.0", steps: []step{
		use("acme", "chat", 700),
		clients("grant api acme plan/budget 2000 --id payment-1"),
		at("2030-12-17 12:00"),
		clients("set api acme --tier pro --start 2030-12-17T11:59:00Z"),
		left("acme", "chat", 20000),
		use("acme", "chat", 100),
		clients("grant api acme plan/budget 900 --id payment-2"),
		clients("withdraw api acme plan/budget 400 --id refund-1"),
		clients("set api acme --tier pro --start 2030-12-17T11:59:00Z"),
		clients("set api acme --until period"),
		left("acme", "chat", 20400),
		at("2031-01-17 00:01"),
		left("acme", "chat", 5000),
		billedSince("2030-12-18", "acme 2030-12-01..2030-12-16 700"),
		at("2031-01-17 00:06"),
		billedSince("2030-12-18", "acme 2030-12-01..2030-12-16 700, acme 2030-12-17..2031-01-16 100"),
	}},
}

// The scripts that were written for a release get the same amounts from this tree.
func TestAmounts(t *testing.T) {
	t.Parallel()
	playAll := func(t *testing.T, r release) {
		program := r.clockedNode(t)
		for _, s := range stories {
			if r.isBefore(t, s.needs) {
				continue
			}
			t.Run(s.name, func(t *testing.T) {
				t.Parallel()
				seller := newSeller(t, r, program)
				seller.play(s.steps)
				if r == s.needs {
					seller.wantSameRowsAfterUpgrade()
				}
			})
		}
	}
	t.Run(string(thisTree), func(t *testing.T) {
		t.Parallel()
		playAll(t, thisTree)
	})
	forReleases(t, "plans", playAll)
}

// wantSameRowsAfterUpgrade lets further periods close under the seller's release, and expects their rows and ids from this tree.
func (s *seller) wantSameRowsAfterUpgrade() {
	const query = "period=closed"
	s.setClock(storyTime(s.t, "2031-02-01 12:00"))
	want, _, err := s.export(query)
	must(s.t, err)
	process.Stop(syscall.SIGTERM, s.server)
	s.Args = append(s.Args, "--now", s.now.Add(10*time.Minute).Format(time.RFC3339))
	start(thisTree.clockedNode(s.t), s.server)
	poll.Eventually(s.t, "the closed rows of "+string(s.release), func() error {
		got, _, err := s.export(query)
		if err != nil {
			return err
		}
		return lacks("rows", got, want)
	})
}
