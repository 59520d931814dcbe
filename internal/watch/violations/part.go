package violations

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/zeebo/xxh3"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/watch/label"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// An ident is what all episodes of one key have in common, at all nodes.
type ident struct {
	hash   bucket.Hash
	shadow bool
}

// digest returns a number that stands for the ident and n. It does not show the key's hash.
func (id ident) digest(n int64) uint64 {
	var room [32]byte
	return xxh3.Hash(binary.AppendVarint(id.append(room[:0]), n))
}

// A part is the denials of an episode at one node. Times are in nanoseconds since the Unix epoch.
type part struct {
	ident
	since        int64
	denied, hits uint64
	latest
	text text
}

// latest is what is kept of the latest denial.
type latest struct {
	last       int64
	limitName  string
	limit      uint64
	retryAfter time.Duration
	version    uint64
	reason     limiter.Reason
}

// A text is the names of an episode, packed: the length of the key in two bytes, the key, domain and policy
// as one pair, and the attributes of the first denied request.
type text []byte

// begin replaces t by a text that lacks only its attributes, which are appended to it.
func (t text) begin(domain, policy string, key label.Set) text {
	t = append(binary.LittleEndian.AppendUint16(t[:0], uint16(len(key))), key...)
	t = append(append(t, byte(len(domain))), domain...)
	return append(append(t, byte(len(policy))), policy...)
}

// split returns the pieces of a text, and nothing for one that is cut off.
func (t text) split() (domain, policy []byte, key, attributes label.Set) {
	if len(t) < 2 {
		return nil, nil, nil, nil
	}
	end := 2 + int(binary.LittleEndian.Uint16(t))
	for domain, policy := range label.Set(t[min(end, len(t)):]).All() {
		return domain, policy, label.Set(t[2:end]), label.Set(t[end+2+len(domain)+len(policy):])
	}
	return nil, nil, nil, nil
}

func (t text) domain() []byte {
	domain, _, _, _ := t.split()
	return domain
}

// A report is a part and the node that has it.
type report struct {
	part
	node string
}

// chains sorts the parts of one key, and groups them into episodes.
func chains(parts []report) (episodes [][]report) {
	slices.SortFunc(parts, func(a, b report) int { return cmp.Or(cmp.Compare(a.since, b.since), cmp.Compare(a.node, b.node)) })
	for len(parts) > 0 {
		n, last := 1, parts[0].last
		for ; n < len(parts) && parts[n].since-last < quiet; n++ {
			last = max(last, parts[n].last)
		}
		episodes, parts = append(episodes, parts[:n]), parts[n:]
	}
	return episodes
}

// A sum is an episode: the parts of all nodes together.
type sum struct {
	part
	began  int64   // what the id is made of: since, as it was first known
	shares []share // sorted by node
}

// A share is what one node has added to a sum by its newest part.
type share struct {
	node         string
	since        int64
	denied, hits uint64
}

// add counts a part, or what it has gained since it was last added, and reports whether that is anything.
// It ignores a part that is older than the node's newest. The text stays.
func (s *sum) add(r *report) bool {
	if len(s.shares) == 0 {
		s.ident, s.since, s.latest = r.ident, r.since, r.latest
	}
	i, found := slices.BinarySearchFunc(s.shares, r.node, func(s share, node string) int { return cmp.Compare(s.node, node) })
	if !found {
		s.shares = slices.Insert(s.shares, i, share{node: r.node, since: r.since})
	}
	own := &s.shares[i]
	if r.since > own.since {
		*own = share{node: r.node, since: r.since}
	}
	if r.since < own.since || r.denied <= own.denied {
		return false
	}
	s.denied, s.hits = s.denied+r.denied-own.denied, s.hits+r.hits-own.hits
	own.denied, own.hits = r.denied, r.hits
	s.since = min(s.since, r.since)
	if r.last >= s.last {
		s.latest = r.latest
	}
	return true
}

// violation returns an episode as the API has it.
func (t *Tracker) violation(s *sum, ended bool) *weirv1.Violation {
	domain, policy, key, attributes := s.text.split()
	v := &weirv1.Violation{
		// By whole seconds, nodes that learn of nearly simultaneous parts in another order give the same id.
		Id:    fmt.Sprintf("%016x", s.digest(s.began/int64(time.Second))),
		Since: timestamppb.New(time.Unix(0, s.since)), Last: timestamppb.New(time.Unix(0, s.last)), Ended: ended,
		Domain: string(domain), Policy: string(policy), LimitName: s.limitName, Key: key.Map(), Attributes: attributes.Map(),
		Denied: s.denied, Hits: s.hits, Limit: s.limit, RetryAfter: s.retryAfter.Seconds(),
		Reason: s.reason.String(), Mode: "enforce", PolicyVersion: s.version,
	}
	v.Customer = t.cfg.Clients(v.GetDomain()).NameIn(v.GetKey(), v.GetAttributes())
	if s.retryAfter == bucket.Never {
		v.RetryAfter = -1
	}
	if s.shadow {
		v.Mode = "shadow"
	}
	if s.reason != limiter.Blocked {
		v.Owner = t.owner(s.hash)
	}
	for i := range s.shares {
		v.Nodes = append(v.Nodes, s.shares[i].node)
	}
	return v
}
