//go:build slow

package compat

import (
	"encoding/csv"
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
	"github.com/weir-io/weir/internal/test/volume"
)

// clockedNode builds testdata/clockednode with the packages of the release, and returns its path. The binary of a release
// has no way to set its clock. A build with the tag faultinject has one, but would compile most of the release again.
func (r release) clockedNode(t *testing.T) string {
	t.Helper()
	return r.program(t, "clockednode")
}

// program builds the command in a folder of testdata with the packages of the release, and returns its path.
func (r release) program(t *testing.T, name string) string {
	t.Helper()
	source, err := filepath.Abs(filepath.Join("testdata", name, "main.go"))
	must(t, err)
	program := filepath.Join(t.TempDir(), name)
	run(t, r.tree(t), "go", "build", "-ldflags=-s -w", "-o", program, source)
	return program
}

// isBefore reports whether the release is older than another, which may be "" or have no line in releases.txt yet.
func (r release) isBefore(t *testing.T, other release) bool {
	if r == thisTree || other == "" {
		return false
	}
	all := releasesWith(t, "")
	return !slices.Contains(all[:slices.Index(all, r)+1], other)
}

// A seller has one node of a release with the policies in plans, and uses that release's commands.
type seller struct {
	*server
	release release
	binary  string
	// clock is the server that sets the node's clock, and now is the time that it was last set to.
	clock *server
	now   time.Time
}

// newSeller starts a program that [release.clockedNode] has built.
func newSeller(t *testing.T, r release, program string) *seller {
	s := startSeller(t, r, program, volume.InMemory(t), storyTime(t, storiesBegin))
	s.apply(change{Domain: "api", Text: plans})
	return s
}

// startSeller starts the program on the data directory n1 in dir, and changes no policy.
func startSeller(t *testing.T, r release, program, dir string, now time.Time) *seller {
	s := &seller{release: r, binary: r.binary(t), now: now}
	s.clock = &server{Node: &process.Node{HTTP: process.Addr(t)}, t: t, caller: new(caller)}
	n := process.Cluster(t, dir, 1, "--clock-addr", s.clock.HTTP, "--now", s.now.Format(time.RFC3339))[0]
	s.server = &server{Node: n, t: t, caller: new(caller)}
	start(program, s.server)
	s.AwaitListener(t, s.clock.HTTP)
	return s
}

// resume starts the program of one release on the seller's data directory that another release has recorded.
func (s scene) resume(t *testing.T, recorded, running release, program string) *seller {
	dir, rec := s.unpack(t, recorded)
	upgradeInPlace(t, filepath.Join(dir, "n1"))
	return startSeller(t, running, program, dir, rec.Time.Add(time.Minute))
}

func storyTime(t *testing.T, text string) time.Time {
	parsed, err := time.Parse(time.DateTime, text+":00")
	must(t, err)
	return parsed
}

func (s *seller) setClock(now time.Time) {
	s.now = now
	s.clock.text(http.MethodPut, "/?now="+now.Format(time.RFC3339))
	s.awaitExact(buying("nobody", "chat", 1))
}

// text returns the body of a request that must succeed.
func (p *server) text(method, path string) string {
	r, body, err := p.request(method, path)
	must(p.t, err)
	if r.StatusCode != http.StatusOK {
		p.t.Fatalf("%s %s: %s: %s", method, path, r.Status, body)
	}
	return body
}

// billing returns the amounts that `weir billing` prints. If the command says that it waits, five minutes pass.
func (s *seller) billing(flags ...string) string {
	var printed strings.Builder
	cmd := exec.Command(s.binary, append([]string{"billing", "--addr", s.GRPC, "--domain", "api"}, flags...)...)
	cmd.Stdout = &printed
	p := process.Launch(s.t, cmd)
	waits := func() bool { return strings.Contains(p.Logged(), "waiting") }
	poll.Eventually(s.t, "weir billing to end or to wait", poll.True(func() bool { return p.Ended() || waits() }))
	if waits() {
		s.setClock(s.now.Add(5 * time.Minute))
	}
	must(s.t, p.Wait())
	return s.amountsOf(printed.String())
}

// amountsOf returns the account, the days and the use of each row of a bill in CSV.
func (s *seller) amountsOf(bill string) string {
	lines, err := csv.NewReader(strings.NewReader(bill)).ReadAll()
	must(s.t, err)
	var rows []string
	for _, line := range lines[1:] {
		cell := func(column string) string { return line[slices.Index(lines[0], column)] }
		rows = append(rows, fmt.Sprintf("%s %s..%s %s", cell("account"), cell("from"), cell("to"), cell("used")))
	}
	return strings.Join(rows, ", ")
}

// A step is one action of a seller, which may result in amounts.
type step struct {
	name string
	do   func(*seller) (amounts string)
	// want is what this tree gets. So does every release that has no entry in exceptions.
	want       string
	exceptions map[release]string
}

// except returns the step with the other amounts that a release gets.
func (s step) except(r release, amounts string) step {
	if s.exceptions == nil {
		s.exceptions = map[release]string{}
	}
	s.exceptions[r] = amounts
	return s
}

func (s *seller) play(steps []step) {
	for i, step := range steps {
		want, differs := step.exceptions[s.release]
		if !differs {
			want = step.want
		}
		if got := step.do(s); got != want {
			s.t.Errorf("step %d, %s at %s: got %q, want %q", i+1, step.name, s.now.Format(time.DateTime), got, want)
		}
	}
}

// at sets the clock to a later time.
func at(text string) step {
	return step{name: "setting the clock", do: func(s *seller) string {
		s.setClock(storyTime(s.t, text))
		return ""
	}}
}

// clients runs a subcommand of `weir clients`.
func clients(line string) step {
	return step{name: "weir clients " + line, do: func(s *seller) string {
		s.clients(s.binary, "%s", line)
		return ""
	}}
}

// use lets a client spend credits that it must have.
func use(client, product string, credits int) step {
	return step{name: "a check of " + client, want: "allowed: true", do: func(s *seller) string {
		request := buying(client, product, credits)
		s.awaitExact(request)
		return fmt.Sprint("allowed: ", s.check(request).GetAllowed())
	}}
}

// left expects what remains of a client's limit for a product.
func left(client, product string, want int) step {
	return step{name: "what " + client + " has left", want: fmt.Sprint(want), do: func(s *seller) string {
		s.awaitExact(buying(client, product, 1))
		got, err := s.left(client, product)
		must(s.t, err)
		return fmt.Sprint(got)
	}}
}

// billedByCommand expects the rows of `weir billing --period`.
func billedByCommand(period, want string) step {
	return step{name: "weir billing --period " + period, want: want, do: func(s *seller) string {
		return s.billing("--period", period)
	}}
}

// billedSince expects the rows of `weir billing --since`.
func billedSince(since, want string) step {
	return step{name: "weir billing --since " + since, want: want, do: func(s *seller) string {
		return s.billing("--since", since)
	}}
}

// billedOverHTTP expects the rows of GET /v1/billing.
func billedOverHTTP(period, want string) step {
	path := "/v1/billing?domain=api&format=csv&period=" + period
	return step{name: "GET " + path, want: want, do: func(s *seller) string {
		return s.amountsOf(s.text(http.MethodGet, path))
	}}
}
