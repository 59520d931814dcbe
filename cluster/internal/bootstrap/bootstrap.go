package bootstrap

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/cluster/nodeinfo"
	"github.com/weir-io/weir/internal/membership/lineage"
	"github.com/weir-io/weir/ring"
)

// Times of a Machine.
const (
	askRetry     = 50 * time.Millisecond // after a refusal, doubled up to askRetryMost
	askRetryMost = time.Second
	askAgain     = 3 * time.Second       // a member admitted the node, but the log does not come
	logPoll      = 50 * time.Millisecond // between two looks at a log that should name its cluster
	idle         = 500 * time.Millisecond
	soloWait     = 5 * time.Second // a node that expects only itself, but has seeds, waits so long for them
	maxReason    = 512             // bytes of an error that are shown to an operator
)

// A Config says what a node is started with.
type Config struct {
	Self   string // id
	Expect int    // nodes to found a cluster with; 0 = never found one
	Voters int    // 1, 3 or 5
	Joins  bool   // seeds were given
	// Awaits is [Told.Awaits] of the node's last process.
	Awaits string
}

// A View is what a node sees at one moment.
type View struct {
	Nodes     []nodeinfo.Info // live nodes, sorted by id, this one included
	ClusterID string          // that this node's log names, empty if it names none
	Searching bool            // some seeds were not tried yet, so Nodes may lack their cluster
	Pinned    string          // the cluster that has been let write to this node's log, empty if none has
	// SeedAwaits is the cluster that a seed of this node waits for, empty if none does.
	SeedAwaits string
	// Uninvited has the clusters that dial this node although no seed leads to them. Nodes lacks their members.
	Uninvited []string
}

// Effects is what a node must do after a step.
type Effects struct {
	Tell Told // to the other nodes
	// Chosen is the one cluster that may write to the node's log, empty if none may.
	Chosen string
	// Bootstrap, if not nil, is the voters to start a new log with. The outcome must be
	// reported with [Machine.Bootstrapped].
	Bootstrap []ring.Server
	// Ask, if not empty, is the id of a member to ask for admission. The outcome must be
	// reported with [Machine.Asked].
	Ask string
	// Waits says what the node waits for, in words for an operator. It is empty when Done.
	Waits string
	// Misconfigured reports that an operator must change what Waits names.
	Misconfigured bool
	// Again is when the next step is due, unless the view changes before.
	Again time.Duration
	// Done reports that the node is in a log that names its cluster: no step must follow.
	Done bool
}

// Told is the founding state that a node publishes through gossip.
type Told struct {
	Fresh     bool // it holds no state of any log
	ClusterID string
	Founders  uint64 // hash of the proposal it has made or promised
	Round     uint32
	// Awaits is the cluster that the node, or one of its seeds, has asked for admission. The node founds no other.
	// It must be stored before Effects.Ask is carried out.
	Awaits string
}

// A Machine gets one process of a node into a log.
type Machine struct {
	cfg    Config
	hasLog bool   // it held one when it started
	before string // cluster id it had when it started: of its data directory

	began   time.Duration // time of the first step
	started bool
	told    Told
	current proposal // what it proposes, or promises another node
	founded bool     // it has started a log
	asked   bool     // a member has admitted it
	failed  string   // why the newest request or start of a log failed

	ask   time.Duration // when a member may be asked next
	delay time.Duration // before it
	turn  int           // which member to ask
	retry time.Duration // when a log may be started next
}

// New returns the machine of a node that held a log, or none, when it started, and was in a
// cluster before, or in none.
func New(cfg Config, hasLog bool, clusterID string) *Machine {
	return &Machine{cfg: cfg, hasLog: hasLog, before: clusterID, told: Told{Fresh: !hasLog, ClusterID: clusterID, Awaits: cfg.Awaits}}
}

// Step returns what to do now.
func (m *Machine) Step(now time.Duration, v View) Effects {
	if !m.started {
		m.began, m.started = now, true
	}
	var e Effects
	m.step(now, v, &e)
	e.Tell = m.told
	switch {
	case e.Done || e.Bootstrap != nil || e.Ask != "":
	case m.hasLog || m.founded || m.asked:
		e.Again = now + logPoll
	case m.ask > now:
		e.Again = min(m.ask, now+idle)
	default:
		e.Again = now + idle
	}
	return e
}

func (m *Machine) step(now time.Duration, v View, e *Effects) {
	if v.ClusterID != "" && (m.hasLog || m.founded || m.asked || m.before == "") {
		m.told.Fresh, m.told.ClusterID, m.told.Awaits, e.Done = false, v.ClusterID, "", true
		return
	}
	nodes := m.withSelf(v.Nodes)
	if !m.hasLog && !m.founded && m.keepPromise(nodes) {
		m.bootstrap(now, e)
		return
	}
	id, err := m.clusterToJoin(nodes, cmp.Or(m.before, newestName(nodes, v.Pinned)))
	if !v.Searching {
		e.Chosen = id
	}
	switch {
	case err != nil && (m.hasLog || m.founded):
		e.Misconfigured = true
		e.wait("%v", err)
	case m.hasLog || m.founded:
		e.wait("its log does not name its cluster yet: a majority of its voters must be up")
	case err != nil:
		m.withdraw()
		e.Misconfigured = true
		e.wait("%v", err)
	case id != "" && v.Searching && m.before == "":
		m.withdraw()
		e.wait("it tries all addresses of --join before it joins a cluster")
	case id != "":
		if m.proposes() {
			m.withdraw() // no other node can have started a log by it
		}
		m.join(now, id, nodes, e)
	case m.before != "":
		e.wait("no member of its cluster %s responds, and its data directory has lost the log", m.before)
	case v.Pinned != "":
		e.wait("cluster %s has begun to send its log, but none of its members responds", v.Pinned)
	case m.told.Awaits != "" || (v.SeedAwaits != "" && !m.promised()):
		m.withdraw()
		m.told.Awaits = cmp.Or(m.told.Awaits, v.SeedAwaits)
		e.Misconfigured = !v.Searching && now-m.began >= soloWait
		e.wait("it waits for cluster %s, of which no member responds, and founds no other: start a member, run weir cluster recover "+
			"on a member's data directory, or restore a backup; for a new, empty cluster, stop all waiting nodes and empty their --data-dir",
			m.told.Awaits)
	case len(v.Uninvited) > 0 && !m.promised() && (len(nodes) <= 1 || m.cfg.Expect <= 1):
		m.withdraw()
		e.wait("cluster %s dials this node, but no address of --join leads to it: start the nodes of --join, or add a member of "+
			"that cluster to --join if it is this node's; a node without --join founds its own", strings.Join(v.Uninvited, " and "))
	default:
		m.found(now, nodes, v.Searching, e)
	}
}

func (e *Effects) wait(format string, args ...any) { e.Waits = fmt.Sprintf(format, args...) }

// withSelf returns the nodes with what this one tells now, which gossip may not show yet.
func (m *Machine) withSelf(nodes []nodeinfo.Info) []nodeinfo.Info {
	i := slices.IndexFunc(nodes, func(n nodeinfo.Info) bool { return n.ID == m.cfg.Self })
	if i < 0 {
		return nodes
	}
	nodes = slices.Clone(nodes)
	n := &nodes[i]
	n.Expect, n.Fresh, n.ClusterID, n.Founders, n.Round = m.cfg.Expect, m.told.Fresh, m.told.ClusterID, m.told.Founders, m.told.Round
	return nodes
}

// promised reports whether another node may found by this one's promise.
func (m *Machine) promised() bool {
	return m.current.hash != 0 && m.current.proposer.ID != m.cfg.Self
}

// proposes reports whether this node has made a proposal that it has not withdrawn.
func (m *Machine) proposes() bool {
	return m.current.hash != 0 && m.current.proposer.ID == m.cfg.Self
}

func (m *Machine) publish(p proposal) { m.current, m.told.Founders = p, p.hash }

// withdraw takes back what this node proposed, for good: its next proposal is of another round,
// so that a promise of this one is never counted again.
func (m *Machine) withdraw() {
	if m.proposes() {
		m.told.Round++
		m.publish(proposal{})
	}
}

// clusterToJoin returns the id of the cluster that is in sight, empty if there is none yet. If only is
// not empty, no other cluster counts.
func (m *Machine) clusterToJoin(nodes []nodeinfo.Info, only string) (string, error) {
	var ids []string
	for _, n := range nodes {
		switch {
		case n.ID == m.cfg.Self || n.ClusterID == "" || slices.Contains(ids, n.ClusterID):
		case only != "" && n.ClusterID != only:
		case only == "" && newestName(nodes, n.ClusterID) != n.ClusterID: // a former member
		case m.founded && n.Founders != m.current.hash && !m.current.hasVoter(n):
		case !m.founded && m.promised() && n.Founders != m.current.hash && n.ID != m.current.proposer.ID: // the proposer may count on this node
		default:
			ids = append(ids, n.ClusterID)
		}
	}
	switch len(ids) {
	case 0:
		return "", nil
	case 1:
		return ids[0], nil
	}
	slices.Sort(ids)
	return "", fmt.Errorf("nodes of several clusters respond, %s: give the seeds of only one cluster", strings.Join(ids, " and "))
}

// newestName returns the name that a cluster has after the latest of its recoveries that nodes know.
func newestName(nodes []nodeinfo.Info, name string) string {
	for i := range nodes {
		if lineage.Supersedes(nodes[i].ClusterID, name) {
			name = nodes[i].ClusterID
		}
	}
	return name
}

// join asks the members of a cluster for admission, one after the other.
func (m *Machine) join(now time.Duration, id string, nodes []nodeinfo.Info, e *Effects) {
	if now < m.ask {
		if e.Waits = m.failed; m.asked {
			e.wait("it was admitted: the log of cluster %s has not arrived yet", id)
			if self := slices.IndexFunc(nodes, func(n nodeinfo.Info) bool { return n.ID == m.cfg.Self }); self >= 0 {
				e.Waits += "; the leader must be able to dial " + nodes[self].PeerAddr + ", which --advertise sets"
			}
		}
		return
	}
	members := slices.DeleteFunc(slices.Clone(nodes), func(n nodeinfo.Info) bool { return n.ClusterID != id || n.ID == m.cfg.Self })
	if m.before == "" {
		m.told.Awaits = id
	}
	e.Ask = members[m.turn%len(members)].ID
	e.wait("it asks %s to join cluster %s", e.Ask, id)
}

// Asked reports whether the member that Effects.Ask named has admitted the node.
func (m *Machine) Asked(now time.Duration, via string, err error) {
	if err != nil {
		m.turn++
		m.delay = min(max(2*m.delay, askRetry), askRetryMost)
		m.ask = now + m.delay
		m.failed = fmt.Sprintf("asked %s to join: %.*s", via, maxReason, err)
		return
	}
	m.asked, m.delay, m.ask = true, 0, now+askAgain
}

// keepPromise drops a promise once its proposer has withdrawn the proposal, and reports whether
// this node must start the log that its proposer has founded.
func (m *Machine) keepPromise(nodes []nodeinfo.Info) (founded bool) {
	if !m.promised() {
		return false
	}
	i := slices.IndexFunc(nodes, func(n nodeinfo.Info) bool { return n.ID == m.current.proposer.ID })
	if i < 0 {
		return false // it may have founded just before it was cut off
	}
	switch proposer := nodes[i]; {
	case proposer.Boot != m.current.proposer.Boot && proposer.Fresh:
		m.publish(proposal{}) // that process is gone, and had founded nothing
	case proposer.Boot != m.current.proposer.Boot:
		// The proposer has restarted with a log, which raft replicates to this node.
	case proposer.Founders != m.current.hash:
		m.publish(proposal{})
	case !proposer.Fresh:
		return slices.ContainsFunc(m.current.voters, func(s ring.Server) bool { return s.ID == m.cfg.Self })
	}
	return false
}

// found proposes a list, promises the one that is proposed, or founds by its own.
func (m *Machine) found(now time.Duration, nodes []nodeinfo.Info, searching bool, e *Effects) {
	other := slices.IndexFunc(nodes, func(n nodeinfo.Info) bool { return n.ID != m.cfg.Self && !n.Fresh })
	if other >= 0 && !m.promised() {
		m.withdraw() // a cluster is being founded, or comes back
		e.wait("%s has a log that does not name its cluster yet", nodes[other].ID)
		return
	}
	switch list, err := m.expected(now, nodes); {
	case m.promised():
		e.wait("it has promised %s to found a cluster together, and waits for it; if that node is gone for good, restart this one", m.current.proposer.ID)
	case err != nil:
		m.withdraw()
		e.wait("%v", err)
	case searching && m.cfg.Joins:
		e.wait("it tries all addresses of --join before it founds a cluster")
	case list[0].ID == m.cfg.Self:
		m.propose(now, list, e)
	default:
		m.withdraw()
		m.promise(list, e)
	}
}

// expected returns the nodes that would found a cluster, or why there are too few.
func (m *Machine) expected(now time.Duration, nodes []nodeinfo.Info) ([]nodeinfo.Info, error) {
	expect := m.cfg.Expect
	switch {
	case m.cfg.Joins && len(nodes) <= 1 && expect > 1:
		return nil, fmt.Errorf("no address of --join responds: 1 of %d expected nodes seen", expect)
	case m.cfg.Joins && len(nodes) <= 1 && expect == 0:
		return nil, errors.New("no address of --join responds: give the gossip address of a member")
	case expect == 0:
		return nil, errors.New("no node that responds has a cluster: give --bootstrap-expect to found one")
	case expect == 1 && m.cfg.Joins && now-m.began < soloWait:
		return nil, errors.New("it looks for a cluster before it founds one")
	}
	var list []nodeinfo.Info
	var odd string
	for _, n := range nodes {
		switch {
		case !n.Fresh || n.ClusterID != "" || n.Awaits != "":
		case n.Expect == expect:
			list = append(list, n)
		case n.Expect > 0 && odd == "":
			odd = fmt.Sprintf("; %s expects %d: give all the same --bootstrap-expect", n.ID, n.Expect)
		}
	}
	if len(list) < expect {
		return nil, fmt.Errorf("%d of %d expected nodes seen%s", len(list), expect, odd)
	}
	list = list[:expect] // sorted by id, as nodes are
	if len(chooseVoters(list, m.cfg.Voters)) == 0 {
		return nil, fmt.Errorf("none of the %d expected nodes can vote: give --data-dir", expect)
	}
	return list, nil
}

// propose publishes a list that begins with this node, and founds once all have promised it.
func (m *Machine) propose(now time.Duration, list []nodeinfo.Info, e *Effects) {
	p := newProposal(list, m.cfg.Voters, m.told.Round)
	if m.current.hash != 0 && m.current.hash != p.hash {
		m.withdraw()
		p = newProposal(list, m.cfg.Voters, m.told.Round)
	}
	if m.current.hash == 0 {
		m.publish(p)
	}
	var missing []string
	for _, n := range list[1:] {
		if n.Founders != p.hash {
			missing = append(missing, n.ID)
		}
	}
	if len(missing) > 0 {
		e.wait("all %d expected nodes seen, agreement awaited from %s", len(list), strings.Join(missing, ", "))
		return
	}
	m.bootstrap(now, e)
}

// promise publishes the list that the first node of it proposes, if this node sees the same.
func (m *Machine) promise(list []nodeinfo.Info, e *Effects) {
	proposer := list[0]
	if !slices.ContainsFunc(list, func(n nodeinfo.Info) bool { return n.ID == m.cfg.Self }) {
		e.wait("%d expected nodes are there without it: it joins the cluster they found", len(list))
		return
	}
	p := newProposal(list, m.cfg.Voters, proposer.Round)
	if proposer.Founders != p.hash {
		e.wait("all %d expected nodes seen, %s has not proposed them yet; all must be given the same --voters", len(list), proposer.ID)
		return
	}
	m.publish(p)
	e.wait("all %d expected nodes seen, %s founds the cluster", len(list), proposer.ID)
}

// bootstrap asks for a log to be started.
func (m *Machine) bootstrap(now time.Duration, e *Effects) {
	if now < m.retry {
		e.Waits = m.failed
		return
	}
	e.Bootstrap = m.current.voters
	e.wait("it founds a cluster with %d voters", len(e.Bootstrap))
}

// Bootstrapped reports whether a log was started, or was there already because raft of another
// founder was faster.
func (m *Machine) Bootstrapped(now time.Duration, err error) {
	if err != nil {
		m.retry, m.failed = now+idle, fmt.Sprintf("found a cluster: %.*s", maxReason, err)
		return
	}
	m.founded, m.told.Fresh = true, false
}
