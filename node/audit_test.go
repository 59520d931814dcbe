package node_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/peer"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/security/audit"
	"github.com/weir-io/weir/internal/security/audit/chain"
	"github.com/weir-io/weir/internal/security/auth"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/slow"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	"github.com/weir-io/weir/policystore"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const auditedShop = "domain: shop\npolicies:\n  - name: pace\n    key: [user]\n    limits: [{name: slow, algorithm: token_bucket, burst: 5, rate: 5/h}]\n"

func auditedChange(t *testing.T, n *nodetest.Node, i int) (err error) {
	if i%2 == 0 {
		_, err = n.Limiter.Reset(t.Context(), &weirv1.ResetRequest{Domain: "shop", Attributes: attributes("user", "MARKER")})
		return err
	}
	client := &weirv1.RecordChange_Client{Client: fmt.Appendf(nil, `{"domain":"shop","id":"c%d","note":"MARKER"}`, i)}
	_, err = n.Admin.ChangeRecords(t.Context(), &weirv1.ChangeRecordsRequest{Changes: []*weirv1.RecordChange{{What: client}}})
	return err
}

func auditFilesOf(n *nodetest.Node) (paths []string, text []byte) {
	paths, _ = filepath.Glob(filepath.Join(n.Config.DataDir, "audit*.jsonl"))
	for _, path := range paths {
		more, _ := os.ReadFile(path)
		text = append(text, more...)
	}
	return paths, text
}

func TestAllNodesHaveOneChainAfterTheLeaderIsKilled(t *testing.T) {
	bubble.Run(t, testAllNodesHaveOneChainAfterTheLeaderIsKilled)
}

func testAllNodesHaveOneChainAfterTheLeaderIsKilled(t *testing.T) {
	c := nodetest.Start(t, 3, func(cfg *node.Config) { cfg.SeedDocument = auditedShop })
	members, err := c.Nodes[0].Admin.ListMembers(t.Context(), &weirv1.ListMembersRequest{})
	if err != nil {
		t.Fatal(err)
	}
	leads := func(n *nodetest.Node) bool { return n.ID() == members.GetLeader() }
	leader, others := c.Nodes[slices.IndexFunc(c.Nodes, leads)], slices.DeleteFunc(slices.Clone(c.Nodes), leads)

	changes := slow.Size(100, 500)
	var next atomic.Int64
	var made sync.Map
	var wg sync.WaitGroup
	half := make(chan struct{})
	for w := range 4 {
		wg.Go(func() {
			for i := int(next.Add(1)); i <= changes; i = int(next.Add(1)) {
				if i == changes/2 {
					close(half)
				}
				if auditedChange(t, others[w%2], 2*i+1) == nil {
					made.Store(2*i+1, true)
				}
				if i%10 == 0 && i < changes/2-10 {
					_ = auditedChange(t, others[w%2], 0) // counted below
				}
			}
		})
	}
	<-half
	c.Kill(leader)
	wg.Wait()
	all := append(others, c.StartAgain(leader))

	var text []byte
	poll.Eventually(t, "one chain at all nodes", func() error {
		_, text = auditFilesOf(all[0])
		for _, n := range all {
			paths, own := auditFilesOf(n)
			v, err := audit.Verify(paths, 0, false)
			head, headErr := weirv1.NewAuditClient(n.Conn).Head(t.Context(), &weirv1.AuditHeadRequest{})
			if err != nil || !bytes.Equal(own, text) || v.Last.Hash != head.GetHash() || uint64(v.Records) != head.GetRecords() {
				return fmt.Errorf("%s has %d records (%w) and the head %v (%w)", n.ID(), v.Records, err, head, headErr)
			}
		}
		return nil
	})
	acknowledged := 0
	for i := 1; i <= changes; i++ {
		_, ok := made.Load(2*i + 1)
		if ok {
			acknowledged++
		}
		if n := bytes.Count(text, fmt.Appendf(nil, `"object":"shop/c%d"`, 2*i+1)); n > 1 || ok && n == 0 {
			t.Errorf("change %d (acknowledged: %v) has %d records", i, ok, n)
		}
	}
	if acknowledged < changes*9/10 {
		t.Errorf("only %d of %d changes were made", acknowledged, changes)
	}
	for _, action := range []string{"policies.seed", "members.change", "keys.reset"} {
		if !bytes.Contains(text, []byte(`"action":"`+action+`"`)) {
			t.Errorf("no record has the action %s", action)
		}
	}
	if bytes.Contains(text, []byte("MARKER")) {
		t.Error("the value of a key or the note of a client is in the chain")
	}
}

func TestChangesAreRefusedWhileTheAuditLogCannotBeWritten(t *testing.T) {
	bubble.Run(t, testChangesAreRefusedWhileTheAuditLogCannotBeWritten)
}

func testChangesAreRefusedWhileTheAuditLogCannotBeWritten(t *testing.T) {
	blocker := written(t, "a file where the folder is to be")
	path := filepath.Join(blocker, "audit.jsonl")
	n := nodetest.Start(t, 1, func(cfg *node.Config) { cfg.SeedDocument, cfg.AuditFile = auditedShop, path }).Nodes[0]
	metrics := func() string {
		resp, err := http.Get("http://" + n.Addresses().HTTP + "/metrics")
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = resp.Body.Close() }()
		text, _ := io.ReadAll(resp.Body)
		return string(text)
	}
	_, drainErr := n.Admin.DrainMember(t.Context(), &weirv1.DrainMemberRequest{NodeId: n.ID()})
	_, authErr := weirv1.NewAuthClient(n.Conn).Bootstrap(t.Context(), &weirv1.BootstrapRequest{})
	for what, err := range map[string]error{"reset": auditedChange(t, n, 0), "record": auditedChange(t, n, 1), "drain": drainErr, "principal": authErr} {
		if err == nil || !strings.Contains(err.Error(), "audit log cannot be written") {
			t.Errorf("%s: %v, want a refusal that names the audit log", what, err)
		}
	}
	if !check(t, n, "shop", "user", "ann").GetAllowed() || !strings.Contains(metrics(), "\nweir_audit_up 0\n") {
		t.Error("want that checks go on, and weir_audit_up 0")
	}

	if err := os.Remove(blocker); err != nil {
		t.Fatal(err)
	}
	poll.Eventually(t, "a change to be taken", func() error { return auditedChange(t, n, 1) })
	poll.Eventually(t, "the member, the seed and the change to be written", poll.True(func() bool {
		v, err := audit.Verify([]string{path}, 0, false)
		return err == nil && v.Records == 3 && strings.Contains(metrics(), "\nweir_audit_records_total 3\n") && strings.Contains(metrics(), "\nweir_audit_up 1\n")
	}))
}

func TestWithoutALeaderOnlyAResetWithoutANameGoesOn(t *testing.T) {
	bubble.Run(t, testWithoutALeaderOnlyAResetWithoutANameGoesOn)
}

func testWithoutALeaderOnlyAResetWithoutANameGoesOn(t *testing.T) {
	cfg := nodetest.Config(t, "n1")
	identity := &peer.Identity{Process: event.Process{ID: "n1", Boot: 1}, ClusterID: func() string { return "" }, Logger: cfg.Logger}
	peers, err := peer.Listen("127.0.0.1:0", identity)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = peers.Close() }()
	store, err := policystore.Open(policystore.Config{NodeID: "n1", Layer: peers.Raft(peers.Addr().String())})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = store.Close() }()
	path := filepath.Join(t.TempDir(), "access.jsonl")
	recorder := &audit.Recorder{Store: store, Access: audit.NewAccessLog(path, clock.NewSystem(), cfg.Logger)}
	for name, want := range map[string]bool{"": true, "ann": false} {
		ctx, cancel := context.WithTimeout(auth.WithCaller(t.Context(), &auth.Caller{Name: name}), 200*time.Millisecond)
		made := false
		err := recorder.Do(ctx, chain.Record{Action: "keys.reset"}, func() error {
			made = true
			return nil
		})
		cancel()
		if made != want || !want && !errors.Is(err, audit.ErrUnrecorded) {
			t.Errorf("caller %q: made = %v with %v, want %v", name, made, err, want)
		}
	}
	recorder.Access.Close()
	if text, _ := os.ReadFile(path); !bytes.Contains(text, []byte(`"outcome":"unrecorded"`)) || !bytes.Contains(text, []byte(`"outcome":"denied"`)) {
		t.Errorf("the access log lacks one of the two resets:\n%s", text)
	}
}
