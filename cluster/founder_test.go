package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/weir-io/weir/cluster/internal/bootstrap"
	"github.com/weir-io/weir/cluster/nodeinfo"
	"github.com/weir-io/weir/ring"
)

// A freshLog is a log that can be started and joined.
type freshLog struct {
	cluster   string
	bootstrap func(l *freshLog) error
}

func (*freshLog) Await(string)                    {}
func (*freshLog) Awaited() string                 { return "" }
func (*freshLog) Fresh() bool                     { return true }
func (l *freshLog) ClusterID() string             { return l.cluster }
func (l *freshLog) Bootstrap([]ring.Server) error { return l.bootstrap(l) }

func founderOf(l *freshLog, expect int, others ...nodeinfo.Info) *founder {
	self := nodeinfo.Info{Member: ring.Member{ID: "a", Boot: 1}, Fresh: true}
	return newFounder(founderConfig{
		Config: bootstrap.Config{Self: "a", Expect: expect, Voters: 3, Joins: len(others) > 0}, Founder: l,
		Alive:    func() []nodeinfo.Info { return append([]nodeinfo.Info{self}, others...) },
		Searched: func() bool { return true },
		Update:   func(change func(*nodeinfo.Info)) { change(&self) },
		Changed:  func() <-chan struct{} { return nil },
	})
}

func inCluster(id string) nodeinfo.Info {
	return nodeinfo.Info{Member: ring.Member{ID: id, Boot: 1}, ClusterID: "one"}
}

// A node asks one member after the other, at growing intervals, until one admits it.
func TestFounderAsksEveryMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &freshLog{}
		f := founderOf(l, 0, inCluster("x"), inCluster("y"))
		var asked []string
		f.cfg.Ask = func(ctx context.Context, member string) error {
			if _, bounded := ctx.Deadline(); !bounded {
				t.Error("a request without a deadline")
			}
			if asked = append(asked, member); len(asked) < 10 {
				return errors.New("no leader")
			}
			l.cluster = "one"
			return nil
		}
		began := time.Now()
		f.run(t.Context())
		if got, want := strings.Join(asked, ""), "xyxyxyxyxy"; got != want {
			t.Errorf("asked %s, want %s", got, want)
		}
		// 50, 100, 200, 400, 800 ms and four seconds.
		if took := time.Since(began); took != 5550*time.Millisecond {
			t.Errorf("joined after %v, want 5.55s", took)
		}
		if f.missing() != "" {
			t.Errorf("a node in a log waits for %q", f.missing())
		}
	})
}

func TestFounderEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := founderOf(&freshLog{}, 0)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		f.run(ctx)
		if f.missing() == "" {
			t.Error("a node without a log waits for nothing")
		}
	})
}

// A log that raft of another founder has started is as good as an own one; after another error
// the start is tried again.
func TestFounderStartsALogOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tries := 0
		l := &freshLog{bootstrap: func(l *freshLog) error {
			if tries++; tries == 1 {
				return errors.New("the disk is full")
			}
			l.cluster = "theirs"
			return fmt.Errorf("bootstrap: %w", raft.ErrCantBootstrap)
		}}
		f := founderOf(l, 1)
		f.run(t.Context())
		if tries != 2 || f.missing() != "" {
			t.Errorf("%d tries, waits for %q; want 2 tries", tries, f.missing())
		}
	})
}
