package active

import (
	"fmt"
	"log/slog"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/records"
	"github.com/weir-io/weir/policystore/state"
)

// Config configures a Compiler.
type Config struct {
	NodeID string
	// Snapshots says that this node keeps cold copies of counts. If it does not, plans warn of
	// policies that rely on them.
	Snapshots bool
	// Stateless refuses the policies that need disks, and accepts those that name a missing list.
	Stateless bool
	// AcceptsMissingLists lets changes name lists that do not exist. They count as empty.
	AcceptsMissingLists bool
	// Protocol returns the newest peer protocol that all nodes have spoken. If it is nil, no limit keeps its buckets under another name.
	Protocol func() uint32
	// Admit is called before a stored document of a version is parsed. An error quarantines the
	// document. nil = all are admitted.
	Admit func(bucket.PolicyVersion) error
	// Compiled is called when no Build and no compilation runs any more, also none that was given up. May be nil.
	Compiled func()
	// ClientLabel returns the id of a client as a warning may show it; nil = the id itself.
	ClientLabel func(domain, id string) string
	// Hasher returns what replaces the credentials in a change of records; nil = no attribute is a credential.
	Hasher func(*policy.Snapshot, *records.Table) *Hasher
	// BeforeCompile is called at the start of each compilation, so that tests can make it fail.
	// nil = the fault that WEIR_FAULT names in a build with the tag faultinject, else nothing.
	BeforeCompile func(docs []*document.Document)
	Log           *slog.Logger
}

// A Compiler builds sets and tries changes. It is safe for concurrent use.
type Compiler struct {
	cfg       Config
	drafts    drafts
	compiling sync.WaitGroup // compilations, including those that took too long

	mu   sync.Mutex
	busy int // guarded by mu; calls of Build and compilations that run
}

// work notes that a Build or a compilation runs, until done is called.
func (cp *Compiler) work() (done func()) {
	cp.mu.Lock()
	defer cp.mu.Unlock()
	cp.busy++
	return func() {
		cp.mu.Lock() // held during the call, so that no Build admits a version meanwhile
		defer cp.mu.Unlock()
		if cp.busy--; cp.busy == 0 && cp.cfg.Compiled != nil {
			cp.cfg.Compiled()
		}
	}
}

// NewCompiler returns a Compiler.
func NewCompiler(cfg Config) *Compiler {
	if cfg.BeforeCompile == nil {
		cfg.BeforeCompile = injected
	}
	return &Compiler{cfg: cfg}
}

// Wait waits for compilations that were given up because they took too long. No other call may
// be in progress.
func (cp *Compiler) Wait() { cp.compiling.Wait() }

// compileTime is how long the policies of a change may take to compile. A hundred thousand
// policies take less than a tenth of it.
const compileTime = 10 * time.Second

// compile is policy.Compile, guarded.
func (cp *Compiler) compile(prev *policy.Snapshot, docs []*document.Document, version bucket.PolicyVersion, secret policy.Secret) (*policy.Snapshot, []string, error) {
	return cp.guarded(docs, func() (*policy.Snapshot, []string, error) { return policy.Compile(prev, docs, version, secret) })
}

// guarded runs a compilation of documents, which must not be able to stop the node. It returns an
// error after a panic, or after compileTime; Wait waits for a compilation that goes on.
func (cp *Compiler) guarded(docs []*document.Document, compile func() (*policy.Snapshot, []string, error)) (*policy.Snapshot, []string, error) {
	type result struct {
		snapshot *policy.Snapshot
		warnings []string
		err      error
	}
	done := make(chan result, 1)
	ended := cp.work()
	cp.compiling.Go(func() {
		var r result
		defer func() { done <- r }()
		defer ended()
		defer recovered("compile policies", &r.err)
		if cp.cfg.BeforeCompile != nil {
			cp.cfg.BeforeCompile(docs)
		}
		r.snapshot, r.warnings, r.err = compile()
	})
	limit := time.NewTimer(compileTime)
	defer limit.Stop()
	select {
	case r := <-done:
		return r.snapshot, r.warnings, r.err
	case <-limit.C:
		return nil, nil, fmt.Errorf("compile policies: it takes longer than %v: split the document by domain", compileTime)
	}
}

// parsed returns a text of a domain as a document.
func (cp *Compiler) parsed(domain string, v *state.Version) (*document.Document, error) {
	text, err := v.Text.Unpack()
	if err != nil {
		return nil, err
	}
	doc := cp.drafts.remove(func(doc *document.Document) bool { return doc.Domain == domain && string(doc.Text) == text })
	if doc == nil {
		if doc, err = parse(v.File, []byte(text)); err != nil {
			return nil, err
		}
	}
	doc.LimitHistory, doc.LimitBirths = []byte(v.LimitHistory), []byte(v.LimitBirths)
	doc.RestoreBuckets(doc.LimitBirths)
	doc.Calendars = v.Calendars
	doc.Version, doc.File = v.Version, v.File // a draft has a name for messages where it came without one
	return doc, nil
}

// parse is document.Parse, but returns an error after a panic.
func parse(file string, text []byte) (doc *document.Document, err error) {
	defer recovered("parse "+file, &err)
	return document.Parse(file, text)
}

// parseChange is parse for a document that is not in the log yet.
func parseChange(file string, text []byte) (doc *document.Document, err error) {
	defer recovered("parse "+file, &err)
	return document.ParseChange(file, text)
}

// recovered turns a panic into an error.
func recovered(doing string, err *error) {
	if r := recover(); r != nil {
		*err = fmt.Errorf("%s: broken invariant: %v\n%s", doing, r, debug.Stack())
	}
}

// drafts keeps the documents that a plan or the leader's dry run parsed last, until the
// change is proposed or comes back through the log: large ones are parsed once.
type drafts struct {
	mu   sync.Mutex
	docs []*document.Document // guarded by mu
	// planned is what the last plan made of the policies base. Both are guarded by mu.
	base, planned *policy.Snapshot
}

// compiled returns the snapshot of which a trial on base can take over most: the dry run that follows a
// plan then compiles nothing again.
func (d *drafts) compiled(base *policy.Snapshot) *policy.Snapshot {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.base == base && len(d.docs) == 0 { // the trial has taken all documents of the plan
		return d.planned
	}
	return base
}

func (d *drafts) put(docs []*document.Document, base, planned *policy.Snapshot) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.docs, d.base, d.planned = slices.Clone(docs), base, planned
}

// dropPlan frees the snapshots of the last plan.
func (d *drafts) dropPlan() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.base, d.planned = nil, nil
}

// remove removes and returns the first draft that meant accepts, nil if there is none.
func (d *drafts) remove(meant func(*document.Document) bool) *document.Document {
	d.mu.Lock()
	defer d.mu.Unlock()
	i := slices.IndexFunc(d.docs, meant)
	if i < 0 {
		return nil
	}
	doc := d.docs[i]
	d.docs = slices.Delete(d.docs, i, i+1)
	return doc
}
