package cli

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
)

func TestImportOfASpreadsheet(t *testing.T) { bubble.Run(t, testImportOfASpreadsheet) }

func testImportOfASpreadsheet(t *testing.T) {
	c := nodetest.Start(t, 2)
	c.Apply(c.Nodes[0], `domain: api
clients: {attribute: team}
policies:
  - name: plan
    key: [team]
    meter: {notify: [80%]}
    limits:
      - {name: budget, algorithm: fixed_window, rate: 1000/month, cost: {attribute: cents}}
      - {name: pace, algorithm: token_bucket, rate: 10/s}
`)
	run := func(code int, command string, want ...string) {
		t.Helper()
		weir(t, splitArgs(command+" --addr "+c.Nodes[0].Addresses().GRPC)...).want(t, code, want...)
	}
	apply := func(text string) string { return "clients apply --domain api -f " + file(t, "customers.csv", text) }

	const plain = "id,name,tier,day,label.stripe,used.cents\nacme,\"Acme, Inc.\",pro,17,cus_1,900\nzed,,,,,1200\nnew,,,,,\n"
	run(exitOK, "clients set api acme --note kept")
	run(exitOK, apply(plain)+" --dry-run", "+ month.day: 17", "api/zed: created", "the use of 2 clients would be imported")
	run(exitOK, apply(plain), "3 records written", "the use of 2 clients was imported")
	run(exitOK, apply(plain), "the use of 0 clients was imported", "the use of 2 clients was left out")
	run(exitOK, "clients get api acme", "Acme, Inc.", "kept", "cus_1")
	run(exitOK, "billing --domain api --period current", ",900,cents,", ",1200,cents,")
	run(exitOK, "check api team=acme cents=100 -o json", `"remaining": 0`)

	for _, same := range []string{
		"\ufeffCustomers of May;;\r\n\r\nID;Name;Day;\r\nacme; Acme, Inc. ;17,0;\r\n;;;\r\n",
		"id\tname\tday\nacme\tAcme, Inc.\t17.0\nzed\t",
	} {
		run(exitOK, apply(same)+" --dry-run", "0 records would change")
	}
	for _, date := range []string{"4 Mar 2128", "2128/03/04", "04-MAR-2128", `"March 4, 2128"`} {
		run(exitOK, apply("id,expires\nacme,"+date)+" --dry-run", "2128-03-04")
	}
	run(exitError, apply("id,used.cents\nbig,1")+" --skip-column usd", `there is no column "usd"`)
	run(exitOK, apply("id,City,used.cents\nbig,Rome,\"17,000\"")+" --skip-column city", "the use of 1 client was imported")
	run(exitOK, "billing --domain api --period current", ",17000,cents,")
	for _, empty := range []string{"", "id,tier\n"} {
		run(exitOK, apply(empty), "customers.csv has no record")
	}
	for text, want := range map[string]string{
		"customer,tier\nacme,pro":        "customers.csv:1: no column is named id",
		"id,plan\nacme,pro":              `customers.csv:1: the column "plan" is unknown`,
		"id,name,label.name\nacme,a,b":   "is there twice",
		"id,expires\nacme,03/04/2028":    "customers.csv:2: expires",
		"id,expires\nacme,30 Feb 2028":   "customers.csv:2: expires",
		"id,used.cents\nacme,\"0,500\"":  "is not a whole number",
		"id;used.cents\nacme;1,000":      `customers.csv:2: used.cents: "1,000" is not a whole number`,
		"id,used.cents\nacme,1,000":      "in a column without a name",
		"id,day\nacme,1\nzed,32":         "customers.csv:3: day:",
		"id,zone\nacme,Mars":             "customers.csv:2: month.zone",
		"id,tier\nacme,pro\nacme,team":   "line 2 has the same id",
		"id,tier\nacme,pro\nend of file": "has no separator",
		"id,used\nTotal,5":               "a row of totals",
		"id,day\nacme,1.000.000":         `"1000000" is not a whole number from 1 to 31`,
		"id,tier\n,pro":                  "id: the cell is empty",
		"id,tier\n1.23457E+15,pro":       "format the column as text",
		"id,tier\n1001.0,pro":            "a spreadsheet has rewritten",
		"id,tier\n1.23457e+17,pro":       "a spreadsheet has rewritten",
		"id,tier\n1E+15,pro":             "a spreadsheet has rewritten",
		"id,plan,city\nacme,pro,Rome":    `the columns "plan", "city" are unknown`,
		"id,name\nacme,M\xfcller":        "CSV UTF-8",
		"id,used.cents,used.usd\nq,0,5":  "no quota counts the use of 1 client",
	} {
		run(exitError, apply(text), want)
	}
}

// Each use is imported once or refused, also where a verdict or a single report cannot hold it.
func TestImportCountsEachUseOnce(t *testing.T) { bubble.Run(t, testImportCountsEachUseOnce) }

func testImportCountsEachUseOnce(t *testing.T) {
	c := nodetest.Start(t, 1)
	c.Apply(c.Nodes[0], `domain: api
policies:
  - name: wallet
    key: [client]
    meter: true
    limits: [{name: credit, algorithm: fixed_window, rate: prepaid, cost: {attribute: microusd}}]
`)
	run := func(t *testing.T, code int, command string, want ...string) {
		t.Helper()
		weir(t, splitArgs(command+" --addr "+c.Nodes[0].Addresses().GRPC)...).want(t, code, want...)
	}
	apply := func(row string) string {
		return "clients apply --domain api -f " + file(t, "customers.csv", "id,used.microusd\n"+row+"\n")
	}
	const bill = "billing --domain api --period current"

	bubble.Step(t, "a balance without credit", func(t *testing.T) {
		run(t, exitError, apply("acme,250"), "1 client without credit", "give the grants")
		run(t, exitOK, "clients grant api acme wallet/credit 1000 --id p1")
		run(t, exitOK, apply("acme,250"), "the use of 1 client was imported")
		run(t, exitOK, apply("acme,250"), "the use of 1 client was left out")
		run(t, exitOK, bill, ",250,microusd,")
	})
	bubble.Step(t, "more than one request may cost", func(t *testing.T) {
		run(t, exitOK, "clients grant api big wallet/credit 5000000000 --id p2")
		run(t, exitOK, apply("big,4200000001"), "the use of 1 client was imported")
		run(t, exitOK, apply("big,4200000001"), "the use of 1 client was left out")
		run(t, exitOK, bill, ",4200000001,microusd,")
	})
	bubble.Step(t, "the hash of a secret id", func(t *testing.T) {
		run(t, exitError, apply("#4f5540dec9d2,15"), "customers.csv:2: id:", "is a hash")
	})
}

// An aheadClock is so many nanoseconds ahead of the test's time.
type aheadClock struct{ atomic.Int64 }

func (c *aheadClock) Now() int64 { return time.Now().UnixNano() + c.Load() }

func TestImportChargesTheLongestQuotaOnce(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		var clock aheadClock
		clock.Store(int64(time.Until(time.Date(2031, 1, 17, 12, 0, 0, 0, time.UTC))))
		c := nodetest.Start(t, 1, func(cfg *node.Config) { cfg.Clock = &clock })
		c.Apply(c.Nodes[0], `domain: api
policies:
  - {name: plan, key: [client], meter: true, limits: [
      {name: day, algorithm: fixed_window, rate: 500/day}, {name: month, algorithm: fixed_window, rate: 10000/month}]}
  - {name: hour, key: [client], limits: [{algorithm: fixed_window, rate: 100/h}]}
  - {name: service, key: [], limits: [{name: cap, algorithm: fixed_window, rate: 3000/h}]}
`)
		run := func(command string, want ...string) {
			t.Helper()
			weir(t, splitArgs(command+" --addr "+c.Nodes[0].Addresses().GRPC)...).want(t, exitOK, want...)
		}
		apply := "clients apply --domain api -f " + file(t, "customers.csv", "id,day,used\nacme,19,4000\nzed,19,4000\nearly,19,50\n")
		run("check api client=early --hits 50") // as an earlier release has imported it
		run(apply, "the use of 2 clients was imported", "the use of 1 client was left out, because weir has counted some")
		run("check api client=acme --hits 100 -o json", `"remaining": 0`, `"remaining": 400`, `"remaining": 5900`, `"remaining": 2850`)

		clock.Add(int64(3 * 24 * time.Hour))
		run("clients apply -f " + file(t, "acme.json", `{"domain":"api","id":"acme","month":{"day":19}}`))
		run("clients remove api zed")
		run(apply, "the use of 0 clients was imported", "the use of 3 clients was left out, because it was imported before")
		run(apply+" --dry-run", "0 records would change", "the use of 0 clients would be imported")
		run("billing --domain api --since 7d", "month,2030-12-19,2031-01-18,4100,", "month,2030-12-19,2031-01-18,4000,")
		run("check api client=zed -o json", `"remaining": 9999`)

		run("clients set api acme --unset imported")
		run(apply, "the use of 1 client was imported")
	})
}

// An empty cell is no use in its unit. A request that lacks a cost would cost its hits, or be refused.
func TestImportLeavesOtherUnitsAlone(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c := nodetest.Start(t, 1)
		c.Apply(c.Nodes[0], `domain: api
policies:
  - {name: plan, key: [client], meter: true, limits: [
      {name: budget, algorithm: fixed_window, rate: 9000/month, cost: {attribute: cents, required: true}},
      {name: calls, algorithm: fixed_window, rate: 1000/month},
      {name: text, algorithm: fixed_window, rate: 9000/month, cost: {weights: {in: 2, out: 3}, unit: tokens}}]}
`)
		run := func(command string) result {
			return weir(t, splitArgs(command+" --addr "+c.Nodes[0].Addresses().GRPC)...)
		}
		sheet := file(t, "customers.csv", "id,used,used.cents,used.in\na,30,,\nb,7,500,\nc,,,12\n")
		run("clients apply --domain api -f "+sheet).want(t, exitOK, "the use of 3 clients was imported")
		bill := run("billing --domain api --period current").want(t, exitOK, ",30,hits,", ",7,hits,", ",500,cents,", ",24,tokens,")
		if rows := strings.Count(bill.out, ",plan,"); rows != 4 {
			t.Errorf("the bill has %d rows, want 4:\n%s", rows, bill.out)
		}
	})
}

const oneQuota = `domain: api
policies: [{name: plan, key: [client], meter: true, limits: [{algorithm: fixed_window, rate: 999/month}]}]
`

func TestImportRemembersAnExpiredRecord(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		clock := new(dateClock)
		clock.skipTo(time.January, 17)
		c := nodetest.Start(t, 1, func(cfg *node.Config) { cfg.Clock = clock })
		c.Apply(c.Nodes[0], oneQuota)
		run := func(command string, want ...string) {
			t.Helper()
			weir(t, splitArgs(command+" --addr "+c.Nodes[0].Addresses().GRPC)...).want(t, exitOK, want...)
		}
		apply := "clients apply --domain api -f " + file(t, "customers.csv", "id,expires,used\ntrial,2031-01-25,300\nformer,2031-01-10,40\n")
		run(apply, "the use of 2 clients was imported")
		clock.skipTo(time.February, 2)
		run(apply, "the use of 0 clients was imported", "the use of 2 clients was left out, because it was imported before")
		run("billing --domain api --period current", "no metered usage")
	})
}

func TestBillingFindsALabelInAnotherCase(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c := nodetest.Start(t, 1)
		c.Apply(c.Nodes[0], oneQuota)
		run := func(command string, want ...string) result {
			t.Helper()
			return weir(t, splitArgs(command+" --addr "+c.Nodes[0].Addresses().GRPC)...).want(t, exitOK, want...)
		}
		run("clients apply --domain api -f " + file(t, "customers.csv", "ID,Label.Stripe,Used\nacme,cus_1,5\nzed,cus_2,6\n"))
		run("clients set api zed --label stripe=cus_3")
		const bill = "billing --domain api --period current"
		if r := run(bill+" --labels stripe,tier", ",5,hits,0,0,,cus_1,", ",6,hits,0,0,,cus_3,"); r.err != "" {
			t.Errorf("an export of labels that exist warns: %s", r.err)
		}
		run(bill+" --labels Stripe", ",cus_1,", ",cus_2,")
		run(bill+" --labels strype", "no row has the label strype")
		run(bill+" --account strype", "no row has the label strype")
		run(bill+" --account stripe", "acme", "cus_3,plan,", "some clients have the label Stripe and not stripe")
	})
}
