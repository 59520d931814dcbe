package follow

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/base/fanout"
	"github.com/weir-io/weir/internal/file/filepoll"
	"github.com/weir-io/weir/policystore"
	"github.com/weir-io/weir/policystore/state"
	"github.com/weir-io/weir/ring"
)

const (
	roundTime    = 500 * time.Millisecond
	writeTimeout = time.Minute
)

// Times in rounds.
const (
	settleRounds   = 2  // for which files must stay the same before they count
	emptyRounds    = 20 // likewise, if a domain loses all its policies: its file may be on its way
	patienceRounds = 20 // before a node warns that its files are not applied
	maxRetryRounds = 60 // between two tries of a change that is refused
)

// Reasons for which files are not proposed.
const (
	waitForMembership = "this node is not a member yet"
	waitForLog        = "the log of this node lags behind"
)

// A Store is the replicated log, as [policystore.Store] is.
type Store interface {
	State() *state.State
	Table() *ring.Table
	ApplyFiles(ctx context.Context, path string, change policystore.Change) (policystore.Result, error)
}

// Members reaches the other nodes, as the cluster does.
type Members interface {
	// Gather puts a question to all members and to this node.
	Gather(ctx context.Context, topic string, question []byte) (answers map[string][]byte, failed map[string]error)
	// Hears reports whether there is a recent sign of life of a node.
	Hears(id string) bool
}

// Config configures a [Follower].
type Config struct {
	NodeID  string
	Path    string // a file or folder; "" = the node has no files
	Follow  bool   // false = only warn of files that differ from the log
	Store   Store
	Members Members
	Logger  *slog.Logger
	// Stateless is nil unless the node is stateless and has policies. It then replaces Path and Follow.
	Stateless *Stateless
	Proxy     Proxy
	// AtOnce is set for a node that is the only member. It applies its files at its start without waiting for them to settle,
	// and gives no verdict before that.
	AtOnce bool
	// Fail stops a node with AtOnce whose files are refused at its start. The error wraps [ErrRefusedAtStart].
	Fail func(error)
}

// ErrRefusedAtStart is wrapped by the error of a single node that does not start, because it would run other policies than
// its files have. A further start with the same files fails too.
var ErrRefusedAtStart = errors.New("the edits of the policy files are refused")

// RefusedAtStart returns the error of a node whose files at path are refused at its start.
func RefusedAtStart(path string, refusal error) error {
	return fmt.Errorf("%s: %w: %w\ncorrect the files as that says, or revert them, start again, repeat the edit, and run weir policy apply --force",
		path, ErrRefusedAtStart, refusal)
}

// A view is what other goroutines see of a Follower.
type view struct {
	good    *set     // the last valid files, never nil
	offered string   // the digest of good, while the files are still those
	equal   versions // of the domains when the log was last equal to the files
	invalid error    // why the files cannot be read or compiled
	refused error    // why the cluster does not take good
	waiting string   // why good is not proposed
	inForce bool     // the log is equal to good
	missing string   // the lists that good names and a stateless cluster lacks
	errors  int      // invalid or refused states of the files so far
	// starting is set with AtOnce until the files have been active or invalid for the first time.
	starting bool
	// outvoted is set once a stateless node has found that it cannot add its domains to the log.
	outvoted bool
	// isMixed is set while a member has none of the domains of this stateless node.
	isMixed bool
}

// A Follower is one node's part in following files.
type Follower struct {
	cfg   Config
	asker *fanout.Asker
	log   *slog.Logger
	view  atomic.Pointer[view] // a copy of now

	// Only the goroutine of Run uses these.
	now      view
	files    reader
	loaded   filepoll.Sum         // files.Sum of good or invalid
	diff     *difference          // between good and the log; nil = to be worked out
	diffAt   bucket.PolicyVersion // of that log
	wasEqual bool                 // the log has been equal to good
	idle     map[string]bool      // see count
	waited   int                  // rounds in which diff was not proposed
	retryIn  int                  // rounds until a refused diff is proposed again
	backOff  int                  // the last value that retryIn was set to
	warned   string               // the last warning, which is not repeated
	vote     vote                 // of a stateless node
}

// New returns a Follower, which reads nothing before [Follower.Run].
func New(cfg Config) *Follower {
	if cfg.Stateless != nil {
		cfg.Path, cfg.Follow = cfg.Stateless.path, true
	}
	f := &Follower{cfg: cfg, log: cfg.Logger.With("path", cfg.Path), idle: map[string]bool{}}
	f.asker = fanout.NewAsker(cfg.Members, cfg.Logger)
	f.files.path, f.now.good = cfg.Path, &set{}
	if cfg.Stateless != nil {
		f.files, f.now.good = cfg.Stateless.reader(), cfg.Stateless.last.Load()
	}
	f.files.proxy = cfg.Proxy
	if cfg.AtOnce {
		f.files.look()
		f.files.Steady, f.now.starting = emptyRounds, true
	}
	f.publish()
	return f
}

func (f *Follower) publish() { f.view.Store(new(f.now)) }

// Run looks at the files until ctx ends.
func (f *Follower) Run(ctx context.Context) {
	if f.cfg.Path == "" {
		return
	}
	if f.cfg.Stateless != nil {
		f.seed(ctx)
	}
	round := f.compare
	if f.cfg.Follow {
		round = f.follow
	}
	round(ctx)
	await.Loop(ctx, time.After, roundTime, func() { round(ctx) })
}

// Awaited returns an error while a cluster that never had a document waits for those of the followed files. On a stateless
// node it also does so while the node is about to add a domain, and with [Config.AtOnce] while it is about to apply its files.
func (f *Follower) Awaited() error {
	v, st := f.view.Load(), f.cfg.Store.State()
	if !f.cfg.Follow || v.inForce {
		return nil
	}
	if len(st.Domains) > 0 && v.starting {
		return fmt.Errorf("the policies of %s are not active yet", f.cfg.Path)
	}
	if len(st.Domains) > 0 {
		return f.awaitedDomain(v, st)
	}
	text := "the cluster has no policies, and those of " + f.cfg.Path + " are not active yet"
	switch err := errors.Join(v.invalid, v.refused); {
	case err != nil:
		return fmt.Errorf("%s: %w", text, err)
	case v.waiting != "":
		return fmt.Errorf("%s: %s", text, v.waiting)
	}
	return errors.New(text)
}

// follow is one round of a node that follows its files.
func (f *Follower) follow(ctx context.Context) {
	defer func() {
		f.now.starting = f.now.starting && !f.now.inForce && f.now.invalid == nil
		f.publish()
	}()
	defer f.warnOfMissingLists()
	if f.cfg.Stateless != nil {
		f.vote.tick(f.cfg.Store.Table(), f.cfg.Members)
	}
	settled, fresh := f.read()
	if fresh && f.now.invalid != nil {
		f.reportInvalid()
	}
	if !settled || f.now.invalid != nil {
		return
	}
	st := f.cfg.Store.State()
	f.update(st)
	f.now.inForce = f.isActive()
	if len(f.diff.docs) == 0 {
		f.vote.unheldSince, f.now.isMixed = nil, false
		return
	}
	if f.now.invalid = f.now.good.overwritten(st, f.diff.emptied); f.now.invalid != nil {
		f.reportInvalid()
		return
	}
	f.publish() // this node answers its own question too
	if f.cfg.Stateless != nil {
		f.followDomains(ctx, st)
	} else if t, ok := f.agreed(ctx, st); ok {
		f.propose(ctx, st, f.diff, t.reason(f.now.good.digest))
	}
}

// isActive reports whether the log has the documents of the files. The log of a stateless cluster may also have the domains
// of other members.
func (f *Follower) isActive() bool {
	if f.cfg.Stateless == nil {
		return len(f.diff.docs) == 0
	}
	return !slices.ContainsFunc(f.diff.docs, func(doc state.Document) bool { return f.now.good.digests[doc.Domain] != "" })
}

func (f *Follower) reportInvalid() {
	f.now.errors++
	f.log.Error("policy files are invalid; the active policies stay until the files are fixed", "err", f.now.invalid,
		condition.While(func() bool { return f.view.Load().invalid != nil }), condition.Alert("PolicyFilesInvalid"))
}

// read looks at the files, and loads them once they have settled. fresh says that they have other texts than before.
func (f *Follower) read() (settled, fresh bool) {
	f.files.look()
	f.now.offered = ""
	if f.files.Steady < settleRounds {
		return false, false
	}
	if fresh = f.files.Sum != f.loaded; fresh {
		var s *set
		s, f.now.invalid = f.files.load()
		f.loaded, f.now.refused = f.files.Sum, nil
		if s != nil {
			if len(s.skipped) > 0 && f.cfg.Follow {
				f.log.Info("files are skipped because they are not policy documents", "files", some(s.skipped))
			}
			f.wasEqual = f.wasEqual && s.digest == f.now.good.digest
			f.now.good, f.diff, f.waited = s, nil, 0
			f.warnProxy()
		}
	}
	if f.now.invalid == nil {
		f.now.offered = f.now.good.digest
	}
	return true, fresh
}

// update compares the files with the log, if one of them has changed.
func (f *Follower) update(st *state.State) {
	if f.diff != nil && f.diffAt == st.Version {
		return
	}
	news := f.diff == nil || !f.isActive()
	f.diff, f.diffAt = new(f.now.good.differenceTo(st, f.now.equal, f.withoutFiles)), st.Version
	f.retryIn = 0
	if !f.isActive() {
		return
	}
	if f.cfg.Stateless == nil { // a stateless cluster removes only the domains that files wrote
		f.now.equal = f.now.good.versionsIn(st)
	}
	f.now.refused, f.now.waiting = nil, ""
	f.wasEqual, f.waited, f.backOff, f.warned = true, 0, 0, ""
	if news {
		f.log.Info("policy files are active", "digest", f.now.good.digest, "policy_version", st.Version)
	}
}

// agreed reports whether this node is to propose its files now.
func (f *Follower) agreed(ctx context.Context, st *state.State) (tally, bool) {
	if len(f.diff.emptied) > 0 && f.files.Steady < emptyRounds {
		return nil, false
	}
	if f.cfg.Store.Table().Find(f.cfg.NodeID) < 0 {
		return nil, f.wait(waitForMembership)
	}
	answers, silent := f.ask(ctx, nil)
	t := count(answers, silent, f.idle)
	switch {
	case !t.agreesOn(f.now.good.digest):
		return t, f.wait(t.disagreement())
	case f.wasEqual && f.diff.byFiles(st):
		// The nodes with the newer files may have left. After a revert, a node whose files went back proposes it.
		return t, f.wait("newer files of other nodes have replaced these: update them, or restart this node to apply them")
	}
	if lags(st, answers) {
		return t, f.wait(waitForLog)
	}
	return t, true
}

// wait notes why the files are not in force, warns of it if that lasts, and returns false.
func (f *Follower) wait(why string) bool {
	f.now.waiting = why
	if f.waited++; f.waited >= patienceRounds && f.firstTime(f.now.good.digest+why) {
		f.log.Warn("policy files of this node are not active", "domains", some(f.diff.domains()), "why", why,
			condition.While(func() bool { return !f.view.Load().inForce }), condition.Alert("PolicyFilesDiffer"))
	}
	return false
}

// firstTime reports whether a warning differs from the one before.
func (f *Follower) firstTime(warning string) bool {
	before := f.warned
	f.warned = warning
	return warning != before
}

// propose proposes a difference. If several nodes do, the version of st lets only one succeed.
func (f *Follower) propose(ctx context.Context, st *state.State, diff *difference, reason string) {
	if f.retryIn--; f.retryIn > 0 {
		return
	}
	digest := f.now.good.digest
	write, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	res, err := f.cfg.Store.ApplyFiles(write, f.cfg.Path, policystore.Change{
		Origin: policystore.Origin{IfVersion: new(st.Version), Reason: reason}, Documents: diff.docs,
	})
	switch {
	case err == nil:
		f.log.Info("policies changed by their files",
			"domains", some(diff.domains()), "policy_version", res.PolicyVersion)
		if len(diff.emptied) > 0 {
			f.log.Warn("domains have no policies in the files any more: their requests are not limited",
				"domains", some(diff.emptied), condition.Event)
		}
		if !f.cfg.Proxy.exists() { // a proxy has logged them when it read the files
			for _, w := range f.now.good.warnings {
				f.log.Warn("the policy files are applied, but a policy may not do what is meant", "warning", w, condition.Event)
			}
		}
		f.update(f.cfg.Store.State())
		f.now.inForce = f.isActive()
	case ctx.Err() != nil, errors.Is(err, policystore.ErrStale):
	case errors.Is(err, policystore.ErrInvalid), errors.Is(err, policystore.ErrRollout):
		f.now.refused = err
		if f.now.starting && len(st.Domains) > 0 { // a node without policies stays unready, and can be given a missing list
			f.cfg.Fail(RefusedAtStart(f.cfg.Path, err))
			return
		}
		f.backOff = min(max(2*f.backOff, 1), maxRetryRounds)
		f.retryIn = f.backOff
		if f.firstTime(digest + err.Error()) {
			f.now.errors++
			f.log.Error("the cluster refuses the policy files; the active policies stay, and this node tries again",
				"err", err, condition.While(f.isRefused), condition.Alert("PolicyFilesInvalid"))
		}
	default:
		f.wait(err.Error())
	}
}

// maxNamed is how many domains a line of the log names.
const maxNamed = 50

func some(domains []string) string {
	if len(domains) > maxNamed {
		return fmt.Sprintf("%s and %d more", strings.Join(domains[:maxNamed], ", "), len(domains)-maxNamed)
	}
	return strings.Join(domains, ", ")
}

// isRefused reports whether the cluster still refuses the files. Any goroutine may call it.
func (f *Follower) isRefused() bool {
	v := f.view.Load()
	return v.refused != nil && !v.inForce
}
