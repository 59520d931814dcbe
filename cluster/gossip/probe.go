package gossip

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/weir-io/weir/cluster/nodeinfo"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/membership/stateless"
)

// A stateless node gossips only with the cluster that it has founded or chosen. It learns about all other nodes by probes: one
// request and one response on a stream, which are encrypted like all gossip.

const (
	// probeMessage is the first byte of a probe and of its response. memberlist has no message of that kind.
	probeMessage = 200
	// maxProbeBytes bounds the JSON that follows.
	maxProbeBytes = 4 << 10
	// surveyEvery is the time between two surveys of a node that has company in its cluster.
	surveyEvery = 2 * time.Second
	// callerMemory is how long a node is probed back after it has probed this one as its seed.
	callerMemory = 10 * time.Second
	// maxCallers bounds the nodes that are probed back.
	maxCallers = 256
)

// A probe is a request or a response.
type probe struct {
	// Nonce is drawn for each request, and repeated in the response. A node acts only on responses, so a recorded probe
	// cannot make a cluster start over.
	Nonce string `json:"nonce"`
	// AsSeed is set in a request if the address came from the sender's seeds.
	AsSeed bool `json:"as_seed,omitempty"`
	// Status is nil in the response of a node that is not stateless.
	Status *stateless.Status `json:"status,omitempty"`
}

// probing is what a stateless node knows from probes. Gossip.mu guards it.
type probing struct {
	status stateless.Status
	// callers has the time of the latest probe of each address that has this node as a seed.
	callers map[string]time.Time
	// survey is the latest survey, until TakeSurvey has returned it.
	survey *stateless.Survey
	// wrongAddresses counts, for each node that advertises an unusable address, the surveys in a row that have found that.
	wrongAddresses map[string]int
}

var errNoSeeds = errors.New("--join lists no address")

var errOtherMode = errors.New("stateless nodes and nodes with disks never form a cluster: " +
	"give --stateless to all nodes or to none, or correct --join")

// SetStatus sets what a stateless node reports in probes. Once the status names a cluster, the node gossips with that
// cluster. If via is not empty, it is the gossip address of a member, which is joined before SetStatus returns.
func (g *Gossip) SetStatus(status stateless.Status, via string) {
	status.Addr = g.own
	g.mu.Lock()
	g.status = status
	g.mu.Unlock()
	g.Update(func(self *nodeinfo.Info) {
		self.HasLeader = status.HasLeader
		if via != "" {
			self.Awaits = status.Cluster
		}
	})
	if via == "" {
		return
	}
	// The member admits this node only if its published metadata names the cluster.
	err := g.list.UpdateNode(publishTimeout)
	if err == nil {
		_, err = g.list.Join([]string{via})
	}
	if err != nil { // the next survey tries again
		g.log.Debug("join a stateless cluster", "gossip_addr", via, "err", err)
	}
}

// TakeSurvey returns the result of the latest probes of a stateless node, or nil if it has already returned that.
func (g *Gossip) TakeSurvey() *stateless.Survey {
	g.mu.Lock()
	defer g.mu.Unlock()
	survey := g.survey
	g.survey = nil
	return survey
}

// probeAll is rejoin for a stateless node. It probes the missing seeds, the missing members and the callers. It joins the
// nodes of its own cluster, and makes a survey of the others. Another cluster may have the address of a lost member by now,
// so such an address adds nothing to the survey.
func (g *Gossip) probeAll() {
	missing, lookupErr := g.absent()
	g.mu.Lock()
	maps.DeleteFunc(g.callers, func(_ string, at time.Time) bool { return time.Since(at) > callerMemory })
	callers, seeds := maps.Clone(g.callers), g.seeds
	g.mu.Unlock()
	addrs := slices.AppendSeq(missing, maps.Keys(callers))
	slices.Sort(addrs)

	var mu sync.Mutex // guards survey
	survey := &stateless.Survey{Resolved: len(seeds) > 0, Failures: map[string]error{}}
	if lookupErr != nil || (len(g.cfg.Join) > 0 && !survey.Resolved) {
		survey.Failures[""] = cmp.Or(lookupErr, errNoSeeds)
	}
	var probes errgroup.Group
	probes.SetLimit(rejoinAtOnce)
	for _, addr := range slices.Compact(addrs) {
		probes.Go(func() error {
			other, err := g.probe(addr, seeds[addr])
			if err == nil && seeds[addr] {
				err = g.checkAdvertised(other, addr)
			}
			isPeer := err == nil && other.Addr != g.own
			_, isCaller := callers[addr]
			mu.Lock()
			if err != nil && seeds[addr] {
				survey.Failures[addr] = err
			} else if isPeer && (seeds[addr] || isCaller) {
				survey.Nodes = append(survey.Nodes, *other)
			}
			mu.Unlock()
			if isPeer {
				g.joinIfOwnCluster(other)
			}
			return nil
		})
	}
	_ = probes.Wait() // the failures are in the survey
	g.reportWrongAddresses(survey)
	g.mu.Lock()
	g.survey = survey
	g.mu.Unlock()
	g.cfg.Changed()
}

func (g *Gossip) joinIfOwnCluster(other *stateless.Status) {
	g.mu.Lock()
	isOwn := other.Cluster != "" && other.Cluster == clusterOf(&g.self)
	isNew := !g.seesAddrLocked(other.Addr)
	g.mu.Unlock()
	if !isOwn || !isNew {
		return
	}
	if _, err := g.list.Join([]string{other.Addr}); err != nil { // the next survey tries again
		g.log.Debug("join a member of this stateless cluster", "gossip_addr", other.Addr, "err", err)
	}
}

func (g *Gossip) seesAddrLocked(addr string) bool {
	for _, h := range g.seen {
		if h.addr == addr {
			return true
		}
	}
	return false
}

// probe returns the status of the stateless node at an address.
func (g *Gossip) probe(addr string, asSeed bool) (*stateless.Status, error) {
	conn, err := g.net.DialTimeout(addr, gossipTCP)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }() // the response has been read
	g.mu.Lock()
	request := probe{Nonce: rand.Text(), AsSeed: asSeed, Status: new(g.status)}
	g.mu.Unlock()
	if err := errors.Join(conn.SetDeadline(time.Now().Add(gossipTCP)), writeProbe(conn, request)); err != nil {
		return nil, fmt.Errorf("probe %s: %w", addr, err)
	}
	if _, err := io.ReadFull(conn, make([]byte, 1)); err != nil { // the kind of the message
		return nil, fmt.Errorf("probe %s: %w", addr, err)
	}
	response, err := readProbe(conn)
	switch {
	case err != nil:
		return nil, fmt.Errorf("probe %s: %w", addr, err)
	case response.Nonce != request.Nonce:
		return nil, fmt.Errorf("probe %s: the response belongs to another request", addr)
	case response.Status == nil && asSeed:
		g.warnOfOtherMode(addr)
		return nil, errOtherMode
	case response.Status == nil:
		return nil, errOtherMode
	}
	return response.Status, nil
}

// serveProbe reads a request after its first byte, and responds.
func (g *Gossip) serveProbe(in io.Reader, out io.Writer) error {
	request, err := readProbe(in)
	if err != nil {
		return err
	}
	response := probe{Nonce: request.Nonce}
	if g.cfg.Self.Stateless {
		g.mu.Lock()
		response.Status = new(g.status)
		if request.AsSeed && request.Status != nil {
			g.recordCallerLocked(request.Status.Addr)
		}
		g.mu.Unlock()
	}
	return writeProbe(out, response)
}

func (g *Gossip) recordCallerLocked(addr string) {
	_, known := g.callers[addr]
	_, err := netip.ParseAddrPort(addr)
	if err == nil && addr != g.own && (known || len(g.callers) < maxCallers) {
		g.callers[addr] = time.Now()
	}
}

func writeProbe(w io.Writer, p probe) error {
	text, err := json.Marshal(p)
	if err == nil {
		_, err = w.Write(append([]byte{probeMessage}, text...))
	}
	return err
}

func readProbe(r io.Reader) (p probe, err error) {
	err = json.NewDecoder(io.LimitReader(r, maxProbeBytes)).Decode(&p)
	return p, err
}

// admitStateless returns why a node must stay out of this node's list. At least one of the two is stateless.
func (g *Gossip) admitStateless(other *nodeinfo.Info, addr string) error {
	if other.Stateless != g.cfg.Self.Stateless {
		g.warnOfOtherMode(addr)
		return errOtherMode
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if own := clusterOf(&g.self); own == "" || own != clusterOf(other) {
		return errForeign
	}
	return nil
}

func (g *Gossip) warnOfOtherMode(addr string) {
	g.repeated.Warn("node of the other mode refused", "gossip_addr", addr, "reason", errOtherMode, condition.Every(time.Minute))
}
