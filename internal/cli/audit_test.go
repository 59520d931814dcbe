package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/security/audit/chain"
	"github.com/weir-io/weir/internal/security/keyring"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
)

// anew returns lines as one chain with the right hashes.
func anew(t *testing.T, lines []string, change func(*chain.Record)) (made []string) {
	prev := chain.Origin
	for _, text := range lines {
		_, r, err := chain.Parse(strings.TrimSpace(text))
		if err != nil {
			t.Fatal(err)
		}
		change(&r)
		line := r.Line(prev)
		made, prev = append(made, line.Text+"\n"), line.Hash
	}
	return made
}

func TestAuditVerifyFindsEveryForgery(t *testing.T) { bubble.Run(t, testAuditVerifyFindsEveryForgery) }

func testAuditVerifyFindsEveryForgery(t *testing.T) {
	n := nodetest.Start(t, 1).Nodes[0]
	addr := "--addr=" + n.Addresses().GRPC
	for i := range 4 {
		doc := fmt.Sprintf("domain: shop\npolicies:\n  - name: pace\n    key: [user]\n    limits: [{name: slow, algorithm: token_bucket, burst: 5, rate: %d/h}]\n", i+1)
		weir(t, "policy", "apply", addr, "--yes", "--reason", "sale\x1b[2J", file(t, "shop.yaml", doc)).want(t, 0)
	}
	listed := weir(t, "audit", "list", addr, "--action", "policies", "--since", "1h", "--max", "3").want(t, 0, "policies.apply shop", "--after")
	if strings.Count(listed.out, "policies.apply") != 3 || strings.Contains(listed.out, "\x1b") {
		t.Errorf("want three records without control characters:\n%q", listed.out)
	}
	var lines []string
	paths, _ := filepath.Glob(filepath.Join(n.Config.DataDir, "audit*.jsonl"))
	weir(t, append([]string{"audit", "verify", addr}, paths...)...).want(t, 0, "5 records", "agree")
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		lines = slices.AppendSeq(lines, strings.Lines(string(text)))
	}
	if got := decode[struct{ Records []chain.Record }](t, weir(t, "audit", "list", addr, "-o", "json")); len(got.Records) != len(lines) {
		t.Fatalf("list has %d records, the files %d", len(got.Records), len(lines))
	}
	older, newer := file(t, "b.jsonl", strings.Join(lines[:2], "")), file(t, "a.jsonl", strings.Join(lines[2:], ""))
	weir(t, "audit", "verify", newer, older).want(t, 0, "5 records")
	weir(t, "audit", "verify", newer, "--partial").want(t, 0, "3 records", "older records")

	index := uint64(0)
	added := anew(t, append(slices.Clone(lines), lines[4]), func(r *chain.Record) { index = max(index+1, r.Index); r.Index = index })
	for name, c := range map[string]struct {
		lines    []string
		bad      int
		needHead bool
	}{
		"changed byte":  {slices.Concat(lines[:2], []string{strings.Replace(lines[2], "sale", "sole", 1)}, lines[3:]), 3, false},
		"dropped":       {slices.Concat(lines[:2], lines[3:]), 3, false},
		"dropped first": {lines[1:], 1, false},
		"swapped":       {[]string{lines[0], lines[2], lines[1], lines[3], lines[4]}, 2, false},
		"half a line":   {append(slices.Clone(lines[:4]), lines[4][:90]), 5, false},
		"cut tail":      {lines[:4], 5, true},
		"emptied":       {nil, 1, true},
		"made anew":     {anew(t, lines, func(r *chain.Record) { r.Actor = "eve" }), 5, true},
		"added":         {added, 6, true},
	} {
		bubble.Step(t, name, func(t *testing.T) {
			args := []string{"audit", "verify", file(t, "audit.jsonl", strings.Join(c.lines, ""))}
			if c.needHead {
				weir(t, args...).want(t, 0, "--addr")
				args = append(args, addr)
			}
			weir(t, args...).want(t, 3, fmt.Sprintf("audit.jsonl: line %d: ", c.bad))
		})
	}
}

func TestAuditRecordsHoldNoContentUnderADataKey(t *testing.T) {
	bubble.Run(t, testAuditRecordsHoldNoContentUnderADataKey)
}

func testAuditRecordsHoldNoContentUnderADataKey(t *testing.T) {
	key := file(t, "data.key", string(keyring.Text(keyring.New())))
	n := nodetest.Start(t, 1, func(cfg *node.Config) {
		cfg.DataKey = key
		cfg.SeedDocument = "domain: shop\npolicies: [{name: marker, key: [client], limits: [{algorithm: fixed_window, rate: 10/h}]}]"
	}).Nodes[0]
	addr := "--addr=" + n.Addresses().GRPC
	weir(t, "clients", "put", "shop", "marker", "--tier", "marker", addr).want(t, 0)
	weir(t, "keys", "reset", "shop", "client=marker", addr).want(t, 0)
	if r := weir(t, "audit", "list", addr).want(t, 0, "policies.seed", "clients.change", "keys.reset"); strings.Contains(r.out, "marker") {
		t.Errorf("the records name a policy or a client:\n%s", r.out)
	}
}
