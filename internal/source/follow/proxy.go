package follow

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/reserved"
	"github.com/weir-io/weir/internal/attribute/route"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/finding"
	"github.com/weir-io/weir/internal/policy/pattern"
)

// A Proxy describes the checks of a proxy that runs in the node's process. The zero Proxy stands for none.
type Proxy struct {
	// Domain, unless it is empty, must have a document in the files. The proxy would otherwise limit nothing.
	Domain string
	// Attributes has all attributes that its checks can have.
	Attributes []string
	// BodyAttributes are those of Attributes that only checks of BodyRoutes have. The routes are written as for --read-body.
	BodyAttributes, BodyRoutes []string
	// NoAddress, unless it is empty, says why the proxy does not know the addresses of its clients, and what to do.
	NoAddress string
	// HasGeo is set if its node has a geographic database.
	HasGeo bool
}

// checkDomain returns an error if the documents of a path lack the proxy's domain.
func (p Proxy) checkDomain(path string, docs []*document.Document) error {
	if p.Domain == "" || slices.ContainsFunc(docs, func(d *document.Document) bool { return d.Domain == p.Domain }) {
		return nil
	}
	return fmt.Errorf("this proxy uses the domain %s, which is no longer in %s: to use another domain, restart the proxy", p.Domain, path)
}

// checkValues returns an error if the document of the proxy's domain names a path or host that no HTTP request has.
func (p Proxy) checkValues(docs []*document.Document) error {
	for _, d := range docs {
		if p.exists() && d.Domain == p.Domain {
			return d.NotOfHTTP.Err()
		}
	}
	return nil
}

// checkAddress returns an error if a document depends on the client's address, and the proxy does not know that.
func (p Proxy) checkAddress(docs []*document.Document) error {
	for _, d := range docs {
		if p.NoAddress == "" || !p.uses(d) {
			continue
		}
		if reserved.ByAddress(d.ClientAttribute) {
			return fmt.Errorf("%s names its clients by %s, but %s", d.File, d.ClientAttribute, p.NoAddress)
		}
		for i := range d.Policies {
			names := attributesOf(&d.Policies[i])
			if at := slices.IndexFunc(names, reserved.ByAddress); at >= 0 && d.Policies[i].Mode != document.Off {
				return fmt.Errorf("%s: policy %s uses %s, but %s", d.File, d.Policies[i].Name, names[at], p.NoAddress)
			}
		}
	}
	return nil
}

func (p Proxy) exists() bool { return p.Attributes != nil }

// uses reports whether the proxy's checks meet the policies of a document.
func (p Proxy) uses(d *document.Document) bool {
	return p.exists() && (p.Domain == "" || d.Domain == p.Domain || d.Domain == document.Global)
}

// withoutEffect returns the warnings on the proxy's exemptions and routes that have no effect.
func (p Proxy) withoutEffect(compiled *policy.Snapshot, docs []*document.Document) (all []string) {
	for _, d := range docs {
		if !p.uses(d) {
			continue
		}
		for _, f := range compiled.Findings(d.Domain) {
			if f.Kind == finding.NoEffect {
				all = append(all, f.String())
			}
		}
	}
	return all
}

// An unsentAttribute is an attribute that policies look at, and that no check of the proxy has.
type unsentAttribute struct{ name, warning string }

// unsent returns each such attribute once, with the first policy that names it. In the proxy's own domain, such an attribute
// is an error, unless its policy is off. A document for all domains may have other callers.
func (p Proxy) unsent(docs []*document.Document) (all []unsentAttribute, err error) {
	var problems document.Problems
	refused := map[string]bool{}
	client, seen := document.DefaultClientAttribute, map[string]bool{}
	for _, d := range docs {
		if p.uses(d) && d.ClientAttribute != "" && (d.Domain != document.Global || client == document.DefaultClientAttribute) {
			client = d.ClientAttribute
		}
	}
	for _, d := range docs {
		for i := 0; i < len(d.Policies) && p.uses(d); i++ {
			of := &d.Policies[i]
			isError := d.Domain == p.Domain && of.Mode != document.Off
			for _, name := range attributesOf(of) {
				if refused[name] || (seen[name] && !isError) {
					continue
				}
				switch why := cmp.Or(p.whyUnsent(name, client), p.whyUnread(name, of)); {
				case why == "":
				case isError:
					refused[name] = true
					problems = append(problems, document.Problem{
						File: d.File, Line: of.Line, Column: of.Column, Message: fmt.Sprintf("policy %s %s", of.Name, why),
					})
				default:
					seen[name] = true
					all = append(all, unsentAttribute{name, fmt.Sprintf("%s: policy %s %s", d.File, of.Name, why)})
				}
			}
		}
	}
	return all, problems.Err()
}

// whyUnsent says why no check has an attribute, "" if one can have it. client is the attribute that names a client's record.
func (p Proxy) whyUnsent(name, client string) string {
	sends := func(name string) bool { return slices.Contains(p.Attributes, name) }
	switch {
	case sends(name), strings.HasPrefix(name, "weir."): // the proxy makes those from the path
	case reserved.OfAgent(name) && !sends("user_agent"):
		return "needs user_agent for " + name + ", and this proxy never sends it: add --attribute user_agent=header:User-Agent"
	case reserved.OfClient(name) && !sends(client):
		return fmt.Sprintf("needs %s for %s, and this proxy never sends it: add it with --attribute, or name another in the field clients", client, name)
	case reserved.OfPlace(name) && !p.HasGeo:
		return fmt.Sprintf("needs %s, and this proxy has no source of it: set geo_db in the file of --config, or add it with --attribute", name)
	case !reserved.Name(name):
		return fmt.Sprintf("names the attribute %s, which this proxy never sends: use one of %s, or add it with --attribute",
			name, strings.Join(p.Attributes, ", "))
	}
	return ""
}

// whyUnread names a route of a policy on which an attribute is always missing, because the proxy reads no body there.
// It returns "" if there is none.
func (p Proxy) whyUnread(name string, of *document.Policy) string {
	if !slices.Contains(p.BodyAttributes, name) || len(p.BodyRoutes) == 0 {
		return ""
	}
	routes := slices.Clone(of.Routes)
	for _, c := range of.Match {
		for i := 0; c.Attribute == httpattr.NamePath && c.Kind != pattern.Named && i < len(c.Values); i++ {
			if r, err := route.New("", c.Values[i]); err == nil && strings.HasPrefix(c.Values[i], "/") {
				routes = append(routes, r)
			}
		}
	}
	for i := range routes {
		if !slices.ContainsFunc(p.BodyRoutes, func(read string) bool { return mayRead(read, &routes[i]) }) {
			return fmt.Sprintf("needs %s from the body, which this proxy does not read on one of its routes: add --read-body '%s'", name, &routes[i])
		}
	}
	return ""
}

// overlapSteps bounds the work of comparing two routes.
const overlapSteps = 10_000

// mayRead reports whether a route of --read-body can share a request with a policy's route. If unsure, it returns true.
func mayRead(text string, r *route.Route) bool {
	method, path, err := route.Split(text)
	if err != nil {
		return true
	}
	read, err := route.New(method, path)
	if err != nil {
		return true
	}
	steps := overlapSteps
	sharesMethod := r.Method == "" || route.HasMethod(method, r.Method)
	return sharesMethod && (read.Folded.Overlaps(&r.Folded, &steps) || read.Path.Overlaps(&r.Path, &steps) || steps < 0)
}

// warnProxy logs the warnings on the files that a proxy has just read. It does so also if the log has those policies already.
func (f *Follower) warnProxy() {
	if !f.cfg.Proxy.exists() {
		return
	}
	good := f.now.good
	for _, w := range good.warnings {
		f.log.Warn(finding.Message, "warning", w, condition.Event)
	}
	f.publish()
	for _, a := range good.unsent {
		f.log.Warn(finding.Message, "attribute", a.name, "warning", a.warning, condition.While(func() bool { return f.view.Load().good == good }), condition.Note)
	}
}

// attributesOf returns the attributes in a policy's key and conditions.
func attributesOf(p *document.Policy) (names []string) {
	for _, part := range p.Key {
		names = append(names, part.Source())
	}
	for i := range p.Match {
		names = append(names, p.Match[i].Attribute)
	}
	if p.When != nil {
		names = append(names, p.When.Names()...)
	}
	if p.LeaveFree != nil {
		names = append(names, p.LeaveFree.When.Names()...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}
