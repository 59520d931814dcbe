package admin

import (
	"context"
	"time"

	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/limiter"
)

const (
	// startWait is how long a change waits for a node that is starting. It is refused within 2 s, as it is without a leader.
	startWait = 1500 * time.Millisecond
	// startCheckEvery is the pause between two checks during that wait.
	startCheckEvery = 20 * time.Millisecond
)

// A starter tells how far the start of a node has come. The [Members] of a real node are one.
type starter interface {
	// Ready returns nil once the node is a member, and otherwise what is missing.
	Ready() error
	// ReachesMembers reports whether the node knows the members, and all of them respond.
	ReachesMembers() bool
}

// awaitStart waits briefly for a node that is not a member yet and does not reach all members, and returns an
// error if that lasts. Such a node would plan against outdated policies.
// It also waits for the seed of an empty cluster, which any earlier change would make the cluster refuse.
func (a *Admin) awaitStart(ctx context.Context) *limiter.Error {
	node, ok := a.cfg.Members.(starter)
	if !ok {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, startWait)
	defer cancel()
	for {
		missing := node.Ready()
		if missing == nil || node.ReachesMembers() {
			missing = a.pendingSeed()
		}
		if missing == nil {
			return nil
		}
		if await.Sleep(ctx, startCheckEvery) != nil {
			return &limiter.Error{Code: limiter.Shed, Message: "the node is starting: " + missing.Error()}
		}
	}
}

func (a *Admin) pendingSeed() error {
	if a.cfg.PendingSeed == nil {
		return nil
	}
	return a.cfg.PendingSeed()
}
