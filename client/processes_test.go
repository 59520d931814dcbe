package client_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/node/nodetest"
)

// callerVariable makes the test binary one process of TestProcessesShareALimit. Its value is
// "sync" or "async", a space and the address of a node.
const callerVariable = "CLIENT_TEST_CALLER"

// sharedLimit is the burst of a bucket to which one hit comes back each day.
const sharedLimit = 60

// Three processes ask for ten times the limit of one key. If they wait for verdicts,
// exactly the limit passes. With an Async a few more may pass, and all of the excess becomes debt.
// The excess depends on the scheduler here; TestAsyncBounds of package proxy bounds it in virtual time.
func TestProcessesShareALimit(t *testing.T) {
	t.Parallel()
	cluster := nodetest.Start(t, 1)
	cluster.Apply(cluster.Nodes[0], fmt.Sprintf("domain: site\npolicies: [{name: p, key: [client], limits: [{algorithm: token_bucket, rate: 1/d, burst: %d}]}]\n", sharedLimit))
	addr := cluster.Nodes[0].Addresses().GRPC
	for _, mode := range []string{"sync", "async"} {
		var passed atomic.Int64
		var wg sync.WaitGroup
		for range 3 {
			wg.Go(func() {
				cmd := exec.CommandContext(t.Context(), os.Args[0])
				cmd.Env = append(os.Environ(), callerVariable+"="+mode+" "+addr)
				out, failed := cmd.Output()
				own, err := strconv.Atoi(string(out))
				if err = errors.Join(failed, err); err != nil {
					t.Errorf("%s: %v", mode, err)
				}
				passed.Add(int64(own))
			})
		}
		wg.Wait()
		excess := passed.Load() - sharedLimit
		t.Logf("%s: %d more than the limit passed, at up to 500 requests/s of each process", mode, excess)
		if excess < 0 || mode == "sync" && excess != 0 {
			t.Errorf("%s: %d passed at a limit of %d", mode, passed.Load(), sharedLimit)
		}
		ctx, cancel := context.WithTimeout(t.Context(), poll.Patience)
		v, err := dialWith(t, []string{addr}, connectPatiently()...).Check(ctx, ask(mode, "/"))
		cancel()
		const day = 24 * time.Hour
		if want := time.Duration(excess+1) * day; err != nil || v.RetryAfter.Round(day) != want {
			t.Errorf("%s: retry after %v, %v; want %v", mode, v.RetryAfter, err, want)
		}
	}
}

// runCaller asks for a third of ten times the limit, and returns how many requests were allowed.
func runCaller(settings string) (passed int, err error) {
	mode, addr, _ := strings.Cut(settings, " ")
	c, err := client.New([]string{addr}, connectPatiently()...)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	var checker client.Checker = c
	if mode == "async" {
		a := client.NewAsync(c, client.AsyncOptions{})
		client.SetAskTimeout(a, poll.Patience)
		defer func() { err = errors.Join(err, a.Close()) }()
		checker = a
	}
	pace := time.Tick(2 * time.Millisecond)
	for range 10 * sharedLimit / 3 {
		v, err := checker.Check(context.Background(), ask(mode, "/"))
		if err != nil {
			return 0, err
		}
		if v.Allowed {
			passed++
		}
		<-pace
	}
	return passed, nil
}
