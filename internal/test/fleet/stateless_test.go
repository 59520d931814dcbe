//go:build slow

package fleet

import (
	"encoding/base64"
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/internal/file/atomicfile"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/memnet"
)

// A statelessFleet is a fleet of machines without disks, which all run the same command.
type statelessFleet struct {
	*fleet
	policies, keys string
	// started has all machines that have ever run.
	started []*machine
	// dns is nil while the seeds list the running machines. Otherwise it is what they list.
	dns *[]byte
}

func (c *cloud) newStatelessFleet() *statelessFleet {
	return &statelessFleet{
		fleet: c.emptyFleet(), policies: c.File(fmt.Sprintf(fleetDocument, 100)),
		keys: c.File(base64.StdEncoding.EncodeToString([]byte("the 32 bytes of this gossip key."))),
	}
}

// inStatelessFleet runs a test with a fleet that has settled, and whose counted keys have a hit.
func inStatelessFleet(t *testing.T, size int, test func(*statelessFleet)) {
	bubble.Run(t, func(t *testing.T) {
		f := newCloud(t, 1).newStatelessFleet()
		f.found(size)
		f.charge(f.running[0])
		time.Sleep(5 * time.Second) // so no member counts as new
		test(f)
	})
}

// launch starts a new process at an address.
func (f *statelessFleet) launch(place int) *machine {
	m := f.newMachine(place, "")
	m.NodeID, m.DataDir, m.RESPAddr = fmt.Sprintf("ip-%d-run-%d", place+1, len(f.started)), "", ""
	m.Stateless, m.Policies, m.GossipKeys, m.Watch = true, f.policies, f.keys, false
	m.Registry, m.Logger = prometheus.NewRegistry(), f.Log.With("at", m.NodeID)
	f.started = append(f.started, m)
	defer f.keepDNS()
	return f.start(m)
}

func (f *statelessFleet) grow(by int) {
	for range by {
		f.launch(f.newPlace())
	}
}

// found starts the first machines, and waits until they are one cluster that has settled.
func (f *statelessFleet) found(size int) {
	f.t.Helper()
	f.grow(size)
	f.converge(30 * time.Second)
	f.settle()
}

// remove stops nodes gracefully and all at the same time, as a Deployment that is scaled down does.
func (f *statelessFleet) remove(gone ...*machine) {
	f.unlist(gone...)
	f.keepDNS()
	f.Stop(0, gone...)
}

func (f *statelessFleet) kill(gone ...*machine) {
	f.vanish(gone...)
	f.keepDNS()
}

// breakDNS makes the seeds list some machines, whatever runs, until repair is called.
func (f *statelessFleet) breakDNS(listed ...*machine) (repair func()) {
	f.dns = new(seedsOf(listed))
	f.keepDNS()
	return func() {
		f.dns = nil
		f.list(f.machines())
	}
}

func (f *statelessFleet) keepDNS() {
	if f.dns != nil {
		f.Must(atomicfile.Write(f.seedFile, *f.dns))
	}
}

// split drops all traffic between some machines and the others.
func (f *statelessFleet) split(side ...*machine) (heal func()) { return f.Cut(side, f.running) }

// overload makes a machine slow to send and to receive.
func overload(host netip.Addr) (heal func()) {
	in := memnet.Fault{To: host, Delay: 200 * time.Millisecond, Jitter: 2 * time.Second, Loss: 0.2}
	out := in
	out.From, out.To = host, netip.Addr{}
	return bubble.Network().Add(in, out)
}

// startOvers returns how often some machines have started over, by their metrics.
func (f *statelessFleet) startOvers(machines ...*machine) (sum int) {
	for _, m := range machines {
		families, err := m.Registry.Gather()
		f.Must(err)
		for _, family := range families {
			for _, series := range family.GetMetric() {
				if family.GetName() == "weir_start_overs_total" {
					sum += int(series.GetCounter().GetValue())
				}
			}
		}
	}
	return sum
}

func (f *statelessFleet) wantNoStartOver(machines ...*machine) {
	f.t.Helper()
	if got := f.startOvers(machines...); got != 0 {
		f.t.Fatalf("nodes have started over %d times, want never", got)
	}
}

// clusterID returns the id of the one cluster in which all running machines are ready.
func (f *statelessFleet) clusterID() (id string, err error) {
	for _, m := range f.running {
		if err := m.Node.Ready(); err != nil {
			return "", fmt.Errorf("%s: %w", m.NodeID, err)
		}
		list, err := m.Node.Members(f.t.Context())
		switch {
		case err != nil:
			return "", fmt.Errorf("%s: %w", m.NodeID, err)
		case list.GetLeader() == "":
			return "", fmt.Errorf("%s has no leader", m.NodeID)
		case id != "" && list.GetClusterId() != id:
			return "", fmt.Errorf("%s is in cluster %s, and %s in %s", f.running[0].NodeID, id, m.NodeID, list.GetClusterId())
		}
		id = list.GetClusterId()
	}
	return id, nil
}

// countsNewKeys returns an error unless a hit of each of some unused keys shows at another machine.
func (f *statelessFleet) countsNewKeys() error {
	f.firstKey, f.charged = f.firstKey+countedKeys, 1
	for key := range countedKeys {
		m := f.running[(key+1)%len(f.running)]
		if got, err := f.check(m, "counted", f.firstKey+key, false); !got.GetAllowed() {
			return fmt.Errorf("key %d at %s: %v, %w", key, m.NodeID, got, err)
		}
	}
	return f.exact()
}

// converge waits until the running machines are one cluster that counts exactly. It then has new counted keys.
func (f *statelessFleet) converge(limit time.Duration) (clusterID string) {
	f.t.Helper()
	began := time.Now()
	f.Within(limit, "one exact cluster", func() (err error) {
		if clusterID, err = f.clusterID(); err != nil {
			return err
		}
		return f.countsNewKeys()
	})
	f.t.Logf("%d nodes are exact after %v", len(f.running), time.Since(began).Round(time.Second))
	return clusterID
}

// keepsCounts waits until the running machines are one cluster that has all hits of the counted keys.
func (f *statelessFleet) keepsCounts(limit time.Duration) {
	f.t.Helper()
	f.Within(limit, "the earlier counts", func() error {
		if _, err := f.clusterID(); err != nil {
			return err
		}
		return f.exact()
	})
}

// watchVerdicts sends four checks per second to each machine. stop fails the test if one had no verdict for longer than limit.
func (f *statelessFleet) watchVerdicts(limit time.Duration, machines ...*machine) (stop func()) {
	done, gaps := make(chan struct{}), make(chan time.Duration)
	for _, m := range machines {
		go func() {
			var longest time.Duration
			for last := time.Now(); ; {
				_, err := f.check(m, "unused", 0, true)
				longest = max(longest, time.Since(last))
				if err == nil {
					last = time.Now()
				}
				select {
				case <-done:
					gaps <- longest
					return
				case <-f.t.Context().Done():
					return
				case <-time.After(time.Second / 4):
				}
			}
		}()
	}
	return func() {
		f.t.Helper()
		close(done)
		var longest time.Duration
		for range machines {
			longest = max(longest, <-gaps)
		}
		f.t.Logf("the longest time without a verdict is %v", longest.Round(time.Second/10))
		if longest > limit {
			f.t.Errorf("a node returned no verdict for %v, want at most %v", longest, limit)
		}
	}
}
