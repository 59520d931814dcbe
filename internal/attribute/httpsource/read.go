package httpsource

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/urlpath"
	"github.com/weir-io/weir/internal/base/bounds"
)

// The causes of refusals that concern neither the path nor one source.
const (
	DifferentHosts urlpath.Cause = "the request names different hosts"
	RepeatedToken  urlpath.Cause = "the field Authorization is repeated"

	pathInHost urlpath.Cause = "the host has a slash, a backslash, a ? or a #"
)

// Read calls add for each attribute of r. The sources must have passed [Check]. Method, Target and Host of base apply
// unless a source replaces them. If Read returns a cause, it has not called add, and the caller must refuse the request.
func (p Parsed) Read(r *http.Request, base httpattr.Request, sources []Source, trusted httpattr.Proxies,
	add func(name, value string),
) urlpath.Cause {
	if cause := methodRefusal(base); cause != "" {
		return cause
	}
	d, cause := p.readSources(r, sources, description{base: base, others: make([]attribute, 0, 8)})
	if cause != "" {
		return cause
	}
	if cause := d.validate(); cause != "" {
		return cause
	}
	field := ClientField(sources)
	d.base.Client = httpattr.ClientIn(httpattr.Peer(r.RemoteAddr), field, r.Header.Values(field), trusted)
	if cause := d.addRawPath(); cause != "" {
		return cause
	}
	d.emit(add)
	return ""
}

// An attribute is one that a source has given.
type attribute struct{ name, value string }

// A description holds what the sources say about one request.
type description struct {
	// base has the method, the target and the host, after sources have replaced them.
	base httpattr.Request
	// host is the value of a source for the host. It takes precedence over the host of a URL in the target.
	host string
	// others holds the attributes that do not come from base.
	others []attribute
	// ends holds what [httpattr.Ends] returns for others.
	ends []attribute
}

func (d *description) has(name string) bool {
	return slices.ContainsFunc(d.others, func(a attribute) bool { return a.name == name })
}

// readSources returns d with the values that the sources have in r.
func (p Parsed) readSources(r *http.Request, sources []Source, d description) (description, urlpath.Cause) {
	for _, s := range sources {
		if s.isConstant() {
			if s.Value != "" {
				d.others = append(d.others, attribute{s.Name, s.fixed()})
			}
			continue
		}
		if s.Name == httpattr.NameClientIP {
			continue
		}
		text, found, cause := p.readSource(r, s, sources)
		if cause != "" {
			return d, cause
		}
		if !found || (d.has(s.Name) && slices.Contains(d.others, attribute{s.Name, httpattr.Value(text)})) {
			continue
		}
		if d.has(s.Name) {
			return d, s.cause("differs from another source of " + s.Name)
		}
		switch s.Name {
		case httpattr.NameMethod:
			d.base.Method = cmp.Or(text, d.base.Method)
		case httpattr.NameHost:
			d.host = text
		case httpattr.NamePath:
			authority := authorityOf(text)
			if strings.ContainsAny(authority, "?#@") { // nginx writes the client's Host there, unchecked
				return d, s.cause("has a URL with a ?, a # or an @ in its host")
			}
			d.base.Target, d.base.Host = cmp.Or(text, d.base.Target), cmp.Or(authority, d.base.Host)
		default:
			d.others = append(d.others, attribute{s.Name, httpattr.Value(text)})
			if name, value, ok := httpattr.Ends(s.Name, text); ok {
				d.ends = append(d.ends, attribute{name, value})
			}
		}
	}
	return d.nameCredentials(sources), ""
}

// readSource returns the value that one of the sources has in r.
func (p Parsed) readSource(r *http.Request, s Source, sources []Source) (text string, found bool, cause urlpath.Cause) {
	var one [1]string
	values, ok := s.values(r, p, sources, one[:0])
	switch {
	case !ok:
		return "", false, s.cause("has a semicolon, a # or a malformed escape")
	case len(values) > 1:
		return "", false, s.cause("is repeated")
	case s.hasAlias(r.Header, values, sources):
		return "", false, s.cause("is sent with other punctuation in its name")
	case len(values) == 0:
		return "", false, ""
	}
	text, fault := s.extract(values[0])
	if fault != "" {
		return "", false, s.cause(fault)
	}
	return text, text != "", "" // otherwise all callers with an empty key would share a bucket
}

// cause returns a sentence about the part of a request that s reads.
func (s Source) cause(predicate string) urlpath.Cause {
	return urlpath.Cause("the " + s.place() + " " + predicate)
}

// validate returns why the target or the host must be refused, or "". It reduces a list of equal hosts to one.
func (d *description) validate() urlpath.Cause {
	if cause := urlpath.Refusal(d.base.Target); cause != "" {
		return cause
	}
	hosts := cmp.Or(d.host, d.base.Host)
	if HidesPath(hosts) {
		return pathInHost
	}
	host, isOne := oneHost(hosts)
	if !isOne && !d.has(httpattr.NameHost) {
		return DifferentHosts
	}
	d.base.Host = host
	return ""
}

// addRawPath adds the path as it was written, if routers read it in several ways. It returns a cause if a check has no
// room for it.
func (d *description) addRawPath() urlpath.Cause {
	if d.has(httpattr.NamePath) { // a fixed value replaces the path
		return ""
	}
	raw, cause := urlpath.Raw(d.base.Target)
	if raw == "" {
		return cause
	}
	count := len(d.others)
	for name := range d.base.Attributes() {
		if !d.has(name) {
			count++
		}
	}
	if count >= bounds.MaxAttributes || d.has(urlpath.RawAttribute) {
		return urlpath.NoRoom
	}
	d.others = append(d.others, attribute{urlpath.RawAttribute, httpattr.PathValue(raw)})
	if name, value, ok := httpattr.Ends(urlpath.RawAttribute, raw); ok {
		d.ends = append(d.ends, attribute{name, value})
	}
	return ""
}

// emit calls add for each attribute. The ends of long values are added as far as a check has room for them.
func (d *description) emit(add func(name, value string)) {
	room := bounds.MaxAttributes - len(d.others)
	for name, value := range d.base.Attributes() {
		if !d.has(name) {
			add(name, value)
			room--
		}
	}
	for _, a := range d.others {
		add(a.name, a.value)
	}
	var added []string
	addEnds := func(name, value string) {
		if len(added) < room && !d.has(name) && !slices.Contains(added, name) {
			added = append(added, name)
			add(name, value)
		}
	}
	for name, value := range d.base.Ends() {
		if !d.has(strings.TrimPrefix(name, httpattr.EndsPrefix)) { // else a fixed value replaces it
			addEnds(name, value)
		}
	}
	for _, a := range d.ends {
		addEnds(a.name, a.value)
	}
}
