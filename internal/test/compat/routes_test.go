//go:build slow

package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/weir-io/weir/internal/test/process"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// routesScene has the data directory n1 of a node that has played beforeRoutes, and has then stopped in order.
var routesScene = scene{name: "routes"}

const routePolicies = `domain: site
policies:
  - {name: login, routes: ["POST /login", "GET /pkg/*"], key: [], limits: [{algorithm: fixed_window, rate: 10/month}]}
`

var beforeRoutes = []step{
	visit("POST", "/login", "9 left"),
	clients("grant api shared wallet/balance 1000 --id payment-1"),
	reserveShared("allowed: true, repeated: false"),
	reserveShared("allowed: true, repeated: true"),
	left("shared", "images", 600),
}

// afterRoutes gets these amounts only from a node that has read the routes, and the reservation's repeats and attributes.
var afterRoutes = []step{
	visit("POST", "/Login/", "8 left"),
	visit("HEAD", "/pkg/a", "7 left"),
	{name: "a settlement that gives all back", do: func(s *seller) string {
		s.awaitExact(buying("shared", "images", 1))
		token, err := os.ReadFile(s.tokenFile())
		must(s.t, err)
		costs := &weirv1.SettleCosts{Reservation: token, Hits: map[string]uint32{"credits": 0}}
		_, err = s.limiter().Settle(s.t.Context(), &weirv1.SettleRequest{Costs: costs})
		must(s.t, err)
		return ""
	}},
	left("shared", "images", 600), // the other call still holds the estimate
	reserveShared("allowed: true, repeated: true"),
	left("shared", "images", 600),
}

// visit sends a request to the domain site, and expects what remains of its limit.
func visit(method, path, want string) step {
	return step{name: method + " " + path, want: want, do: func(s *seller) string {
		request := &weirv1.CheckRequest{Domain: "site", Attributes: []*weirv1.Attribute{{Key: "method", Value: method}, {Key: "path", Value: path}}}
		s.awaitExact(request)
		return fmt.Sprint(s.check(request).GetRemaining(), " left")
	}}
}

// reserveShared makes a reservation whose id is the same in each call.
func reserveShared(want string) step {
	return step{name: "a reservation", want: want, do: func(s *seller) string {
		s.awaitExact(buying("shared", "images", 1))
		v := s.check(reserving("shared", false))
		must(s.t, os.WriteFile(s.tokenFile(), v.GetReservation(), 0o600))
		return fmt.Sprintf("allowed: %t, repeated: %t", v.GetAllowed(), v.GetRepeated())
	}}
}

// tokenFile returns the file with the token of the latest call of reserveShared. It is a part of the recording.
func (s *seller) tokenFile() string { return filepath.Join(filepath.Dir(s.Dir), "token") }

// recordRoutes stores a node of a release that has a policy with routes, and an open reservation that two calls share.
// The release then plays afterRoutes itself, which shows that those amounts are its own.
func recordRoutes(t *testing.T, r release) {
	program := r.clockedNode(t)
	s := newSeller(t, r, program)
	s.apply(change{Domain: "site", Text: routePolicies})
	s.play(beforeRoutes)
	process.Stop(syscall.SIGTERM, s.server)
	rec := recorder{s.server, recording{Time: s.now}}
	rec.pack(filepath.Dir(s.Dir), r.testdata(routesScene.name+".tar.gz"))
	routesScene.resume(t, r, r, program).play(afterRoutes)
}

func TestRoutesAndSharedReservationsStay(t *testing.T) {
	t.Parallel()
	program := thisTree.clockedNode(t)
	forReleases(t, "routes", func(t *testing.T, r release) { routesScene.resume(t, r, thisTree, program).play(afterRoutes) })
}
