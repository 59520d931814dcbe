package integration

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/api/body"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// quota returns a document that allows each user so many hits a day. All checks ask for 10 hits, so
// a quota below 10 denies whatever was counted.
func quota(hits int) string {
	return fmt.Sprintf("domain: shop\npolicies: [{name: quota, key: [user], limits: [{algorithm: fixed_window, rate: %d/day}]}]\n", hits)
}

// A fleet is three real nodes, asked over HTTP.
type fleet struct {
	*nodetest.Cluster
	t *testing.T
}

// call makes a request at a node and wants a status. It repeats it while the node is unavailable.
func (f fleet) call(n *nodetest.Node, method, path, text string, want int) string {
	f.t.Helper()
	var got apitest.Answer
	poll.Eventually(f.t, method+" "+path, poll.True(func() bool {
		got = (&apitest.Node{URL: "http://" + n.Addresses().HTTP}).Do(f.t, method, path, text)
		return got.StatusCode != http.StatusServiceUnavailable
	}))
	if got.StatusCode != want {
		f.t.Fatalf("%s %s at %s: %d %s, want %d", method, path, n.ID(), got.StatusCode, got.Text, want)
	}
	return got.Text
}

func (f fleet) start(hits int, terms string) {
	f.t.Helper()
	f.call(f.Running()[1], "POST", "/v1/rollouts", fmt.Sprintf(`{"documents":[{"text":%q}],"change_reason":"test",%s}`, quota(hits), terms), 200)
	f.Agree(poll.Patience)
}

// traffic asks every node for 60 users, and returns for how many the version decides. All nodes have to
// agree on the arm of a user.
func (f fleet) traffic(version uint64) (users int) {
	f.t.Helper()
	ctx, cancel := context.WithTimeout(f.t.Context(), poll.Patience)
	defer cancel()
	for i := range 60 {
		for _, n := range f.Running() {
			r := apitest.Request("shop", "user", strconv.Itoa(i))
			r.Hits = 10
			got, err := n.Limiter.Check(ctx, r)
			if err != nil {
				f.t.Fatal(err)
			}
			if got.GetPolicyVersion() == version {
				users++
			}
		}
		if users%len(f.Running()) != 0 {
			f.t.Fatalf("the nodes differ on the arm of user %d", i)
		}
	}
	return users / len(f.Running())
}

// await returns the rollout, as the last node shows it, once done accepts it.
func (f fleet) await(what string, done func(body.Rollout) bool) body.Rollout {
	f.t.Helper()
	var all body.Rollouts
	poll.Eventually(f.t, what, func() error {
		text := f.call(f.Running()[len(f.Running())-1], "GET", "/v1/rollouts", "", 200)
		if err := json.Unmarshal([]byte(text), &all); err != nil || len(all.Rollouts) != 1 || !done(all.Rollouts[0]) {
			return errors.Join(err, errors.New(text))
		}
		return nil
	})
	return all.Rollouts[0]
}

// nowDenied returns a node's own count of the requests that only the candidate denies.
func (f fleet) nowDenied(n *nodetest.Node) (count uint64) {
	f.t.Helper()
	_, value, _ := strings.Cut(f.call(n, "GET", "/metrics", "", 200), `weir_rollout_compared_total{domain="shop",now="denied"}`)
	if _, err := fmt.Sscan(value, &count); err != nil {
		f.t.Fatalf("the metric of %s: %v", n.ID(), err)
	}
	return count
}

func TestRolloutOnThreeNodes(t *testing.T) { bubble.Run(t, testRolloutOnThreeNodes) }

func testRolloutOnThreeNodes(t *testing.T) {
	c := nodetest.Start(t, 3)
	t.Cleanup(http.DefaultClient.CloseIdleConnections)
	c.Apply(c.Nodes[0], quota(1e9))
	f := fleet{c, t}
	f.byHand()
	f.abortsItself()
	f.abortsForErrors()
	f.outlivesTheLeader()
}

func (f fleet) byHand() {
	t, n1, n2, n3 := f.t, f.Nodes[0], f.Nodes[1], f.Nodes[2]
	f.call(n1, "POST", "/v1/rollouts/shop/step", "", 404)
	f.start(1, `"stages":["canary",50],"canary":"`+n3.ID()+`","abort_if":{"deny_ratio":"off","p99":"off"}`)
	if text := f.call(n1, "PUT", "/v1/policies/shop", quota(7), 409); !strings.Contains(text, "rollout 2") {
		t.Errorf("the refusal of a change does not name the rollout: %s", text)
	}
	if text := f.call(n1, "GET", "/v1/policies/shop?version=2", "", 200); text != quota(1) {
		t.Errorf("version 2 is %q, want the candidate", text)
	}
	f.await("the canary to compare", func(r body.Rollout) bool {
		if users := f.traffic(1); users != 60 || f.nowDenied(n1)+f.nowDenied(n2) != 0 {
			t.Fatalf("canary stage: version 1 decides for %d of 60 users; n1 and n2 compared %d and %d", users, f.nowDenied(n1), f.nowDenied(n2))
		}
		return r.Stage == "canary" && r.Compared.NowDenied > 0
	})
	f.call(n2, "POST", "/v1/rollouts/shop/step", "", 200)
	f.Agree(poll.Patience)
	f.await("all nodes to compare", func(body.Rollout) bool {
		if users := f.traffic(2); users == 0 || users == 60 {
			t.Fatalf("at 50%% the candidate decides for %d of 60 users", users)
		}
		return f.nowDenied(n1) > 0 && f.nowDenied(n2) > 0
	})
	sum := f.nowDenied(n1) + f.nowDenied(n2) + f.nowDenied(n3)
	f.await("the sum of all nodes", func(r body.Rollout) bool {
		want := body.Denials{Requests: sum, DeniedCandidate: sum, NowDenied: sum}
		return r.Percent == 50 && r.Compared.Denials == want && slices.Equal(r.Groups, []body.GroupComparison{{Group: "quota", Denials: want}})
	})
	f.call(n1, "POST", "/v1/rollouts/shop/abort", `{"change_reason":"too tight"}`, 200)
	f.call(n3, "POST", "/v1/rollouts/shop/promote", "", 409)
	f.Agree(poll.Patience)
}

func (f fleet) abortsItself() {
	f.start(1, `"stages":"25,100"`)
	var enough time.Time
	f.await("200 comparisons", func(r body.Rollout) bool {
		if enough = time.Now(); r.Compared.Requests >= 200 {
			return true
		}
		f.traffic(0)
		return false
	})
	r := f.await("the abort", func(r body.Rollout) bool { return r.State == "aborted" })
	f.t.Logf("aborted after %v: %s", time.Since(enough), r.Why)
	f.Agree(poll.Patience)
	if users := f.traffic(r.Version); users != 0 || !strings.Contains(r.Why, "deny_ratio") || r.Compared.NowDenied < 200 {
		f.t.Errorf("%+v decides for %d users; want an abort by deny_ratio", r, users)
	}
}

func (f fleet) abortsForErrors() {
	text := strings.Replace(quota(1e9), "key:", `when: 'int(attr["price"]) > 0', key:`, 1) // no request has a price
	f.call(f.Nodes[0], "POST", "/v1/rollouts", fmt.Sprintf(`{"documents":[{"text":%q}],"change_reason":"test","stages":"25,100"}`, text), 200)
	r := f.await("the abort", func(r body.Rollout) bool {
		f.traffic(math.MaxUint64)
		return r.State == "aborted"
	})
	if !strings.Contains(r.Why, "errors are") {
		f.t.Errorf("aborted because %s, want because of errors", r.Why)
	}
	f.Agree(poll.Patience)
}

func (f fleet) outlivesTheLeader() {
	f.start(5e8, `"stages":"50,100","step":"1s"`)
	poll.Eventually(f.t, "a leader to kill", poll.True(func() bool {
		members, _ := f.Nodes[0].Admin.ListMembers(f.t.Context(), &weirv1.ListMembersRequest{})
		i := slices.IndexFunc(f.Nodes, func(n *nodetest.Node) bool { return n.ID() == members.GetLeader() })
		if i >= 0 {
			f.Kill(f.Nodes[i])
		}
		return i >= 0
	}))
	f.await("the promotion", func(r body.Rollout) bool {
		return r.State == "promoted" && f.call(f.Running()[0], "GET", "/v1/policies/shop", "", 200) == quota(5e8)
	})
}
