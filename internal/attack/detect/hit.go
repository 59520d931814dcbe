package detect

import (
	"hash/fnv"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/attribute/useragent"
)

// Spans of time, in nanoseconds.
const (
	second = int64(time.Second)
	minute = int64(time.Minute)
	hour   = int64(time.Hour)
	day    = 24 * hour
	round  = int64(Round)
)

// A hit is a request as the rules see it.
type hit struct {
	at     int64
	weight float64
	from   *source // its client; nil if it has neither address nor user
	path   *route
	agent  *agent
	user   uint32 // a hash; 0 for none
	query  uint32
	status int
	writes bool // the method is not GET, HEAD or OPTIONS
	login  bool // an attempt to log in
	bot    bool // of a declared bot that only reads, and is not known to be an impostor
	rank   rank // of the highest incident that has counted it
	moved  bool // its user was known before its network was

	denied, withinLimit, internal bool
}

// named reports whether an alarm has counted a hit. No rule sees it again, and nothing is learned from it.
func (h *hit) named() bool { return h.rank == alarm }

func (h *hit) served() bool     { return h.status < 400 && !h.denied }
func (h *hit) refused() bool    { return h.status == 401 || h.status == 403 || h.status == 422 }
func (h *hit) identified() bool { return h.user != 0 && !h.login && h.status != 401 }

// wrong reports whether a request was refused or not found. Without a status, a path that scanners try counts.
func (h *hit) wrong() bool {
	return h.refused() || h.status == 404 || h.status == 410 || h.status == 0 && h.path.secret
}

// page identifies the path and the query. It is 0 for an asset.
func (h *hit) page() int64 {
	if h.path.asset {
		return 0
	}
	return int64(h.path.hash)<<31 ^ int64(h.query) + 1
}

// A route is a path and what its spelling tells.
type route struct {
	text   string
	shape  string // text, or its start and a star if it ends in an id or lies deep
	hash   uint32
	file   bool // an asset, a piece of media or a download
	asset  bool // a file that browsers load with a page
	login  bool
	form   bool // that is meant for people
	probe  bool // where monitors ask
	token  bool // a login for programs, which renew their tokens all day
	secret bool // that scanners try
	used   int64
}

var (
	assetEnds   = strings.Fields("css js mjs map png jpg jpeg gif svg ico webp avif woff woff2 ttf otf eot")
	pageEnds    = strings.Fields("html htm php asp aspx jsp cgi do json xml")
	loginWords  = strings.Fields("login logon signin sign-in sign_in log-in session auth token xmlrpc")
	formWords   = strings.Fields("register signup sign-up reset forgot coupon voucher gift redeem contact comment subscribe otp")
	probeWords  = strings.Fields("health status ping ready alive live uptime heartbeat metrics")
	secretWords = strings.Fields("/.env /.git/ /.aws /.ssh .bak .old .sql phpmyadmin phpinfo wp-login xmlrpc admin.php web.config /actuator")
)

func newRoute(path string) *route {
	lower := strings.ToLower(path)
	r := &route{text: path, shape: shapeOf(path), hash: hashOf(path)}
	r.secret = hasWord(lower, secretWords)
	if dot := strings.LastIndexByte(lower, '.'); dot > strings.LastIndexByte(lower, '/') {
		end := lower[dot+1:]
		r.asset = slices.Contains(assetEnds, end)
		r.file = r.asset || len(end) <= len("m3u8") && !slices.Contains(pageEnds, end) && !r.secret
	}
	last := strings.TrimRight(lower, "/")
	last = last[strings.LastIndexByte(last, '/')+1:]
	short := !r.asset && len(last) <= 20 // a longer name is the title of an article
	r.login = short && hasWord(last, loginWords) && !strings.Contains(last, "author")
	r.form = short && hasWord(lower, formWords)
	r.probe = short && slices.ContainsFunc(probeWords, func(w string) bool { return strings.HasPrefix(strings.TrimLeft(last, "_"), w) })
	r.token = strings.Contains(last, "token")
	return r
}

// shapeOf returns the target that a path shares with its like: /product/* for /product/17 and /blog/* for
// /blog/a-long-title.
func shapeOf(path string) string {
	start := 0
	for segment := range strings.SplitSeq(path, "/") {
		version := len(segment) == 2 && segment[0] == 'v'
		if start > 1 && !version && (strings.ContainsAny(segment, "0123456789") || strings.Count(segment, "-") > 1) {
			return path[:start] + "*"
		}
		start += len(segment) + 1
	}
	return path
}

// Internal reports whether a request comes from a private address, or asks for the path of a probe.
func (e *Event) Internal() bool { return e.private() || newRoute(e.Path).probe }

func (e *Event) private() bool {
	return e.Addr.IsPrivate() || e.Addr.IsLoopback() || e.Addr.IsLinkLocalUnicast()
}

// An agent is a user agent and its class.
type agent struct {
	text  string
	hash  uint32
	class useragent.Class
	used  int64
}

func newAgent(text string) *agent {
	class, _ := useragent.Classify(text)
	return &agent{text: text, hash: hashOf(text), class: class}
}

func hasWord(s string, words []string) bool {
	return slices.ContainsFunc(words, func(w string) bool { return strings.Contains(s, w) })
}

// hashOf returns 0 for the empty text alone.
func hashOf(s string) uint32 {
	if s == "" {
		return 0
	}
	h := fnv.New32a()
	_, _ = io.WriteString(h, s) // a hash takes all
	return max(h.Sum32(), 1)
}

// since returns the hits from a time on. They are in the order of their times.
func since(hits []*hit, at int64) []*hit {
	i, _ := slices.BinarySearchFunc(hits, at, func(h *hit, at int64) int {
		if h.at < at {
			return -1
		}
		return 1
	})
	return hits[i:]
}
