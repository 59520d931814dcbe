// Package connections keeps the connections of a node's clients within its memory and its file descriptors.
//
// All listeners of a node share one [Pool]. If a new connection does not fit, the pool closes those that have been idle for
// longest. If none is idle, each listener still takes a few spare connections, so that probes get through, and closes
// further ones at once. The pool sees only bytes. A server that can ask its client to reconnect does so once
// [Conn.Expired] reports true.
//
// All types are safe for concurrent use. The package starts no goroutine, and reads the monotonic clock.
package connections

import (
	"cmp"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/time/rate"

	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/base/shed"
)

// MaxAge is after how long a client is asked to reconnect, so that a new or restarted node behind a load balancer gets its
// share. Each connection's age differs from it by up to a tenth.
const MaxAge = 5 * time.Minute

const (
	// most bounds the connections whatever the memory and the descriptors allow.
	most = 50_000
	// spare is how many connections each listener takes beyond the bounds.
	spare = 32
	// keptDescriptors are for the spare connections, peers, regions, files and the calls that the node makes.
	keptDescriptors = 3*spare + 256
	// sortEvery is how long one order of the idle connections serves.
	sortEvery = 100 * time.Millisecond
)

// Config is what a Pool is made of.
type Config struct {
	// Descriptors is the process's limit of open files; 0 = none. See [Descriptors].
	Descriptors int
	// Memory is how many bytes the connections may take until [Pool.SetMemory] is called.
	Memory int64
	MaxAge time.Duration
	Shed   *shed.Counts // counts the connections that are refused
	Logger *slog.Logger
}

// A Pool has the connections of a node's clients.
type Pool struct {
	cfg   Config
	began time.Time
	bound int // the most connections, apart from spare ones

	fullLog, acceptLog rate.Sometimes

	mu      sync.Mutex // guards the rest, and the fields of listeners and connections that say so
	conns   map[*Conn]struct{}
	memory  int64 // what the connections may take, in bytes
	taken   int64
	evicted int64
	idle    []idleConn // the longest idle first, as of sorted
	sorted  time.Duration
	filled  time.Duration // when a connection last found no room
}

// An idleConn is a connection with the activity that it had when it was found idle.
type idleConn struct {
	conn *Conn
	last activity
}

// New returns an empty Pool.
func New(cfg Config) *Pool {
	p := &Pool{cfg: cfg, began: time.Now(), bound: most, conns: map[*Conn]struct{}{}, memory: cfg.Memory}
	p.fullLog.Interval, p.acceptLog.Interval = time.Minute, time.Minute
	if cfg.Descriptors > 0 {
		p.bound = min(most, max(cfg.Descriptors-keptDescriptors, cfg.Descriptors/8))
	}
	return p
}

func (p *Pool) now() time.Duration { return time.Since(p.began) }

// Room returns how many connections of a size fit into the empty pool.
func (p *Pool) Room(bytes int64) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return int(min(int64(p.bound), p.memory/bytes))
}

// SetMemory changes how many bytes the connections may take, and closes idle ones that no longer fit.
func (p *Pool) SetMemory(bytes int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.memory = bytes
	p.makeRoomLocked(0, 0)
}

// admit adds a connection to the pool, and reports whether there was room for it.
func (p *Pool) admit(c *Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	l := c.listener
	if !p.makeRoomLocked(1, l.bytes) {
		if l.spare >= spare {
			p.cfg.Shed.Add(shed.Connections)
			return false
		}
		l.spare++
		c.spare = true
		c.expires.Store(0)
	}
	p.conns[c] = struct{}{}
	p.taken += l.bytes
	return true
}

// makeRoomLocked closes idle connections until some more fit, and reports whether they do.
func (p *Pool) makeRoomLocked(conns int, bytes int64) bool {
	for len(p.conns)+conns > p.bound || p.taken+bytes > p.memory {
		p.filled = p.now()
		p.fullLog.Do(func() {
			cause := "memory"
			if len(p.conns)+conns > p.bound {
				cause = "file descriptors"
			}
			p.cfg.Logger.Warn("connections of clients have reached their bound: the longest idle are closed, or else new ones are refused",
				"connections", len(p.conns), "bounded_by", cause, condition.While(p.isFull))
		})
		if !p.evictLocked() {
			return false
		}
	}
	return true
}

// isFull reports whether the pool has reached a bound in the last minute, or is within a tenth of one.
func (p *Pool) isFull() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.now()-p.filled < p.fullLog.Interval || len(p.conns) >= p.bound-p.bound/10 || p.taken >= p.memory-p.memory/10
}

// evictLocked closes the connection that has been idle for longest, and reports whether there was one.
func (p *Pool) evictLocked() bool {
	if now := p.now(); now-p.sorted >= sortEvery {
		p.idle, p.sorted = nil, now
		for c := range p.conns {
			if last := activity(c.last.Load()); last.idleAt(now) {
				p.idle = append(p.idle, idleConn{c, last})
			}
		}
		slices.SortFunc(p.idle, func(a, b idleConn) int { return cmp.Compare(a.last, b.last) })
	}
	for len(p.idle) > 0 {
		oldest := p.idle[0]
		p.idle[0], p.idle = idleConn{}, p.idle[1:]
		if oldest.conn.last.CompareAndSwap(int64(oldest.last), int64(ended)) {
			p.removeLocked(oldest.conn)
			p.evicted++
			_ = oldest.conn.Conn.Close() // its server notices
			return true
		}
	}
	return false
}

func (p *Pool) removeLocked(c *Conn) {
	if _, open := p.conns[c]; !open {
		return
	}
	delete(p.conns, c)
	p.taken -= c.listener.bytes
	if c.spare {
		c.listener.spare--
	}
}

// Expire makes all connections that are open now expired.
func (p *Pool) Expire() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for c := range p.conns {
		c.expires.Store(0)
	}
}

var (
	openDesc = prometheus.NewDesc("weir_connections", "Open connections of clients.", nil, nil)
	usedDesc = prometheus.NewDesc("weir_connections_used_ratio",
		"The share that connections take of their file descriptors or of their memory, whichever is larger.", nil, nil)
	evictedDesc = prometheus.NewDesc("weir_connections_evicted_total", "Idle connections that were closed to make room.", nil, nil)
)

// Describe implements [prometheus.Collector].
func (p *Pool) Describe(ch chan<- *prometheus.Desc) { prometheus.DescribeByCollect(p, ch) }

// Collect implements [prometheus.Collector].
func (p *Pool) Collect(ch chan<- prometheus.Metric) {
	p.mu.Lock()
	open, evicted := float64(len(p.conns)), float64(p.evicted)
	used := max(open/float64(p.bound), float64(p.taken)/float64(p.memory))
	p.mu.Unlock()
	ch <- prometheus.MustNewConstMetric(openDesc, prometheus.GaugeValue, open)
	ch <- prometheus.MustNewConstMetric(usedDesc, prometheus.GaugeValue, used)
	ch <- prometheus.MustNewConstMetric(evictedDesc, prometheus.CounterValue, evicted)
}
