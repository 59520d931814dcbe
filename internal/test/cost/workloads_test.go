//go:build slow && linux

package cost

import (
	"bufio"
	"net/netip"
	"path"
	"strconv"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/test/reallog"
	_ "github.com/weir-io/weir/internal/test/testenv"
)

const (
	fewKeys  = 1000
	manyKeys = 1_000_000
	// checksOfAKey is how often one of few keys is checked before the next keys take over. It is below all limits.
	checksOfAKey = 50
)

// A request has the attributes of a check. One with a path has the method GET.
type request struct{ address, client, tier, path string }

// attributes yields the names and values of those that are not empty.
func (r request) attributes(yield func(name, value string) bool) {
	for _, a := range [...][2]string{{"client_ip", r.address}, {"client", r.client}, {"tier", r.tier}, {"path", r.path}} {
		if a[1] != "" && !yield(a[0], a[1]) {
			return
		}
	}
	if r.path != "" {
		yield("method", "GET")
	}
}

// A workload is a document of policies, and the requests that are sent to them.
type workload struct {
	name, policies string
	request        func(key int) request
	// spent is the number of hits that each key takes beforehand. Few keys then stay the same.
	spent uint32
	// denied has the least and the greatest share of checks that a turn may deny.
	denied  [2]float64
	permits bool
	// needsDisk is set if an embedded node refuses the policies.
	needsDisk bool
	// inOrder is set if request takes the number of the check in place of a key.
	inOrder bool
}

func address(key int) string {
	return netip.AddrFrom4([4]byte{byte(11 + key>>24), byte(key >> 16), byte(key >> 8), byte(key)}).String()
}

func byAddress(key int) request { return request{address: address(key)} }
func byClient(key int) request  { return request{client: "client-" + strconv.Itoa(key)} }

func byPlan(key int) request {
	r := byClient(key)
	r.path, r.tier = "/v1/orders/"+strconv.Itoa(key%977), "free"
	if key%10 == 0 {
		r.tier = "gold"
	}
	return r
}

// perAddress is the workload in which the alternatives to weir are measured too.
const perAddress = "address"

// flood is the workload in which most checks are denied.
const flood = "flood"

var workloads = []workload{
	{name: perAddress, request: byAddress, policies: `
  - {name: per-address, key: [client_ip], limits: [{rate: 100/min}]}`},
	{name: "plans", request: byPlan, policies: `
  - {name: login, routes: ["POST /login"], key: [client_ip], limits: [{rate: 5/min}]}
  - name: free
    group: plan
    routes: ["GET /v1/orders/*", "/v1/invoices/**"]
    key: [client]
    limits: [{name: minute, rate: 100/min}, {name: day, rate: 10000/day}]
  - name: gold
    group: plan
    match: {tier: gold}
    routes: ["GET /v1/orders/*", "/v1/invoices/**"]
    key: [client]
    limits: [{name: minute, rate: 1000/min}, {name: day, rate: 100000/day}]`},
	{name: "metered", request: byClient, needsDisk: true, policies: `
  - {name: quota, key: [client], meter: true, limits: [{algorithm: fixed_window, rate: 100000/month}]}`},
	{name: "permits", request: byClient, permits: true, policies: `
  - {name: at-once, key: [client], limits: [{algorithm: concurrency, permits: 10, ttl: 30s}]}`},
	{name: "eventual", request: byAddress, policies: `
  - {name: per-address, key: [client_ip], consistency: eventual, limits: [{rate: 100/min}]}`},
	{name: flood, request: byAddress, spent: 5, denied: [2]float64{0.9, 1}, policies: `
  - {name: per-address, key: [client_ip], limits: [{rate: 5/h}]}`},
}

// keyOf returns the key of the nth check. Many keys come in a scattered order, again and again. Few keys make way for as
// many new ones before they reach a limit, which would take a fraction of a second at the rate of a benchmark.
func (w *workload) keyOf(n, keys int) int {
	const stride = 611_953 // a prime
	switch key := n * stride % keys; {
	case w.inOrder:
		return n
	case keys == manyKeys, w.spent > 0:
		return key
	default:
		return n/(keys*checksOfAKey)*keys + key
	}
}

// replayed returns the workload of a real access log. Each pass through it has new addresses.
func replayed(b *testing.B) workload {
	type visit struct {
		visitor int
		path    string
	}
	var visits []visit
	visitors := map[string]int{}
	for lines := bufio.NewScanner(reallog.Open(b)); lines.Scan(); {
		fields := strings.Fields(lines.Text())
		if _, known := visitors[fields[0]]; !known {
			visitors[fields[0]] = len(visitors)
		}
		target, _, _ := strings.Cut(fields[6], "?")
		if strings.ContainsAny(target, "%;") { // a proxy refuses some of these without a check
			continue
		}
		visits = append(visits, visit{visitors[fields[0]], path.Clean(target)})
	}
	return workload{
		name: "log", inOrder: true, denied: [2]float64{0, 0.9},
		request: func(n int) request {
			v := visits[n%len(visits)]
			return request{address: address(n/len(visits)*len(visitors) + v.visitor), path: v.path}
		},
		policies: `
  - {name: per-address, key: [client_ip], limits: [{rate: 100/min}]}
  - {name: blog, routes: ["/blog/**"], key: [client_ip], limits: [{rate: 20/min}]}`,
	}
}
