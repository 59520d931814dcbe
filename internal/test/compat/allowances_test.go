//go:build slow

package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/weir-io/weir/internal/test/process"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// allowancesScene has the data directory n1 of a node that has played beforeRecording, and has then stopped in order.
var allowancesScene = scene{name: "allowances"}

const crawlPolicies = `domain: crawl
policies:
  - {name: pace, key: [site], limits: [{algorithm: token_bucket, rate: 1/2m, burst: 1}]}
  - {name: pages, key: [client], meter: true, limits: [{algorithm: fixed_window, rate: 5000/month}]}
`

var beforeRecording = []step{
	clients("set api subscriber --tier pro --start 2030-12-15T11:59:00Z"),
	use("subscriber", "chat", 100),
	at("2031-01-16 12:00"),
	use("subscriber", "chat", 30),
	clients("set api subscriber --start 2031-01-15T11:59:00Z"), // a renewal, which begins no period
	importPages("3800 left"),
	clients("grant api gifted plan/budget 2000 --id gift --until 2031-01-18"),
	use("gifted", "chat", 6000),
	at("2031-01-17 12:00"),
	{name: "turns for the next eight minutes", do: func(s *seller) string {
		for range 5 {
			s.bookTurn()
		}
		return ""
	}},
}

// afterRecording gets these amounts only from a node that has read all that beforeRecording has stored.
var afterRecording = []step{
	{name: "a turn at a higher rate", want: "behind the booked turns: true", do: func(s *seller) string {
		s.apply(change{Domain: "crawl", Text: strings.Replace(crawlPolicies, "1/2m", "1/1s", 1)})
		return fmt.Sprint("behind the booked turns: ", s.bookTurn().GetWait() > 60) // mere debt would last 5 s
	}},
	at("2031-01-20 12:00"),
	clients("set api subscriber --start 2031-01-15T11:59:00Z"),
	clients("set api subscriber --start 2030-12-15T11:59:00Z"),
	left("subscriber", "chat", 19970),
	clients("grant api gifted plan/budget 400 --id payment-1"),
	left("gifted", "chat", 400),
	importPages("3800 left"),
	at("2031-02-02 12:00"),
	importPages("5000 left"), // only the mark in the record keeps a new period from counting them
	billedOverHTTP("closed", "gifted 2031-01-01..2031-01-31 6000, subscriber 2030-12-15..2031-01-14 100"),
}

func (s *seller) bookTurn() *weirv1.CheckResponse {
	site := []*weirv1.Attribute{{Key: "site", Value: "a"}}
	s.awaitExact(&weirv1.CheckRequest{Domain: "crawl", Attributes: site})
	return s.check(&weirv1.CheckRequest{Domain: "crawl", Attributes: site, MaxWait: 600})
}

// importPages imports a client that has used 1,200 pages, and expects what it has left.
func importPages(want string) step {
	return step{name: "an import", want: want, do: func(s *seller) string {
		peek := &weirv1.CheckRequest{Domain: "crawl", Attributes: []*weirv1.Attribute{{Key: "client", Value: "acme"}}, Peek: true}
		s.awaitExact(peek)
		sheet := filepath.Join(s.t.TempDir(), "customers.csv")
		must(s.t, os.WriteFile(sheet, []byte("domain,id,used\ncrawl,acme,1200\n"), 0o600))
		run(s.t, "", s.binary, "clients", "apply", "-f", sheet, "--addr", s.GRPC)
		return fmt.Sprint(s.check(peek).GetRemaining(), " left")
	}}
}

// recordAllowances stores a node of a release that has a known start, an import, a grant with an end, and a queue of
// turns. The release then plays afterRecording itself, which shows that those amounts are its own.
func recordAllowances(t *testing.T, r release) {
	program := r.clockedNode(t)
	s := newSeller(t, r, program)
	s.apply(change{Domain: "crawl", Text: crawlPolicies})
	s.play(beforeRecording)
	process.Stop(syscall.SIGTERM, s.server)
	rec := recorder{s.server, recording{Time: s.now}}
	rec.pack(filepath.Dir(s.Dir), r.testdata(allowancesScene.name+".tar.gz"))
	allowancesScene.resume(t, r, r, program).play(afterRecording)
}

func TestAllowancesStay(t *testing.T) {
	t.Parallel()
	program := thisTree.clockedNode(t)
	forReleases(t, "allowances", func(t *testing.T, r release) {
		allowancesScene.resume(t, r, thisTree, program).play(afterRecording)
	})
}
