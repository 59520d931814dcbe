//go:build slow

package fleet

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/bubble"
)

func TestFleetStatelessSaysThatItIsAlone(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		f := newCloud(t, 1).newStatelessFleet()
		f.grow(2)
		heal := f.split(f.running[0])
		f.awaitReady(20*time.Second, f.running[0])
		f.Within(15*time.Second, "the doctor to name the cause", func() error {
			problems := f.problems()
			return errors.Join(wantText(problems, "WeirNodeAlone"), wantText(problems, "dial tcp"))
		})
		f.Must(f.running[0].Node.Ready())
		heal()
		f.converge(30 * time.Second)
		if problems := f.problems(); strings.Contains(problems, "alone") {
			t.Errorf("after the merge, the doctor finds %s", problems)
		}

		// Either node may be the one that has merged, and has the other's address as a further seed.
		oldest := f.running[0]
		if f.startOvers(oldest) > 0 {
			oldest = f.running[1]
		}
		f.remove(oldest)
		time.Sleep(2 * time.Minute)
		if problems := f.problems(); !strings.HasPrefix(problems, "[] ") {
			t.Errorf("at a single node whose seeds list only itself, the doctor finds %s", problems)
		}
	})
}

// Swarm and Consul list a node only once it is ready. Meanwhile each node must give verdicts by itself.
func TestFleetStatelessWithSeedsThatListOnlyReadyNodes(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		f := newCloud(t, 1).newStatelessFleet()
		f.breakDNS()
		began := time.Now()
		f.grow(3)
		f.awaitReady(20*time.Second, f.running...)
		stop := f.watchVerdicts(3*time.Second, f.running...)
		f.breakDNS(f.running...)
		f.converge(45*time.Second - time.Since(began))
		stop()
		f.settle()
		time.Sleep(5 * time.Second)

		for _, old := range f.machines() {
			f.awaitReady(newGap, f.launch(f.newPlace()))
			f.breakDNS(f.running...)
			f.remove(old)
			f.breakDNS(f.running...)
		}
		f.keepsCounts(10 * time.Second)
	})
}
