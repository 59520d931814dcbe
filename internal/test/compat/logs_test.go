//go:build slow

package compat

import (
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/weir-io/weir/internal/test/process"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// logsScene has the data directory n1 of a node that has played beforeLogs, and has then stopped in order.
var logsScene = scene{name: "logs"}

const logPolicies = `domain: git
policies:
  - {name: hourly, routes: ["/search"], key: [], limits: [{rate: 1000/h}]}
  - {name: repository, routes: ["/{owner}/{repo}/**"], key: [route.owner, route.repo], limits: [{rate: 10/month}]}
`

var beforeLogs = []step{
	at("2030-12-15 12:10"),
	fetch("/search", 300, "700 left"),
	at("2030-12-15 12:40"),
	fetch("/search", 200, "500 left"),
	fetch("/acme/shop/issues", 3, "7 left"),
	clients("set paid blocked" + keyMark + " --access block"),
	clients("grant paid paying" + keyMark + " plan/quota 100 --id payment"),
	{name: "a block list", do: func(s *seller) string {
		line := "lists put paid banned listed" + keyMark + " --of api_key --action block"
		must(s.t, s.caller.command(s.t, s.binary, s.GRPC, strings.Fields(line)...))
		return ""
	}},
	useKey("paying", "allowed: true, 109 left"),
}

// afterLogs gets these results only from a node that has read the times of the hits, the named segments and the digests.
var afterLogs = []step{
	fetch("/acme/shop/pulls", 1, "6 left"),
	fetch("/acme/docs/pulls", 1, "9 left"),
	useKey("paying", "allowed: true, 108 left"),
	useKey("blocked", "allowed: false, 0 left"),
	useKey("listed", "allowed: false, 0 left"),
	at("2030-12-15 13:09"),
	fetch("/search", 1, "499 left"),
	at("2030-12-15 13:12"),
	fetch("/search", 1, "798 left"),
	at("2030-12-15 13:42"),
	fetch("/search", 1, "997 left"),
}

// fetch takes hits for a path in the domain git, and expects what remains of its limit.
func fetch(path string, hits uint32, want string) step {
	return step{name: "GET " + path, want: want, do: func(s *seller) string {
		request := &weirv1.CheckRequest{Domain: "git", Attributes: []*weirv1.Attribute{{Key: "path", Value: path}}, Hits: hits}
		s.awaitExact(request)
		return fmt.Sprint(s.check(request).GetRemaining(), " left")
	}}
}

// useKey checks an API key in the domain paid.
func useKey(key, want string) step {
	request := func(key string) *weirv1.CheckRequest {
		return &weirv1.CheckRequest{Domain: "paid", Attributes: []*weirv1.Attribute{{Key: "api_key", Value: key + keyMark}}}
	}
	return step{name: "a check of the key " + key, want: want, do: func(s *seller) string {
		s.awaitExact(request("paying"))
		v := s.check(request(key))
		return fmt.Sprintf("allowed: %t, %d left", v.GetAllowed(), v.GetRemaining())
	}}
}

// recordLogs stores a node of a release that has a sliding window as a log, a count by named segments, and API keys as
// digests. The release then plays afterLogs itself, which shows that those results are its own.
func recordLogs(t *testing.T, r release) {
	program := r.clockedNode(t)
	s := newSeller(t, r, program)
	s.apply(change{Domain: "git", Text: logPolicies})
	s.apply(change{Domain: "paid", Text: paidByKey})
	s.play(beforeLogs)
	process.Stop(syscall.SIGTERM, s.server)
	must(t, holderOf(s.Dir, keyMark))
	rec := recorder{s.server, recording{Time: s.now}}
	rec.pack(filepath.Dir(s.Dir), r.testdata(logsScene.name+".tar.gz"))
	logsScene.resume(t, r, r, program).play(afterLogs)
}

func TestLogsSegmentsAndDigestsStay(t *testing.T) {
	t.Parallel()
	program := thisTree.clockedNode(t)
	forReleases(t, "logs", func(t *testing.T, r release) { logsScene.resume(t, r, thisTree, program).play(afterLogs) })
}
