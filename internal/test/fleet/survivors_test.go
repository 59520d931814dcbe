//go:build slow

package fleet

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/virtual"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const shopDocument = `domain: shop
clients: {attribute: user}
policies:
  - {name: quota, key: [user], limits: [{algorithm: fixed_window, rate: 10/d}]}
  - {name: search, key: [search], limits: [{algorithm: fixed_window, rate: 1/d}]}
`

// shoppers is how many users spend a part of their quota.
const shoppers = 60

// inDefendedFleet runs a test with a fleet in which each shopper has spent 3 hits, and an operator has made manual changes.
func inDefendedFleet(t *testing.T, size int, test func(*statelessFleet)) {
	bubble.Run(t, func(t *testing.T) {
		f := newCloud(t, 1).newStatelessFleet()
		f.policies = f.File(fmt.Sprintf(fleetDocument, 100) + "---\n" + shopDocument)
		f.found(size)
		f.run("clients", "set", "shop", "mallory", "--access", "block")
		f.run("policy", "emergency", "bypass", "searches", "shop/search", "--for", "20h", "--reason", "test")
		f.run("policy", "apply", "--yes", f.File("domain: manual\npolicies: [{name: all, key: [], limits: [{rate: 5/d}]}]\n"))
		for range 3 {
			f.shopAll(f.running[0])
		}
		time.Sleep(5 * time.Second)
		test(f)
	})
}

func (f *statelessFleet) shop(m *machine, key, value string, peek bool) *weirv1.CheckResponse {
	f.t.Helper()
	in := apitest.Request("shop", key, value)
	in.Peek = peek
	got, err := m.Limiter().Check(f.t.Context(), in)
	f.Must(err)
	return got
}

func (f *statelessFleet) shopAll(m *machine) {
	f.t.Helper()
	for user := range shoppers {
		if got := f.shop(m, "user", fmt.Sprint(user), false); !got.GetAllowed() {
			f.t.Fatalf("user %d at %s: %v", user, m.NodeID, got)
		}
	}
}

// wantDefended checks that the manual changes of inDefendedFleet are active at some machines.
func (f *statelessFleet) wantDefended(machines ...*machine) {
	f.t.Helper()
	for _, m := range machines {
		if got := f.shop(m, "user", "mallory", false); got.GetAllowed() {
			f.t.Errorf("%s has lost the block: %v", m.NodeID, got)
		}
		f.shop(m, "search", "shoes", false)
		if got := f.shop(m, "search", "shoes", false); !got.GetAllowed() {
			f.t.Errorf("%s has lost the emergency: %v", m.NodeID, got)
		}
		if got, err := m.Limiter().Check(f.t.Context(), &weirv1.CheckRequest{Domain: "manual", Peek: true}); got.GetPolicy() != "all" {
			f.t.Errorf("%s has lost the manual document: %v, %v", m.NodeID, got, err)
		}
	}
}

// shoppersOf returns the shoppers whose owner or replica is one of some machines.
func (f *statelessFleet) shoppersOf(machines ...*machine) (users []int) {
	admin := weirv1.NewAdminClient(f.running[0].Conn)
	table, err := admin.GetTable(f.t.Context(), &weirv1.GetTableRequest{})
	f.Must(err)
	isAmong := func(place int32) bool {
		return slices.ContainsFunc(machines, func(m *machine) bool { return m.NodeID == table.GetMembers()[place].GetNodeId() })
	}
	for user := range shoppers {
		got, err := admin.Explain(f.t.Context(), &weirv1.ExplainRequest{
			Domain: "shop", Attributes: []*weirv1.Attribute{{Key: "user", Value: fmt.Sprint(user)}},
		})
		f.Must(err)
		if row := table.GetRows()[got.GetCharges()[0].GetPartition()]; isAmong(row.GetOwner()) || isAmong(row.GetReplica()) {
			users = append(users, user)
		}
	}
	return users
}

// wantSpent checks that some shoppers have spent kept hits, and all others lost hits.
func (f *statelessFleet) wantSpent(users []int, kept, lost int) {
	f.t.Helper()
	for user := range shoppers {
		want := lost
		if slices.Contains(users, user) {
			want = kept
		}
		if got := f.shop(f.running[user%len(f.running)], "user", fmt.Sprint(user), true); got.GetDegraded() || int(got.GetRemaining()) != 10-want {
			f.t.Errorf("user %d: %v; want %d hits", user, got, want)
		}
	}
}

func TestFleetStatelessSurvivorsKeepWhatTheyKnow(t *testing.T) {
	for _, c := range []struct{ size, replacements int }{{3, 0}, {4, 0}, {3, 2}, {5, 2}} {
		t.Run(fmt.Sprintf("%d survivors and %d new nodes", c.size-2, c.replacements), func(t *testing.T) {
			inDefendedFleet(t, c.size, func(f *statelessFleet) {
				voters, _ := f.voters()
				survivors := virtual.Without(f.running, voters[:2]...)
				held := f.shoppersOf(survivors...)
				if len(held) < shoppers/2 {
					f.t.Fatalf("the survivors hold only the shoppers %v", held)
				}
				lostAt := time.Now() // kill cuts the voters off at once, and may then take seconds
				f.kill(voters[:2]...)
				f.grow(c.replacements)
				defer f.watchVerdicts(3*time.Second, survivors...)()
				// No owner can count these hits: leases end after 4 s, and the survivors start over after 8 s or more.
				time.Sleep(time.Until(lostAt.Add(6 * time.Second)))
				f.shopAll(survivors[len(survivors)-1])
				f.wantNoStartOver(survivors...)
				f.converge(time.Minute)
				time.Sleep(5 * time.Second)
				f.wantDefended(f.running...)
				f.wantSpent(held, 4, 1)
				if got := f.startOvers(f.running...); got != len(survivors) {
					f.t.Errorf("%d survivors have started over %d times, want once each", len(survivors), got)
				}
			})
		})
	}
}

func TestFleetStatelessKeepsBlocksOnBothSidesOfASplit(t *testing.T) {
	inDefendedFleet(t, 3, func(f *statelessFleet) {
		alone := f.running[2]
		heal := f.split(alone)
		time.Sleep(time.Minute)
		if got := f.startOvers(alone); got != 1 {
			f.t.Fatalf("the node that is cut off has started over %d times, want once", got)
		}
		f.wantDefended(f.running...)
		f.shopAll(f.running[0])
		f.run("clients", "set", "shop", "eve", "--access", "block")
		heal()
		f.converge(90 * time.Second)
		f.wantDefended(f.running...)
		f.wantSpent(nil, 0, 4) // no hit from before the split counts twice
		if got := f.shop(alone, "user", "eve", false); got.GetAllowed() {
			f.t.Errorf("the node that was cut off lacks the block of the others: %v", got)
		}
	})
}
