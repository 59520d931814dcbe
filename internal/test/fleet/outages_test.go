//go:build slow

package fleet

import (
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/bubble"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const loginsDocument = `domain: logins
policies:
  - {name: unnamed, key: [unnamed], limits: [{algorithm: token_bucket, rate: 75/m, burst: 5}]}
  - {name: balanced, key: [balanced], partition_mode: balanced, limits: [{algorithm: token_bucket, rate: 75/m, burst: 5}]}
  - {name: closed, key: [closed], fail_mode: closed, limits: [{algorithm: token_bucket, rate: 75/m, burst: 5}]}
`

// callers sends one check per second for each of 20 users of a policy in loginsDocument, or of the same limit in code. That is
// 80 % of their rate. The checks go to the running machines in turn, and are not repeated.
func (f *statelessFleet) callers(policy string) (counts *tally, stop func()) {
	counts = new(tally)
	ask := func(m *machine, user string) {
		request := apitest.Request("logins", policy, user)
		if policy == "inline" {
			request = &weirv1.CheckRequest{Domain: "code", Limit: &weirv1.InlineLimit{
				Name: "login", Key: []byte(user), Algorithm: weirv1.Algorithm_ALGORITHM_TOKEN_BUCKET, Count: 75, Period: 60, Burst: 5,
			}}
		}
		counts.sent.Add(1)
		if got, err := m.Check(f.t.Context(), time.Second, request); err != nil {
			counts.unanswered.Add(1)
		} else if !got.GetAllowed() {
			counts.denied.Add(1)
		}
	}
	const users = 20
	return counts, f.every(time.Second/users, func(i int, calls *sync.WaitGroup) {
		all := f.machines()
		calls.Go(func() { ask(all[(i+i/users)%len(all)], fmt.Sprint(i%users)) })
	})
}

func TestFleetStatelessDeniesNoCallerWithinTheLimit(t *testing.T) {
	for _, c := range []struct{ size, lost int }{{2, 1}, {3, 2}, {6, 2}} {
		bubble.Subtest(t, fmt.Sprintf("%d of %d", c.lost, c.size), func(t *testing.T) {
			f := newCloud(t, 1).newStatelessFleet()
			f.policies = f.File(fmt.Sprintf(fleetDocument, 100) + "---\n" + loginsDocument)
			f.found(c.size)
			time.Sleep(5 * time.Second)
			voters, _ := f.voters()
			f.kill(voters[:c.lost]...)
			stopWatching := f.watchVerdicts(3*time.Second, f.running...)
			counts, stops := map[string]*tally{}, []func(){stopWatching}
			for _, policy := range []string{"unnamed", "inline", "balanced", "closed"} {
				var stop func()
				counts[policy], stop = f.callers(policy)
				stops = append(stops, stop)
			}
			time.Sleep(45 * time.Second)
			for _, stop := range stops {
				stop()
			}
			for policy, n := range counts {
				denied, sent := n.denied.Load(), n.sent.Load()
				t.Logf("%s: %d of %d checks were denied, and %d had no verdict", policy, denied, sent, n.unanswered.Load())
				if isOpen := policy == "unnamed" || policy == "inline"; isOpen != (100*denied < sent) {
					t.Errorf("%s: %d of %d checks were denied; want under 1 %% only if the mode is open", policy, denied, sent)
				}
			}
			f.converge(time.Second)
			if got := f.startOvers(f.running...); got != len(f.running) {
				t.Errorf("the %d nodes have started over %d times, want once each", len(f.running), got)
			}
		})
	}
}

// Twenty callers exhaust a quota and a rate, and go on asking five times per second while the quorum is lost.
func TestFleetStatelessBoundsGreedyCallers(t *testing.T) {
	const (
		document = `domain: greedy
policies:
  - {name: quota, key: [quota], limits: [{algorithm: fixed_window, rate: 30/d}]}
  - {name: rate, key: [rate], limits: [{algorithm: token_bucket, rate: 75/m, burst: 5}]}
  - {name: balanced-quota, key: [balanced_quota], partition_mode: balanced, limits: [{algorithm: fixed_window, rate: 30/d}]}
  - {name: balanced-rate, key: [balanced_rate], partition_mode: balanced, limits: [{algorithm: token_bucket, rate: 75/m, burst: 5}]}
`
		users, quota, rate = 20, 30, 75
	)
	bubble.Run(t, func(t *testing.T) {
		f := newCloud(t, 1).newStatelessFleet()
		f.policies = f.File(fmt.Sprintf(fleetDocument, 100) + "---\n" + document)
		f.found(3)
		mostAdmitted := func(lasts time.Duration) map[string]int {
			most := map[string]int{}
			var mu sync.Mutex
			var wg sync.WaitGroup
			for i := range 4 * users {
				wg.Go(func() {
					policy := []string{"quota", "rate", "balanced_quota", "balanced_rate"}[i%4]
					admitted := f.askGreedily(policy, fmt.Sprint(i), lasts)
					mu.Lock()
					defer mu.Unlock()
					most[policy] = max(most[policy], admitted)
				})
			}
			wg.Wait()
			return most
		}
		mostAdmitted(10 * time.Second)
		voters, _ := f.voters()
		f.kill(voters[:2]...)
		most := mostAdmitted(time.Minute)
		for mode, prefix := range map[string]string{"open": "", "balanced": "balanced_"} {
			t.Logf("%s: in a minute, a caller got %.2f times the rate, and %.2f times the quota again",
				mode, float64(most[prefix+"rate"])/rate, float64(most[prefix+"quota"])/quota)
		}
		if most["rate"] > rate*6/5 || most["quota"] > quota {
			t.Error("want at most 1.2 times the rate, and the quota once")
		}
	})
}

// askGreedily sends five checks per second to the oldest machine, and returns how many were allowed.
func (f *statelessFleet) askGreedily(policy, user string, lasts time.Duration) (admitted int) {
	request := apitest.Request("greedy", policy, user)
	for began := time.Now(); time.Since(began) < lasts; time.Sleep(time.Second / 5) {
		if got, _ := f.machines()[0].Check(f.t.Context(), time.Second, request); got.GetAllowed() {
			admitted++
		}
	}
	return admitted
}

// With a vote for the node that has left, a crash of either node would lose the quorum.
func TestFleetStatelessTakesTheVoteOfANodeThatHasLeft(t *testing.T) {
	inStatelessFleet(t, 2, func(f *statelessFleet) {
		for _, old := range f.machines() {
			f.awaitReady(newGap, f.launch(f.newPlace()))
			time.Sleep(5 * time.Second)
			f.remove(old)
		}
		time.Sleep(5 * time.Second)
		if problems := f.problems(); strings.Contains(problems, "WeirNodeMissing") {
			t.Errorf("the doctor finds %s", problems)
		}
		voters, others := f.voters()
		if len(voters) != 1 {
			t.Fatalf("want one voter:\n%s", f.run("cluster", "members"))
		}
		f.kill(others...)
		f.keepsCounts(30 * time.Second)
		f.grow(2)
		f.settle()
		if voters, _ = f.voters(); len(voters) != 3 {
			t.Errorf("want three voters again:\n%s", f.run("cluster", "members"))
		}
	})
}

var adviceForDisks = regexp.MustCompile(`(?i)data.dir|start it again|start the missing|start what is missing|cluster recover|old data`)

func TestFleetStatelessWaitsForNoDeadNode(t *testing.T) {
	inStatelessFleet(t, 4, func(f *statelessFleet) {
		wantProblem := func(name string) {
			t.Helper()
			f.Within(20*time.Second, name, func() error { return wantText(f.problems(), name) })
			if problems := f.problems(); adviceForDisks.MatchString(problems) {
				t.Errorf("the doctor advises %q in %s", adviceForDisks.FindString(problems), problems)
			}
		}
		_, others := f.voters()
		f.kill(others...)
		wantProblem("WeirNodeDown")
		if !testing.Short() {
			time.Sleep(11 * time.Minute)
			if problems := f.problems(); problems != "[] []" {
				t.Errorf("after the dead node has left the table, the doctor finds %s", problems)
			}
		}
		voters, _ := f.voters()
		f.remove(voters[2])
		time.Sleep(5 * time.Second)
		wantProblem("one more failure would lose the quorum")
		voters, _ = f.voters()
		f.kill(voters...)
		wantProblem("WeirNoLeader")
	})
}

// The new process has another id, and so another certificate than the one that its peers expect at that address.
func TestFleetStatelessBlamesNoCertificateForARestart(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c := newCloud(t, 1)
		path := c.File("")
		log, err := os.Create(path)
		c.Must(err)
		t.Cleanup(func() { c.Must(log.Close()) })
		c.Log = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn}))
		f := c.newStatelessFleet()
		f.found(3)
		old := f.running[2]
		f.kill(old)
		f.launch(old.Place)
		for range 18 {
			time.Sleep(5 * time.Second)
			if problems := f.problems(); strings.Contains(problems, "certificate") {
				t.Fatalf("the doctor finds %s", problems)
			}
		}
		text, err := os.ReadFile(path)
		c.Must(err)
		if line := regexp.MustCompile(`.*(certificate|TLS|tls).*`).Find(text); line != nil {
			t.Errorf("the log has %s", line)
		}
		if problems := f.problems(); problems != "[] []" {
			t.Errorf("after 90 s the doctor finds %s", problems)
		}
	})
}
