//go:build slow

package cli_test

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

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
	ctx, cancel := context.WithCancel(f.t.Context())
	var wg sync.WaitGroup
	ask := func(m *machine, user string) {
		request := &weirv1.CheckRequest{Domain: "logins", Attributes: []*weirv1.Attribute{{Key: policy, Value: user}}}
		if policy == "inline" {
			request = &weirv1.CheckRequest{Domain: "code", Limit: &weirv1.InlineLimit{
				Name: "login", Key: []byte(user), Algorithm: weirv1.Algorithm_ALGORITHM_TOKEN_BUCKET, Count: 75, Period: 60, Burst: 5,
			}}
		}
		ctx, cancel := context.WithTimeout(f.t.Context(), time.Second)
		defer cancel()
		counts.sent.Add(1)
		if got, err := weirv1.NewLimiterClient(m.conn).Check(ctx, request); err != nil {
			counts.unanswered.Add(1)
		} else if !got.GetAllowed() {
			counts.denied.Add(1)
		}
	}
	wg.Go(func() {
		const users = 20
		for i := 0; ctx.Err() == nil; i++ {
			all := f.machines()
			wg.Go(func() { ask(all[(i+i/users)%len(all)], fmt.Sprint(i%users)) })
			time.Sleep(time.Second / users)
		}
	})
	return counts, func() {
		cancel()
		wg.Wait()
	}
}

func TestFleetStatelessDeniesNoCallerWithinTheLimit(t *testing.T) {
	for _, c := range []struct{ size, lost int }{{2, 1}, {3, 2}, {6, 2}} {
		bubble.Subtest(t, fmt.Sprintf("%d of %d", c.lost, c.size), func(t *testing.T) {
			f := newCloud(t, 1).newStatelessFleet()
			f.policies = f.file(fmt.Sprintf(fleetDocument, 100) + "---\n" + loginsDocument)
			f.grow(c.size)
			f.converge(30 * time.Second)
			f.settle()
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
		f.policies = f.file(fmt.Sprintf(fleetDocument, 100) + "---\n" + document)
		f.grow(3)
		f.converge(30 * time.Second)
		f.settle()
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
	request := &weirv1.CheckRequest{Domain: "greedy", Attributes: []*weirv1.Attribute{{Key: policy, Value: user}}}
	for began := time.Now(); time.Since(began) < lasts; time.Sleep(time.Second / 5) {
		ctx, cancel := context.WithTimeout(f.t.Context(), time.Second)
		if got, _ := weirv1.NewLimiterClient(f.machines()[0].conn).Check(ctx, request); got.GetAllowed() {
			admitted++
		}
		cancel()
	}
	return admitted
}

// With a vote for the node that has left, a crash of either node would lose the quorum.
func TestFleetStatelessTakesTheVoteOfANodeThatHasLeft(t *testing.T) {
	inStatelessFleet(t, 2, func(f *statelessFleet) {
		for _, old := range f.machines() {
			f.within(newGap, "the new node to be ready", f.launch(f.newPlace()).node.Ready)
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
			f.within(20*time.Second, name, func() error { return wantText(f.problems(), name) })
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
		path := c.file("")
		log, err := os.Create(path)
		must(t, err)
		t.Cleanup(func() { must(t, log.Close()) })
		c.log = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn}))
		f := c.newStatelessFleet()
		f.grow(3)
		f.converge(30 * time.Second)
		f.settle()
		old := f.running[2]
		f.kill(old)
		f.launch(old.place)
		for range 18 {
			time.Sleep(5 * time.Second)
			if problems := f.problems(); strings.Contains(problems, "certificate") {
				t.Fatalf("the doctor finds %s", problems)
			}
		}
		text, err := os.ReadFile(path)
		must(t, err)
		if line := regexp.MustCompile(`.*(certificate|TLS|tls).*`).Find(text); line != nil {
			t.Errorf("the log has %s", line)
		}
		if problems := f.problems(); problems != "[] []" {
			t.Errorf("after 90 s the doctor finds %s", problems)
		}
	})
}
