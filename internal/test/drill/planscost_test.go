//go:build slow

package drill

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/flood"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// subscribe gives the keys of a flood a metered plan, and records whose months begin on so many different days.
func subscribe(t *testing.T, n *node, days int) {
	n.applied("domain: flood\nclients: {attribute: user}\n" +
		"policies: [{name: p, key: [user], meter: true, limits: [{name: l, algorithm: fixed_window, rate: 1000000/month}]}]")
	var records strings.Builder
	for i := range *meteredKeys {
		month := ""
		if days > 0 {
			month = fmt.Sprintf(`,"month":{"day":%d}`, 1+i%days)
		}
		fmt.Fprintf(&records, `{"domain":"flood","id":"%d"%s}`+"\n", 100_000+i, month)
	}
	file := filepath.Join(t.TempDir(), "records.json")
	must(t, os.WriteFile(file, []byte(records.String()), 0o600))
	_, err := weir(t, "clients", "apply", "--addr", n.GRPC, "-f", file)
	must(t, err)
}

// TestOwnMonthsCost prints the checks for each second of processor time with months on 31 days, as a share of those with
// calendar months.
func TestOwnMonthsCost(t *testing.T) {
	if *meteredKeys == 0 {
		t.Skip("run `make bench NAME=ledger`")
	}
	var rates [2]func() float64
	var n *node
	for i, days := range []int{0, 31} {
		own := newCluster(t, 1, "--bucket-memory", "2GiB")[0]
		n = own
		start(own)
		subscribe(t, own, days)
		f, err := flood.New(flood.Config{Addrs: []string{own.GRPC}, Checks: 1000, Keys: *meteredKeys})
		must(t, err)
		defer f.Close()
		for sent := 0.0; sent < 2*float64(*meteredKeys); {
			sent += f.Callers(endingIn(t, time.Second), 4).Verdicts
		}
		rates[i] = func() float64 {
			before := own.metric("process_cpu_seconds_total")
			return f.Callers(endingIn(t, time.Second), 8).Verdicts / (own.metric("process_cpu_seconds_total") - before)
		}
	}
	var ratios []float64
	for range 9 {
		ratios = append(ratios, rates[1]()/rates[0]())
	}
	slices.Sort(ratios)
	t.Logf("months on 31 days reach %.2f of the rate of calendar months", ratios)
	began := time.Now()
	out, err := weir(t, "billing", "--addr", n.GRPC, "--domain", "flood", "--period", "current")
	must(t, err)
	if rows := strings.Count(out, ",p,l,"); rows != *meteredKeys {
		t.Errorf("the export has %d rows, want %d", rows, *meteredKeys)
	}
	t.Logf("the export for billing takes %v", time.Since(began).Round(10*time.Millisecond))
	for _, page := range []string{"customers", "customers", "customers/list", "billing", "billing?page=2", "billing?page=3"} {
		before := n.metric("process_cpu_seconds_total")
		response, err := http.Get("http://" + n.HTTP + "/ui/" + page)
		must(t, err)
		_, err = io.Copy(io.Discard, response.Body)
		must(t, errors.Join(err, response.Body.Close()))
		t.Logf("/ui/%s: %s, %.2f s of processor time", page, response.Status, n.metric("process_cpu_seconds_total")-before)
	}
}

// TestGrantCost prints how long it takes from sending a grant until each of three nodes answers with it.
func TestGrantCost(t *testing.T) {
	if *meteredKeys == 0 {
		t.Skip("run `make bench NAME=ledger`")
	}
	nodes := newCluster(t, 3, "--bootstrap-expect", "3")
	start(nodes...)
	subscribe(t, nodes[0], 31)
	var took []time.Duration
	for i := range 101 {
		id := fmt.Sprint(100_000 + i)
		grant := fmt.Appendf(nil, `{"domain":"flood","id":%q,"grants":{"g":{"limit":"p/l","amount":1}}}`, id)
		peek, began := apitest.Request("flood", "user", id), time.Now()
		peek.Peek = true
		_, err := nodes[i%3].ChangeRecords(t.Context(), &weirv1.ChangeRecordsRequest{
			Changes: []*weirv1.RecordChange{{What: &weirv1.RecordChange_ClientFields{ClientFields: grant}}},
		})
		must(t, err)
		for _, n := range nodes {
			for limit := uint64(0); limit != 1_000_001; {
				v, err := n.Check(endingIn(t, time.Minute-time.Since(began)), peek)
				must(t, err)
				limit = v.GetLimit()
			}
		}
		took = append(took, time.Since(began))
	}
	slices.Sort(took)
	t.Logf("a grant is in force on all nodes after %v at the median, %v at p99, and %v at most", took[50], took[99], took[100])
}
