package follow

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/policystore"
)

// seedPoll is how often a stateless node looks whether its new cluster can take the first policies.
const seedPoll = 20 * time.Millisecond

// maxNamedLists is how many missing lists a warning names.
const maxNamedLists = 10

// Stateless holds the last valid policies of a stateless node. It lasts as long as the process, so a node that starts over
// has policies even if its files are invalid by then. It is safe for concurrent use.
type Stateless struct {
	path string
	// texts takes the place of files, unless it is nil.
	texts []document.Source
	last  atomic.Pointer[set]
}

// OpenStateless reads the files of a path. If texts is not nil, it is used instead, and path only names it in messages. It
// returns an error if the policies are invalid, or need nodes with disks.
func OpenStateless(path string, texts []document.Source) (*Stateless, error) {
	s := &Stateless{path: path, texts: texts}
	r := s.reader()
	if _, err := r.load(); err != nil {
		return nil, err
	}
	return s, nil
}

// reader returns a reader that has looked once. It does not wait for the files to settle, since the node is not ready before.
func (s *Stateless) reader() reader {
	r := reader{path: s.path, stateless: s}
	r.look()
	r.Steady = settleRounds
	return r
}

// seed proposes the last valid policies until the cluster has some. It does not wait for most members to agree, since no
// member returns verdicts without policies. If their files differ, the majority's replace these afterwards.
func (f *Follower) seed(ctx context.Context) {
	var lastRead time.Time
	for ctx.Err() == nil {
		if time.Since(lastRead) >= roundTime {
			lastRead = time.Now()
			if _, fresh := f.read(); fresh && f.now.invalid != nil {
				f.reportInvalid()
			}
		}
		isMember := f.cfg.Store.Table().Find(f.cfg.NodeID) >= 0 // first, so that the state is at least as new as the table
		st := f.cfg.Store.State()
		if len(st.Domains) > 0 {
			return
		}
		pause := seedPoll
		if isMember {
			f.update(st)
			f.now.inForce, f.retryIn = len(f.diff.docs) == 0, 0
			if !f.now.inForce {
				f.propose(ctx, st, f.diff, "first policies of a stateless cluster")
			}
			f.publish()
		}
		if f.now.inForce {
			return
		}
		if errors.Is(f.now.refused, policystore.ErrInvalid) {
			pause = roundTime
		}
		_ = await.Sleep(ctx, pause) // the loop checks ctx
	}
}

// warnOfMissingLists logs the lists that the policies of a stateless node or a proxy name, and that its cluster lacks. Other
// nodes refuse such policies.
func (f *Follower) warnOfMissingLists() {
	if f.cfg.Stateless == nil && !f.cfg.Proxy.exists() {
		return
	}
	var missing []string
	records := f.cfg.Store.State().Records
	for _, list := range f.now.good.lists {
		if !records.HasList(list.domain, list.name) {
			missing = append(missing, list.domain+"/"+list.name)
		}
	}
	before := f.now.missing
	f.now.missing = strings.Join(missing[:min(len(missing), maxNamedLists)], ", ")
	if f.now.missing != "" && f.now.missing != before {
		f.publish()
		f.log.Warn("policies name lists that do not exist, and so count as empty: create them with weir lists put, or correct their names",
			"lists", f.now.missing, condition.While(func() bool { return f.view.Load().missing != "" }))
	}
}
