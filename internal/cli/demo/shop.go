package demo

import (
	"context"
	_ "embed"
	"fmt"
	"math"
	"math/rand/v2"
	"time"

	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/node/local"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

//go:embed shop.yaml
var shopPolicies string

const (
	shopTick     = 50 * time.Millisecond // between two batches
	shopRate     = 220                   // checks a second of ordinary customers, on average
	shopVisitors = 600
)

// serve keeps the nodes under the traffic of a web shop until ctx ends.
func (c *Config) serve(ctx context.Context, s *console.Streams, cluster *local.Cluster) error {
	if err := setUp(ctx, cluster); err != nil && ctx.Err() == nil {
		return fmt.Errorf("demo: %w", err)
	}
	say := func(line string) { s.Printf("\n%s\n", line) }
	if s.JSON { // standard output holds the report alone
		say = func(line string) { s.Note("%s", line) }
	}
	say("The nodes go on with the traffic of a web shop and of metered plans until Ctrl-C. Dashboard: " + cluster.Nodes[0].Dashboard())
	say("Point commands at them with: --addr " + cluster.Nodes[0].Addresses().GRPC)
	shop, tick := newShop(c.Seed), time.NewTicker(shopTick)
	defer tick.Stop()
	for i := 0; ; i++ {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		if requests := shop.requests(time.Duration(i) * shopTick); len(requests) > 0 {
			call, cancel := context.WithTimeout(ctx, callTime)
			// Nothing judges these answers, and the dashboard shows errors.
			_, _ = cluster.Nodes[i%len(cluster.Nodes)].Limiter.CheckBatch(call, &weirv1.CheckBatchRequest{Requests: requests})
			cancel()
		}
	}
}

// A customer is somebody who calls the shop. All addresses are of the ranges for documentation.
type customer struct{ user, address, agent, country string }

type endpoint struct{ method, path string }

// Entries that stand several times are drawn more often.
var (
	firstNames = []string{"amara", "ben", "chloe", "diego", "emma", "farid", "greta", "hiro", "ines", "jonas", "kavya", "liam", "mei", "noah", "olga"}
	networks   = []string{"192.0.2.%d", "198.51.100.%d", "203.0.113.%d", "2001:db8:%x::1"}
	countries  = []string{"US", "US", "US", "US", "DE", "DE", "GB", "GB", "IN", "IN", "FR", "BR", "JP", "CA", "NL", "AU"}
	agents     = []string{
		"Mozilla/5.0 (Windows NT 10.0) Chrome/141.0", "Mozilla/5.0 (Windows NT 10.0) Chrome/141.0", "Mozilla/5.0 (iPhone) Safari/604.1",
		"Mozilla/5.0 (Macintosh) Safari/605.1", "Mozilla/5.0 (X11; Linux) Firefox/144.0", "ShopApp/5.2 (Android 16)",
	}
	endpoints = []endpoint{
		{"GET", "/"}, {"GET", "/"}, {"GET", "/"}, {"GET", "/search"}, {"GET", "/search"}, {"GET", "/search"}, {"GET", "/offers"},
		{"GET", "/api/products"}, {"GET", "/api/products"}, {"GET", "/api/products"}, {"GET", "/api/products"}, {"GET", "/api/reviews"},
		{"GET", "/api/cart"}, {"GET", "/api/cart"}, {"PUT", "/api/cart"}, {"DELETE", "/api/cart"}, {"GET", "/api/orders"},
		{"POST", "/login"}, {"POST", "/checkout"},
	}
)

// heavyUsers run into limits: each asks at a rate a second for a while, again and again.
var heavyUsers = []struct {
	customer
	endpoint
	rate         float64
	lasts, every time.Duration
}{
	{customer{"price-watch", "203.0.113.250", "python-requests/2.32", "SG"}, endpoint{"GET", "/api/products"}, 55, 22 * time.Second, 70 * time.Second},
	{customer{"", "198.51.100.251", "curl/8.14", "NL"}, endpoint{"POST", "/login"}, 14, 15 * time.Second, 47 * time.Second},
	{customer{"acme-sync", "192.0.2.252", "Go-http-client/2.0", "US"}, endpoint{"GET", "/api/orders"}, 9, time.Minute, time.Minute},
	{customer{"catalog-bot", "2001:db8:b07::1", "CatalogBot/1.4", "DE"}, endpoint{"GET", "/search"}, 16, 40 * time.Second, 110 * time.Second},
	{customer{"sneaker-fan", "203.0.113.253", agents[0], "GB"}, endpoint{"POST", "/checkout"}, 10, 8 * time.Second, 95 * time.Second},
}

// A shop makes up requests.
type shop struct {
	rng       *rand.Rand
	popular   *rand.Zipf
	customers []customer
}

func newShop(seed uint64) *shop {
	s := &shop{rng: rand.New(rand.NewPCG(seed, 0))}
	s.popular = rand.NewZipf(s.rng, 1.1, 20, shopVisitors-1)
	for i := range shopVisitors {
		s.customers = append(s.customers, customer{
			user: fmt.Sprint(draw(s.rng, firstNames), 100+i), address: fmt.Sprintf(networks[i%len(networks)], 1+i/len(networks)),
			agent: draw(s.rng, agents), country: draw(s.rng, countries),
		})
	}
	return s
}

func draw[T any](rng *rand.Rand, from []T) T { return from[rng.IntN(len(from))] }

// requests returns those of one tick, at a time since the first.
func (s *shop) requests(at time.Duration) (all []*weirv1.CheckRequest) {
	inTick := func(rate float64) int {
		return int(rate*shopTick.Seconds()*(0.7+0.6*s.rng.Float64()) + s.rng.Float64())
	}
	wave := func(period time.Duration) float64 { return math.Sin(2 * math.Pi * at.Seconds() / period.Seconds()) }
	for range inTick(shopRate * (1 + 0.3*wave(4*time.Minute) + 0.12*wave(37*time.Second))) {
		all = append(all, s.customers[s.popular.Uint64()].request(draw(s.rng, endpoints)))
	}
	for i, subscriber := range subscribers {
		for range inTick(subscriber.rate) {
			all = append(all, s.modelCall(i))
		}
	}
	for _, h := range heavyUsers {
		if at%h.every >= h.lasts {
			continue
		}
		for range inTick(h.rate) {
			all = append(all, h.request(h.endpoint))
		}
	}
	return all
}

func (c customer) request(e endpoint) *weirv1.CheckRequest {
	attributes := []*weirv1.Attribute{
		{Key: "client_ip", Value: c.address}, {Key: "method", Value: e.method}, {Key: "path", Value: e.path},
		{Key: "user_agent", Value: c.agent}, {Key: "geo.country", Value: c.country},
	}
	if c.user != "" {
		attributes = append(attributes, &weirv1.Attribute{Key: "user", Value: c.user})
	}
	return &weirv1.CheckRequest{Domain: "shop", Attributes: attributes}
}
