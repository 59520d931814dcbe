package client_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/test/bubble"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestRoutesWithoutAnAnswer(t *testing.T) { bubble.Run(t, testRoutesWithoutAnAnswer) }

func testRoutesWithoutAnAnswer(t *testing.T) {
	const rest = ", group: g, key: [client], limits: [{name: l, algorithm: sliding_log, rate: 100/h}]}\n"
	o := newOutage(t)
	o.cluster.Apply(o.node, "domain: routes\npolicies:\n"+
		"- {name: search, id: api, routes: ['GET /search']"+rest+
		"- {name: upload, id: api, routes: ['POST /upload']"+rest+
		"- {name: login, routes: ['POST /login', '/reset']"+rest+
		"- {name: others"+rest)
	policyOf := func(line string) string {
		method, path, _ := strings.Cut(line, " ")
		v, err := o.local.Check(t.Context(), client.Request{Domain: "routes", Attributes: []client.Attribute{
			{Key: "client", Value: "ann"}, {Key: "method", Value: method}, {Key: "path", Value: path},
		}})
		if err != nil {
			t.Fatal(err)
		}
		return v.Policy
	}
	for _, line := range []string{"GET /search", "POST /upload", "POST /login", "GET /reset", "GET /login"} {
		policyOf(line)
	}
	o.cut(true)
	for line, want := range map[string]string{
		// One policy for each method is exact.
		"GET /search": "search", "POST /upload": "upload", "POST /search": "others", "GET /upload": "others",
		// A verdict on one route does not make the client forget another.
		"POST /login": "login", "POST /LOGIN/": "login", "PUT /reset": "login",
		// A verdict has shown that the policy does not cover it.
		"GET /login": "others",
	} {
		if got := policyOf(line); got != want {
			t.Errorf("%s: the policy is %q, want %q", line, got, want)
		}
	}
}

func TestRoutesWithSeveralMethodsWithoutAnAnswer(t *testing.T) {
	bubble.Run(t, testRoutesWithSeveralMethodsWithoutAnAnswer)
}

func testRoutesWithSeveralMethodsWithoutAnAnswer(t *testing.T) {
	limit := func(rate string) string {
		return ", group: g, key: [client], limits: [{name: l, algorithm: sliding_log, rate: " + rate + "}]}\n"
	}
	o := newOutage(t)
	o.cluster.Apply(o.node, "domain: routes\npolicies:\n"+
		"- {name: lax, routes: ['GET /search', 'POST /upload']"+limit("1000/h")+
		"- {name: strict, routes: ['POST /login', 'GET /keys/*', '/reset']"+limit("50/h")+
		"- {name: purge, routes: ['DELETE /cache']"+limit("1000/h")+
		"- {name: others"+limit("100/h"))
	policyOf := func(caller, line string) string {
		method, path, _ := strings.Cut(line, " ")
		v, err := o.local.Check(t.Context(), client.Request{Domain: "routes", Attributes: []client.Attribute{
			{Key: "client", Value: caller}, {Key: "method", Value: method}, {Key: "path", Value: path},
		}})
		if err != nil {
			t.Fatal(err)
		}
		return v.Policy
	}
	for _, line := range []string{"GET /search", "POST /login", " /cache", "GET /"} {
		policyOf("ann", line)
	}
	o.cut(true)
	for _, caller := range []string{"ann", "new"} {
		for line, want := range map[string]string{
			"GET /search": "lax", "HEAD /search": "lax", "POST /upload;v=1": "lax",
			"POST /search": "others", "GET /upload": "others", "PUT /upload": "others",
			"POST /LOGIN/": "strict", "GET /keys/7": "strict", "GET /reset": "strict", "PUT /reset": "strict", " /login": "strict",
			"GET /login": "others", "PUT /keys/7": "others",
			"DELETE /cache": "purge", " /cache": "purge", "GET /cache": "others",
		} {
			if got := policyOf(caller, line); got != want {
				t.Errorf("%s of %s: the policy is %q, want %q", line, caller, got, want)
			}
		}
	}
}

func TestExemptionByMethodNeedsAMethodWithoutAnAnswer(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		o := newOutage(t)
		o.cluster.Apply(o.node, "domain: routes\npolicies:\n"+
			"- {name: free, group: g, routes: ['GET /a', '/b'], key: [client], limits: unlimited}\n"+
			"- {name: others, group: g, routes: ['/**'], key: [client], limits: [{algorithm: sliding_log, rate: 100/h}]}\n")
		for _, isCut := range []bool{false, true} {
			o.cut(isCut)
			for _, path := range []string{"/b", "/a"} {
				v, err := o.local.Check(t.Context(), client.Request{Domain: "routes", Attributes: []client.Attribute{
					{Key: "client", Value: "ann"}, {Key: "path", Value: path},
				}})
				if err != nil || (v.Policy == "others") != (path == "/a") {
					t.Errorf("%s, cut %t: the policy is %q (%v), want others for /a alone", path, isCut, v.Policy, err)
				}
			}
		}
	})
}

// The routes of a policy have different ranks, so another policy of the group may rank between them.
func TestDrawnRoutesRankAsAtANode(t *testing.T) { bubble.Run(t, testDrawnRoutesRankAsAtANode) }

func testDrawnRoutesRankAsAtANode(t *testing.T) {
	o, random := newOutage(t), rand.New(rand.NewPCG(1, 0))
	type ask struct{ domain, method, path string }
	policyOf := func(a ask) string {
		v, err := o.local.Check(t.Context(), client.Request{Domain: a.domain, Attributes: []client.Attribute{
			{Key: "client", Value: "ann"}, {Key: "method", Value: a.method}, {Key: "path", Value: a.path},
		}})
		if err != nil {
			t.Fatal(err)
		}
		return v.Policy
	}
	documents, atNode := map[string]string{}, map[ask]string{}
	for len(documents) < 30 {
		domain := fmt.Sprint("drawn", len(documents))
		text := drawRoutes(random, domain)
		_, err := o.node.Admin.ApplyPolicies(t.Context(), &weirv1.ApplyPoliciesRequest{Documents: []*weirv1.Document{{Text: text}}})
		isReason := func(reason string) bool { return strings.Contains(err.Error(), reason) }
		if err != nil && slices.ContainsFunc([]string{"ties with policy", "never applies", "exempts nothing"}, isReason) {
			continue
		} else if err != nil {
			t.Fatal(err)
		}
		documents[domain] = text
		for _, method := range []string{"GET", "HEAD", "POST", "PUT"} {
			for _, path := range []string{"/", "/graphql", "/v1/a", "/v1/orders/7", "/v1/orders/new", "/v1/static/a/b"} {
				a := ask{domain, method, path}
				atNode[a] = policyOf(a)
			}
		}
	}
	o.cut(true)
	for a, want := range atNode {
		if got := policyOf(a); got != want {
			t.Fatalf("%s %s: the policy is %q, and %q at the node, with\n%s", a.method, a.path, got, want, documents[a.domain])
		}
	}
}

// drawRoutes returns a document with one group of four policies, of which one is unlimited.
func drawRoutes(random *rand.Rand, domain string) string {
	methods := []string{"", "", "GET ", "POST "}
	paths := []string{"/**", "/graphql", "/v1/**", "/v1/*", "/v1/orders/*", "/v1/{kind}/:id", "/v1/orders/new", "/v1/static/**"}
	document := "domain: " + domain + "\npolicies:\n"
	for _, name := range []string{"a", "b", "c", "free"} {
		var routes []string
		for _, at := range random.Perm(len(paths))[:1+random.IntN(3)] {
			routes = append(routes, "'"+methods[random.IntN(len(methods))]+paths[at]+"'")
		}
		limits := "[{algorithm: sliding_log, rate: 100/h}]"
		if name == "free" {
			limits = "unlimited"
		}
		document += fmt.Sprintf("- {name: %s, group: g, routes: [%s], key: [client], limits: %s}\n", name, strings.Join(routes, ", "), limits)
	}
	return document
}

// Of two metered routes that differ only in spelling, a node applies the one that matches as written.
func TestMeteredSpellingsWithoutAnAnswer(t *testing.T) {
	bubble.Run(t, testMeteredSpellingsWithoutAnAnswer)
}

func testMeteredSpellingsWithoutAnAnswer(t *testing.T) {
	const rest = "], group: g, key: [client], meter: true, limits: [{algorithm: fixed_window, rate: 100/d}]}\n"
	o := newOutage(t)
	o.cluster.Apply(o.node, "domain: routes\npolicies:\n"+
		"- {name: plain, routes: [/items"+rest+"- {name: slash, routes: [/items/"+rest+"- {name: capital, routes: [/Items"+rest)
	meet(t, o.local, "routes")
	for _, isCut := range []bool{false, true} {
		o.cut(isCut)
		for _, c := range []struct{ path, want string }{{"/Items", "capital"}, {"/items", "plain"}, {"/items/", "slash"}} {
			v, err := o.local.Check(t.Context(), client.Request{Domain: "routes", Attributes: []client.Attribute{
				{Key: "client", Value: "ann"}, {Key: "path", Value: c.path},
			}})
			if err != nil || v.Policy != c.want {
				t.Errorf("%s, cut %t: the policy is %q (%v), want %q", c.path, isCut, v.Policy, err, c.want)
			}
		}
	}
}
