package node_test

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// The size of a large company's policies.
const companyDomains, perDomain = 100, 1000

// pathPolicies returns a document with a policy for each of so many paths.
func pathPolicies(domain string, policies, rate int) []*weirv1.Document {
	text := fmt.Appendf(nil, "domain: %s\npolicies:\n", domain)
	for i := range policies {
		text = fmt.Appendf(text, "  - {name: p%d, match: {path: /v%[1]d/**, client.tier: gold}, key: [client], limits: [{algorithm: token_bucket, rate: %d/s}]}\n", i, rate)
	}
	return []*weirv1.Document{{Text: string(text)}}
}

func goldClient(i int) *weirv1.RecordChange {
	return &weirv1.RecordChange{What: &weirv1.RecordChange_Client{Client: fmt.Appendf(nil, `{"domain":"d%d","id":"%d","tier":"gold"}`, i%companyDomains, i)}}
}

// An operator changes policies through one node. Errors fail the benchmark.
type operator struct {
	b     *testing.B
	admin weirv1.AdminClient
}

func (o operator) check(_ any, err error) {
	if err != nil {
		o.b.Error(err)
	}
}

func (o operator) apply(documents []*weirv1.Document) (version uint64) {
	r, err := o.admin.ApplyPolicies(o.b.Context(), &weirv1.ApplyPoliciesRequest{Documents: documents})
	o.check(r, err)
	return r.GetPolicyVersion()
}

func (o operator) put(changes ...*weirv1.RecordChange) {
	o.check(o.admin.ChangeRecords(o.b.Context(), &weirv1.ChangeRecordsRequest{Changes: changes}))
}

// applyCompany applies 100,000 policies in four changes.
func (o operator) applyCompany() {
	var all []*weirv1.Document
	for d := range companyDomains {
		all = append(all, pathPolicies("d"+strconv.Itoa(d), perDomain, 1000)...)
	}
	for part := range slices.Chunk(all, len(all)/4) {
		o.apply(part)
	}
}

// putCompany puts 100,000 clients in four changes.
func (o operator) putCompany() {
	var all []*weirv1.RecordChange
	for i := range companyDomains * perDomain {
		all = append(all, goldClient(i))
	}
	for part := range slices.Chunk(all, len(all)/4) {
		o.put(part...)
	}
}

func liveMiB() float64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc) / (1 << 20)
}

func percentile99(all []time.Duration) time.Duration {
	slices.Sort(all)
	return all[len(all)*99/100]
}

// BenchmarkLargeCompany gives a node 100,000 policies and as many clients, and restarts it:
// stopping writes the whole state to disk, and starting reads and compiles it.
func BenchmarkLargeCompany(b *testing.B) {
	for b.Loop() {
		c := nodetest.Start(b, 1)
		n := c.Nodes[0]
		o := operator{b, n.Admin}
		timed := func(unit string, step func()) (grownMiB float64) {
			before, began := liveMiB(), time.Now()
			step()
			b.ReportMetric(time.Since(began).Seconds(), unit)
			time.Sleep(5 * time.Second) // the node still writes the change to disk
			return liveMiB() - before
		}
		b.ReportMetric(timed("policies-s", o.applyCompany), "policies-MiB")
		b.ReportMetric(timed("clients-s", o.putCompany), "clients-MiB")
		timed("restart-s", func() {
			c.Leave(n)
			c.Restart(n)
		})
	}
}

// BenchmarkChangeIsVisible measures from the call that makes a change, at each of five nodes in
// turn, until all five decide by it. Run it with -benchtime=200x.
func BenchmarkChangeIsVisible(b *testing.B) {
	c := nodetest.Start(b, 5)
	var versions []uint64 // of domain shop
	for rate := range 2 {
		versions = append(versions, operator{b, c.Nodes[0].Admin}.apply(pathPolicies("shop", 10, rate+1)))
	}
	run := func(kind string, change func(o operator, i int)) {
		b.Run(kind, func(b *testing.B) {
			c.Agree(time.Minute)
			var took []time.Duration
			for i := 0; b.Loop(); i++ {
				began := time.Now()
				change(operator{b, c.Nodes[i%len(c.Nodes)].Admin}, i)
				c.Agree(time.Minute)
				took = append(took, time.Since(began))
			}
			b.ReportMetric(percentile99(took).Seconds()*1e3, "p99-ms")
		})
	}
	ctx := b.Context()
	run("document", func(o operator, i int) { versions = append(versions, o.apply(pathPolicies("shop", 10, i+3))) })
	run("rollback", func(o operator, _ int) {
		r, err := o.admin.Rollback(ctx, &weirv1.RollbackRequest{Domain: "shop", To: versions[len(versions)-2], ChangeReason: "benchmark"})
		o.check(r, err)
		versions = append(versions, r.GetPolicyVersion())
	})
	run("client", func(o operator, i int) { o.put(goldClient(i)) })
	run("list", func(o operator, i int) {
		o.put(&weirv1.RecordChange{What: &weirv1.RecordChange_List{List: fmt.Appendf(nil, `{"domain":"shop","name":"l","attribute":"user","entries":[{"value":"%d"}]}`, i)}})
	})
	run("rollout", func(o operator, i int) {
		if i%2 == 1 {
			o.check(o.admin.MoveRollout(ctx, &weirv1.MoveRolloutRequest{Domain: "shop", Move: weirv1.RolloutMove_ROLLOUT_MOVE_ABORT, ChangeReason: "benchmark"}))
			return
		}
		o.check(o.admin.StartRollout(ctx, &weirv1.StartRolloutRequest{Documents: pathPolicies("shop", 11, i+1), Stages: []string{"25,100"}, ChangeReason: "benchmark"}))
	})
	run("emergency", func(o operator, i int) {
		if i%2 == 1 {
			o.check(o.admin.EndEmergency(ctx, &weirv1.EndEmergencyRequest{Name: "e"}))
			return
		}
		o.check(o.admin.StartEmergency(ctx, &weirv1.StartEmergencyRequest{Name: "e", Bypass: []string{"shop/p0"}, ForNanos: int64(time.Hour), ChangeReason: "benchmark"}))
	})
}

// BenchmarkChecksBesideChanges has one caller check at a node with 100,000 policies and as many
// clients. Each iteration is a second without changes and a second with 1,000 a minute: records
// of clients and documents of ten policies in turn. Run it with -benchtime=10x.
func BenchmarkChecksBesideChanges(b *testing.B) {
	n := nodetest.Start(b, 1).Nodes[0]
	o := operator{b, n.Admin}
	o.applyCompany()
	o.putCompany()
	checks, changes := 0, 0
	second := func(took []time.Duration) []time.Duration {
		for end := time.Now().Add(time.Second); time.Now().Before(end); checks++ {
			client := checks % (companyDomains * perDomain)
			r := &weirv1.CheckRequest{Domain: "d" + strconv.Itoa(client%companyDomains), Attributes: attributes("client", strconv.Itoa(client), "path", "/v7/orders")}
			began := time.Now()
			o.check(n.Limiter.Check(b.Context(), r))
			took = append(took, time.Since(began))
		}
		return took
	}
	var idle, busy []time.Duration
	second(nil)
	for b.Loop() {
		idle = second(idle)
		ctx, stop := context.WithCancel(b.Context())
		var changing sync.WaitGroup
		changing.Go(func() {
			for tick := time.Tick(time.Minute / 1000); ctx.Err() == nil; <-tick {
				if changes++; changes%2 == 0 {
					o.put(goldClient(changes))
				} else {
					o.apply(pathPolicies("shop", 10, changes))
				}
			}
		})
		busy = second(busy)
		stop()
		changing.Wait()
	}
	b.ReportMetric(percentile99(idle).Seconds()*1e6, "idle-p99-µs")
	b.ReportMetric(percentile99(busy).Seconds()*1e6, "changing-p99-µs")
	b.ReportMetric(float64(changes*60)/float64(b.N), "changes/min")
}
