//go:build slow

package fleet

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/bubble"
)

// rollbackTime is how soon the policies of the running nodes must be active after a rollback.
const rollbackTime = 30 * time.Second

// A serviceRelease is the policies that one release of a service brings: the domain fleet, and one more.
type serviceRelease struct {
	domain string
	limit  uint64
}

var (
	firstRelease   = serviceRelease{"shop", 1000}
	badRelease     = serviceRelease{"shop", 7}
	renamedRelease = serviceRelease{"store", 1000}
)

func (r serviceRelease) document() string {
	return fmt.Sprintf("domain: %s\npolicies: [{name: all, key: [user], limits: [{algorithm: fixed_window, rate: %d/d}]}]\n", r.domain, r.limit)
}

// A deployment is a stateless fleet whose machines each have the files of their own release. While a machine runs, a caller
// asks it for that release's domain, and fails the test if a verdict has no policy.
type deployment struct {
	*statelessFleet
	stopCaller map[*machine]func()
}

func inDeployment(t *testing.T, size int, test func(*deployment)) {
	bubble.Run(t, func(t *testing.T) {
		d := newDeployment(newCloud(t, 1))
		d.add(firstRelease, size)
		d.converge(30 * time.Second)
		d.settle()
		d.charge(d.running[0])
		time.Sleep(5 * time.Second) // so no member counts as new
		test(d)
	})
}

func newDeployment(c *cloud) *deployment {
	d := &deployment{c.newStatelessFleet(), map[*machine]func(){}}
	d.keys = "" // TLS handshakes take most of the time of a run
	return d
}

// limitOf returns the limit of a domain at a machine, or 0 if no policy applies.
func limitOf(ctx context.Context, m *machine, domain string) (uint64, error) {
	in := apitest.Request(domain, "user", "ann")
	in.Peek = true
	got, err := m.Check(ctx, time.Second, in)
	return got.GetLimit(), err
}

// add starts machines with a release, and waits until they are ready.
func (d *deployment) add(r serviceRelease, n int) (added []*machine) {
	d.policies = d.File(fmt.Sprintf(fleetDocument, 100) + "---\n" + r.document())
	for range n {
		m := d.launch(d.newPlace())
		d.stopCaller[m] = d.Repeat(func(ctx context.Context) {
			if limit, err := limitOf(ctx, m, r.domain); err == nil && limit == 0 {
				d.t.Errorf("after %v, %s does not limit its domain %s", time.Since(bubble.Start), m.NodeID, r.domain)
				<-ctx.Done() // one report is enough
			}
			time.Sleep(time.Second / 10)
		})
		d.t.Cleanup(d.stopCaller[m])
		added = append(added, m)
	}
	d.awaitReady(newGap, added...)
	return added
}

func (d *deployment) stop(gone ...*machine) {
	for _, m := range gone {
		d.stopCaller[m]()
		d.remove(m)
	}
}

func (d *deployment) crash(gone ...*machine) {
	for _, m := range gone {
		d.stopCaller[m]()
	}
	d.kill(gone...)
}

// roll replaces each machine with one of a release.
func (d *deployment) roll(r serviceRelease) {
	for _, old := range d.machines() {
		d.add(r, 1)
		time.Sleep(2 * time.Second)
		d.stop(old)
	}
}

// awaitLimits waits until every machine has the limits of some releases. The limit 0 stands for a domain without policies.
func (d *deployment) awaitLimits(want ...serviceRelease) {
	d.t.Helper()
	began := time.Now()
	d.Within(rollbackTime, fmt.Sprint("the limits ", want), func() error { return d.hasLimits(want...) })
	d.t.Logf("the limits are %v after %v", want, time.Since(began).Round(time.Second))
}

func (d *deployment) hasLimits(want ...serviceRelease) error {
	for _, m := range d.running {
		for _, r := range want {
			if got, err := limitOf(d.t.Context(), m, r.domain); err != nil || got != r.limit {
				return fmt.Errorf("%s has the limit %d for %s, want %d: %w", m.NodeID, got, r.domain, r.limit, err)
			}
		}
	}
	return nil
}

func TestFleetDeploymentIsRolledBack(t *testing.T) {
	for _, size := range []int{2, 3} {
		t.Run(fmt.Sprint(size, " replicas"), func(t *testing.T) {
			inDeployment(t, size, func(d *deployment) {
				for _, r := range []serviceRelease{badRelease, firstRelease} {
					d.roll(r)
					d.awaitLimits(r)
				}
				d.keepsCounts(10 * time.Second)
			})
		})
	}
}

func TestFleetDeploymentIsAborted(t *testing.T) {
	for name, end := range map[string]func(*deployment, ...*machine){"stopped": (*deployment).stop, "killed": (*deployment).crash} {
		t.Run(name, func(t *testing.T) {
			inDeployment(t, 3, func(d *deployment) {
				added := append(d.add(badRelease, 4), d.add(renamedRelease, 1)...)
				d.awaitLimits(badRelease, renamedRelease)
				end(d, added...)
				d.awaitLimits(firstRelease, serviceRelease{"store", 0})
			})
		})
	}
}

func TestFleetDeploymentRenamesADomain(t *testing.T) {
	inDeployment(t, 3, func(d *deployment) {
		manual := serviceRelease{"manual", 5}
		d.run("policy", "apply", "--yes", d.File(manual.document()))
		d.roll(renamedRelease)
		d.awaitLimits(renamedRelease, serviceRelease{"shop", 0}, manual)
		d.keepsCounts(10 * time.Second)
	})
}

// A canary that crashes again and again changes no limit of the others, and has its own new domain each time.
func TestFleetDeploymentHasACrashLoop(t *testing.T) {
	inDeployment(t, 3, func(d *deployment) {
		for _, pause := range []time.Duration{2 * time.Second, 10 * time.Second, 40 * time.Second} {
			d.crash(d.add(renamedRelease, 1)...)
			time.Sleep(pause)
			canary := d.add(badRelease, 1)
			time.Sleep(3 * time.Second)
			d.Must(d.hasLimits(firstRelease))
			d.crash(canary...)
			time.Sleep(pause)
		}
		d.awaitLimits(firstRelease, serviceRelease{"store", 0})
	})
}

// Five of nine members have the first files. Without the two slow ones, they would be a minority.
func TestFleetDeploymentCountsSlowMembers(t *testing.T) {
	inDeployment(t, 3, func(d *deployment) {
		slow := d.add(firstRelease, 2)
		d.add(badRelease, 4)
		d.settle()
		for _, m := range slow {
			defer overload(m.Host())()
		}
		for range 50 { // after a minute, the new members replace them
			time.Sleep(time.Second)
			if got, err := limitOf(d.t.Context(), d.running[0], "shop"); err == nil && got != firstRelease.limit {
				d.t.Fatalf("after %v the limit is %d", time.Since(bubble.Start), got)
			}
		}
	})
}

// For a moment, the seeds of one service list an address that another service has by now.
func TestFleetDeploymentMeetsAnotherService(t *testing.T) {
	inDeployment(t, 2, func(shop *deployment) {
		blog, blogRelease := newDeployment(shop.cloud), serviceRelease{"blog", 50}
		blog.started = shop.started // for distinct ids
		blog.add(blogRelease, 3)
		time.Sleep(15 * time.Second)
		repair := shop.breakDNS(append(shop.machines(), blog.running[0])...)
		shop.Within(time.Minute, "one cluster", func() error { return shop.hasLimits(firstRelease, blogRelease) })
		repair()
		shop.roll(firstRelease)
		time.Sleep(time.Minute)
		blog.Must(blog.hasLimits(blogRelease))
		if problems := shop.problems(); strings.Contains(problems, "PolicyFiles") {
			t.Errorf("the doctor finds %s", problems)
		}
	})
}
