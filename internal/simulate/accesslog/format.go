package accesslog

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/attribute/httpattr"
)

// A ClientSource says which of a line's addresses is the client's.
type ClientSource uint8

// The sources. A forwarded address is one of a list that proxies wrote, as from
// X-Forwarded-For.
const (
	// ClientAuto takes the forwarded address if the peer is a trusted proxy, and the
	// peer's otherwise.
	ClientAuto ClientSource = iota
	// ClientPeer takes the address that connected to the server.
	ClientPeer
	// ClientForwarded takes the forwarded address, whoever the peer is.
	ClientForwarded
)

// A Format says how to read what the lines themselves do not tell. The zero Format is
// ready.
type Format struct {
	Client ClientSource
	// Proxies are trusted to say for whom they asked. nil = those of loopback and private
	// networks.
	Proxies httpattr.Proxies
	// Fields names the fields of JSON lines by attribute, as "client_ip":
	// "request.remote_ip"; a dot leads into an object. Those of time, client_ip,
	// forwarded_for, method, path, host, status, user_agent, referer and user are known for
	// Caddy, nginx and Traefik. Any other name makes an attribute of its own.
	Fields map[string]string
}

// parseLine reads one line, without its line end.
func (f *Format) parseLine(line string) (Record, error) {
	r := Record{Text: line}
	var err error
	switch start := strings.IndexByte(line, '{'); {
	case line == "[", line == "{", strings.HasPrefix(line, `[{"`):
		err = errors.New("json: a log has one object a line: write it so with jq -c ., or an array with jq -c '.[]'")
	case start == 0, start > 0 && strings.HasSuffix(line, "}") && !strings.Contains(line[:start], `"`):
		err = f.parseJSON(&r, line[start:]) // what is before it, a log collector wrote
	case loadBalancer(line):
		err = f.parseLoadBalancer(&r, line)
	default:
		err = f.parseCommon(&r, line)
	}
	return r, err
}

// defaultProxies are trusted if a Format names none.
var defaultProxies = slices.Concat(httpattr.Loopback, httpattr.Private)

func (f *Format) proxies() httpattr.Proxies {
	if f.Proxies == nil {
		return defaultProxies
	}
	return f.Proxies
}

// client finds the client among the addresses of a line: those that stand for it in the
// order of the line, the last one the peer's, and the list that proxies wrote, "" for
// none.
func (f *Format) client(r *Record, addrs []netip.Addr, forwarded string) {
	if len(addrs) == 0 {
		return
	}
	proxies := f.proxies()
	peer := addrs[len(addrs)-1]
	r.Request.Client = peer
	if f.Client == ClientPeer {
		return
	}
	fields := []string{forwarded}
	for _, addr := range addrs[:len(addrs)-1] {
		fields = append(fields, addr.String())
	}
	if f.Client == ClientForwarded {
		proxies = append(httpattr.Proxies{netip.PrefixFrom(peer, peer.BitLen())}, proxies...)
	}
	r.Request.Client = httpattr.Client(peer, fields, proxies)
	r.Behind = r.Request.Client != peer
	if named, ok := httpattr.ParseAddr(strings.TrimSpace(forwarded[strings.LastIndexByte(forwarded, ',')+1:])); ok {
		r.Doubted = !r.Behind && named != peer && !proxies.Contains(peer)
	}
}

// request takes in a request line. One that is not of HTTP has neither method nor target.
func (r *Record) request(line string) {
	method, target, ok := strings.Cut(line, " ")
	if !ok || !isMethod(method) {
		return
	}
	// A target may have blanks that it should not have; the version is what follows the last one.
	if i := strings.LastIndex(target, " HTTP/"); i >= 0 {
		target = target[:i]
	}
	r.setTarget(method, strings.TrimSpace(target))
}

// isMethod reports whether s looks like a method of HTTP.
func isMethod(s string) bool {
	return s != "" && len(s) <= 32 && strings.Trim(s, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz-_") == ""
}

// setTarget takes in a request's method and target, and the host if the target has it.
func (r *Record) setTarget(method, target string) {
	r.Request.Method, r.Request.Target = method, target
	if _, rest, ok := strings.Cut(target, "://"); ok && target[0] != '/' {
		if i := strings.IndexAny(rest, "/?#"); i >= 0 {
			rest = rest[:i]
		}
		r.Request.Host = rest
	}
}

// setStatus takes in a status, unless it is none.
func (r *Record) setStatus(s string) {
	switch {
	case s == "" || s == "-":
	case len(s) == 3 && strings.Trim(s, "0123456789") == "":
		r.Status = s
	default:
		r.flaw(fmt.Sprintf("status: %.20q is not three digits", s))
	}
}

// flaw notes what was left out, the first of it.
func (r *Record) flaw(what string) {
	if r.Flaw == "" {
		r.Flaw = what
	}
}
