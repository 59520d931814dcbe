package detect

import (
	"math"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/attribute/useragent"
)

// A profile describes some hits.
type profile struct {
	hits     []*hit
	requests float64
	seconds  float64 // from the first to the last, at least 1

	// Shares of the requests.
	assets, writes, logins, atLogin, signedIn, bots, browsers, probes, bulk, forms float64
	refused, missing, failing, served, hasStatus                                   float64

	// Numbers of different values. Pages are paths with their queries, without assets.
	clients, users, agents, paths, pages int

	userTurns, clientTurns int // how often a hit has another one than the hit before

	inOrder float64 // the share of its pages' ids that follow another one closely
}

func profileOf(hits []*hit) *profile {
	p := &profile{hits: hits, seconds: max(float64(hits[len(hits)-1].at-hits[0].at)/float64(second), 1)}
	for i, h := range hits {
		if p.requests += h.weight; i > 0 && h.user != hits[i-1].user {
			p.userTurns++
		}
		if i > 0 && h.from != hits[i-1].from {
			p.clientTurns++
		}
	}
	for _, h := range hits {
		count := func(share *float64, condition bool) { *share += h.weightIf(condition) / p.requests }
		count(&p.assets, h.path.asset)
		count(&p.writes, h.writes)
		count(&p.logins, h.login)
		count(&p.atLogin, h.login || h.path.login)
		count(&p.signedIn, h.user != 0)
		count(&p.bots, h.bot)
		count(&p.browsers, h.agent.class == useragent.Browser)
		count(&p.forms, h.path.form)
		count(&p.probes, h.path.probe)
		count(&p.bulk, h.path.bulk || h.agent.bulk)
		count(&p.refused, h.refused())
		count(&p.missing, h.missing())
		count(&p.failing, h.status >= 500)
		count(&p.served, h.status < 400)
		count(&p.hasStatus, h.status != 0)
	}
	room := make([]int64, 0, len(hits))
	values := func(of func(*hit) int64) []int64 {
		room = room[:0]
		for _, h := range hits {
			if v := of(h); v > 0 {
				room = append(room, v)
			}
		}
		slices.Sort(room)
		return slices.Compact(room)
	}
	p.clients = len(values(func(h *hit) int64 { return h.from.serial() }))
	p.users = len(values(func(h *hit) int64 { return int64(h.user) }))
	p.agents = len(values(func(h *hit) int64 { return int64(h.agent.hash) + 1 }))
	p.paths = len(values(func(h *hit) int64 { return int64(h.path.hash) + 1 }))
	p.pages = len(values(func(h *hit) int64 {
		if h.path.asset {
			return 0
		}
		return int64(h.path.hash)<<31 ^ int64(h.query) + 1
	}))
	ids := values(func(h *hit) int64 { return h.path.id })
	for i := 1; i < len(ids); i++ {
		if ids[i]-ids[i-1] <= 2 {
			p.inOrder += 1 / float64(max(p.pages, len(ids)))
		}
	}
	return p
}

// rate returns requests a second.
func (p *profile) rate() float64 { return p.requests / p.seconds }

// variety returns the share of hits that ask for a page that no other one does.
func (p *profile) variety() float64 { return float64(p.pages) / float64(len(p.hits)) }

// regularity is 1 if the gaps between hits are all alike, and 0 if they vary as those of chance do, or more.
func (p *profile) regularity() float64 {
	gaps := float64(len(p.hits) - 1)
	if gaps < 2 {
		return 0
	}
	mean, squares := p.seconds/gaps, 0.0
	for i, h := range p.hits[1:] {
		off := float64(h.at-p.hits[i].at)/float64(second) - mean
		squares += off * off
	}
	return max(1-math.Sqrt(squares/gaps)/mean, 0)
}

// target returns the narrowest target that nine in ten hits have.
func (p *profile) target() string {
	path, share := commonest(p.hits, func(h *hit) string { return h.path.text })
	if share >= 0.9 && !strings.HasSuffix(path, "*") {
		return path
	}
	for depth := 4; depth >= 1; depth-- {
		if start, share := commonest(p.hits, func(h *hit) string { return folder(h.path.text, depth) }); start != "" && share >= 0.9 {
			return start + "*"
		}
	}
	return ""
}

// folder returns the first segments of a path with their last slash, or "" if it has no more than those.
func folder(path string, depth int) string {
	for i := range len(path) {
		if path[i] == '/' {
			if depth--; depth < 0 {
				return path[:i+1]
			}
		}
	}
	return ""
}

// commonest returns the value that over half of the hits have, and its share. If there is none, the share
// is at most a half. It is the majority vote of Boyer and Moore.
func commonest[T comparable](hits []*hit, of func(*hit) T) (value T, share float64) {
	lead := 0
	for _, h := range hits {
		switch v := of(h); {
		case lead == 0:
			value, lead = v, 1
		case v == value:
			lead++
		default:
			lead--
		}
	}
	for _, h := range hits {
		if of(h) == value {
			share++
		}
	}
	return value, share / float64(len(hits))
}
