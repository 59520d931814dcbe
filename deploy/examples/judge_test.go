//go:build slow && unix

package examples

import (
	"bufio"
	"context"
	"encoding/hex"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"net"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weir-io/weir/client"
)

var (
	spellingCount = flag.Int("spellings", 0, "how many spellings each router gets, behind each proxy and middleware; 0 skips the test")
	spellingSeed  = flag.Uint64("seed", 0, "the seed of the spellings")
)

// A judge sends spellings to routers, and asks a node whether those that they serve were counted.
type judge struct {
	*site
	weir      *client.Client
	spellings []spelling
	// sent has the spelling of the request that had each key.
	sent map[string]spelling
}

// newJudge returns a judge that asks the node at a gRPC address.
func newJudge(t *testing.T, s *site, node string) *judge {
	s.withoutTimeouts()
	weir := must(client.New([]string{node}, client.WithTimeout(time.Minute)))
	t.Cleanup(func() { _ = weir.Close() })
	return &judge{site: s, weir: weir, spellings: generate(*spellingSeed, *spellingCount), sent: map[string]spelling{}}
}

// If a router serves a handler with a key, every policy for the handler's usual request must have counted that key.
// Spellings that it serves as one project must share a count.
// And no proxy refuses a request for its path, unless that is in the list of [mayBeRefused].
func TestServedSpellingsAreCounted(t *testing.T) {
	if *spellingCount == 0 {
		t.Skip("make spellings runs this test")
	}
	s := newSite(t, 1, guidesPolicies(t)+segmentPolicy)
	j := newJudge(t, s, s.cluster.Nodes[0].Addresses().GRPC)
	for name := range handlers {
		if len(j.uncounted(name, "never-sent")) < 2 {
			t.Fatalf("the manual has no policies for the handler %s", name)
		}
	}
	forwarded := j.forward(t)
	for _, r := range routers {
		t.Run(r.name, func(t *testing.T) {
			addr, unrouted := r.start(t, j, ""), map[passed]bool{}
			for _, front := range slices.Sorted(maps.Keys(forwarded)) {
				t.Run(front, func(t *testing.T) {
					j.wantCounted(t, j.replay(t, addr, forwarded[front], unrouted), front != tokenFront)
				})
			}
			for _, limiter := range r.limiters {
				t.Run(limiter, func(t *testing.T) { j.wantCounted(t, sendAll(t, r.start(t, j, limiter), j.requests()), true) })
			}
		})
	}
}

// forward sends the spellings to each proxy, and returns the requests that it has passed on.
func (j *judge) forward(t *testing.T) map[string][]string {
	forwarded := map[string][]string{}
	t.Run("proxies", func(t *testing.T) {
		for name, start := range fronts {
			service, ran := new(recorder), false
			t.Run(name, func(t *testing.T) {
				j.wantServed(t, sendAll(t, start(t, service.before(t, *j.site), true), j.requests()))
				ran = true
			})
			if ran {
				forwarded[name] = service.heads
			}
		}
	})
	return forwarded
}

// mayBeRefused reports whether weir may refuse a target. It is written from the manual, and shares no code with weir.
func mayBeRefused(target string) bool {
	path, _, _ := strings.Cut(target, "?")
	decoded, err := url.PathUnescape(path)
	decoded = strings.ReplaceAll(decoded, `\`, "/")
	for _, c := range []struct{ text, pattern string }{
		{path, `^([^/]|$)`},         // the target is not a path
		{target, `[^!-~]`},          // a space, a control character or a byte beyond ASCII is not escaped
		{path, `[\\#]`},             // a backslash or a # is not escaped
		{path, `(?i);[^/]*%2f`},     // a parameter has an escaped slash
		{decoded, `/\.\.?([;/]|$)`}, // a dot segment
		{decoded, `/;[^/]*/`},       // a segment has only parameters
	} {
		if regexp.MustCompile(c.pattern).MatchString(c.text) {
			return true
		}
	}
	hasReadings := regexp.MustCompile(`(?i)^//|%2f|%5c|%0a$`).MatchString(path)
	return err != nil || (hasReadings && len(path) > 2048)
}

// wantServed checks the heads of a proxy's responses to the spellings. Each key is new, so 429 is a refusal too.
func (j *judge) wantServed(t *testing.T, responses []string) {
	var faults []string
	refused, compared := 0, 0
	for i, s := range j.spellings {
		if s.fields != keyField || s.host != home.host || (s.method != "GET" && s.method != "POST") {
			continue
		}
		compared++
		// A proxy also refuses requests by itself, but not with a problem document.
		isProblem := strings.Contains(responses[i], "application/problem+json")
		if !strings.HasPrefix(responses[i], "HTTP/1.1 429") && (!strings.HasPrefix(responses[i], "HTTP/1.1 400") || !isProblem) {
			continue
		}
		refused++
		if !mayBeRefused(s.target) {
			faults = append(faults, fmt.Sprintf("%q", longRun.ReplaceAllString(s.target, "<long>")))
		}
	}
	t.Logf("weir refused %d of %d paths", refused, compared)
	if faults != nil {
		t.Errorf("%d were refused without a cause, such as:\n%s", len(faults), strings.Join(faults[:min(len(faults), 30)], "\n"))
	}
}

// A passed is a spelling with the request line that a proxy has made of it.
type passed struct {
	spelling
	line string
}

var keyPattern = regexp.MustCompile(`k\d+k`)

// replay is sendAll for the requests of a proxy. Most spellings differ only in the request line, and get 404. It adds those
// to unrouted, and does not send them again if another proxy has passed on the same line.
func (j *judge) replay(t *testing.T, addr string, heads []string, unrouted map[passed]bool) []string {
	describe := func(head string) passed {
		line, _, _ := strings.Cut(head, " HTTP/1.")
		return passed{j.sent[keyPattern.FindString(head)], line}
	}
	heads = slices.DeleteFunc(slices.Clone(heads), func(head string) bool { return unrouted[describe(head)] })
	responses := sendAll(t, addr, heads)
	for i, response := range responses {
		p := describe(heads[i])
		if p.fields == keyField && p.host == home.host && strings.HasPrefix(response, "HTTP/1.1 404") {
			unrouted[p] = true
		}
	}
	return responses
}

// requests returns the spellings with new keys.
func (j *judge) requests() (all []string) {
	for _, s := range j.spellings {
		key, decoy := fmt.Sprintf("k%dk", len(j.sent)), fmt.Sprintf("d%dd", len(j.sent))
		j.sent[key], j.sent[decoy] = s, s
		all = append(all, strings.ReplaceAll(strings.ReplaceAll(s.String(), "<key>", key), "<decoy>", decoy))
	}
	return all
}

var servedField, longRun = regexp.MustCompile(`(?i)\nX-Served: (\w+)=(\w+)`), regexp.MustCompile(`x{100,}`)

// wantCounted checks the heads of a router's responses. With servesUsual, it must have served the usual spellings.
func (j *judge) wantCounted(t *testing.T, responses []string, servesUsual bool) {
	reportUncounted(t, j.servedUncounted(t, responses, servesUsual))
	reportUncounted(t, j.segmentsUncounted(t, responses, servesUsual))
}

func reportUncounted(t *testing.T, faults []string) {
	if len(faults) > 0 {
		slices.SortFunc(faults, func(a, b string) int { return len(a) - len(b) })
		t.Errorf("%d were not counted, such as:\n%s", len(faults), strings.Join(faults[:min(len(faults), 30)], "\n"))
	}
}

// servedUncounted describes each request that a router has served, and that a policy for its handler has not counted.
func (j *judge) servedUncounted(t *testing.T, responses []string, servesUsual bool) (faults []string) {
	served := map[spelling]bool{}
	for _, response := range responses {
		field := servedField.FindStringSubmatch(response)
		if field == nil {
			continue
		}
		handler, key := field[1], string(must(hex.DecodeString(field[2])))
		s, known := j.sent[key]
		if !known { // a service would refuse this key
			continue
		}
		served[s] = true
		if policies := j.uncounted(handler, key); policies != nil {
			faults = append(faults, fmt.Sprintf("%q reached %s past %v", longRun.ReplaceAllString(s.String(), "<long>"), handler, policies))
		}
	}
	t.Logf("%d of %d requests were served with a key", len(served), len(responses))
	for _, usual := range handlers {
		if servesUsual && !served[usual] {
			t.Errorf("%q was not served", usual)
		}
	}
	return faults
}

// uncounted returns the policies that apply to the usual request for a handler, and have not counted a key.
func (j *judge) uncounted(handler, key string) (policies []string) {
	v := must(j.weir.Check(context.Background(), client.Request{Domain: "site", Peek: true, Attributes: []client.Attribute{
		{Key: "method", Value: handlers[handler].method}, {Key: "path", Value: handlers[handler].target}, {Key: "api_key", Value: key},
	}}))
	for _, limit := range append(v.Others, v.LimitStatus) {
		if limit.Allowed && limit.Policy != bySegment { // that one has a count for each project
			policies = append(policies, limit.Policy)
		}
	}
	return policies
}

// sendAll sends each request on a connection of its own, and returns the heads of the responses.
func sendAll(t *testing.T, addr string, requests []string) []string {
	const clients = 4
	responses := make([]string, len(requests))
	var sending sync.WaitGroup
	for first := range clients {
		sending.Go(func() {
			for i := first; i < len(requests) && !t.Failed(); i += clients {
				responses[i] = sendRaw(t, addr, requests[i])
			}
		})
	}
	sending.Wait()
	return responses
}

func sendRaw(t *testing.T, addr, request string) string {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Error(err)
		return ""
	}
	defer func() { _ = conn.Close() }()
	// A server may close the connection in place of a response, so errors count as refusals.
	_ = conn.(*net.TCPConn).SetLinger(0) // otherwise a long run uses up the ports
	_ = conn.SetDeadline(time.Now().Add(10 * time.Second))
	_, _ = io.WriteString(conn, request)
	head, err := readHead(bufio.NewReader(conn))
	if errors.Is(err, os.ErrDeadlineExceeded) {
		t.Logf("no response to %.200q", request)
	}
	return head
}
