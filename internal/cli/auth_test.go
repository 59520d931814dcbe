package cli

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/weir-io/weir/internal/security/auth"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestAuthCommands(t *testing.T) { bubble.Run(t, testAuthCommands) }

func testAuthCommands(t *testing.T) {
	c := nodetest.Start(t, 3)
	at := func(n int, line string) result {
		return weir(t, append(splitArgs("auth "+line), "--addr", c.Nodes[n].Addresses().GRPC)...)
	}
	at(0, "list").want(t, exitOK, "no principals")
	at(0, "matrix").want(t, exitOK, "auditor,admin", "GET /v1/audit")
	type rule struct {
		Method, Scope string
		Roles         []string
	}
	if rules := decode[[]rule](t, at(0, "matrix -o json")); !slices.ContainsFunc(rules, func(r rule) bool {
		return r.Method == "/weir.v1.Limiter/Check" && r.Scope == "domain" && slices.Equal(r.Roles, []string{"limiter", "admin"})
	}) {
		t.Errorf("the matrix lacks the rule of checks: %v", rules)
	}

	var results [3]result
	var all sync.WaitGroup
	for n := range results {
		all.Go(func() { results[n] = at(n, "bootstrap") })
	}
	all.Wait()
	var keys []string
	for _, r := range results {
		if r.code == exitOK {
			keys = append(keys, strings.TrimSuffix(r.out, "\n"))
		} else if r.want(t, exitError, "first admin already"); r.out != "" {
			t.Errorf("a refused bootstrap prints %q", r.out)
		}
	}
	if len(keys) != 1 {
		t.Fatalf("%d bootstraps succeed, want 1", len(keys))
	}
	adminID, ok := auth.ParseKey(keys[0])
	if !ok {
		t.Fatalf("standard output is %q, want a key alone", keys[0])
	}

	web := decode[map[string]string](t, at(1, "key create --name web --role limiter --role reader --domain shop,blog --expires 90d -o json"))
	if id, _ := auth.ParseKey(web["key"]); id == "" || id != web["id"] || len(web) != 2 {
		t.Fatalf("key create prints %v, want id and key", web)
	}
	for i, step := range []struct {
		line  string
		code  int
		words []string
	}{
		{"list", exitOK, []string{adminID, web["id"], "limiter,reader", "blog,shop"}},
		{"key create --name web --role admin --domain *", exitError, []string{"has the roles limiter,reader", "weir auth put"}},
		{"key create --name new", exitUsage, []string{"at least one role"}},
		{"key create --name new --role root --domain *", exitUsage, []string{"is not a role"}},
		{"key create --name new --role reader --domain * --expires 0s", exitUsage, []string{"not positive"}},
		{"key rotate nobody", exitError, []string{"no principal nobody"}},
		{"key rotate web --overlap 1h", exitOK, []string{"key " + web["id"] + " works until"}},
		{"key rotate web", exitError, []string{"two live keys"}},
		{"key revoke " + web["key"], exitOK, []string{"key " + web["id"] + " is revoked"}},
		{"key revoke " + web["id"], exitOK, nil},
		{"key revoke " + web["key"][:60], exitUsage, []string{"12 characters"}},
		{"key revoke " + adminID, exitError, []string{"last admin"}},
		{"put envoy --role limiter", exitUsage, []string{"--domain"}},
		{"put envoy --role limiter --domain edge", exitOK, []string{"principal envoy: roles limiter, domains edge, expires never"}},
		{"delete web", exitOK, nil},
	} {
		r := at(1, step.line).want(t, step.code, step.words...)
		if strings.Contains(r.out+r.err, web["key"][18:40]) {
			t.Errorf("step %d shows a secret: %s%s", i, r.out, r.err)
		}
	}
	type principal struct{ Name string }
	if got := decode[[]principal](t, at(1, "list -o json")); len(got) != 2 || got[0].Name != "admin" || got[1].Name != "envoy" {
		t.Errorf("the principals are %v, want admin and envoy", got)
	}

	service := weirv1.NewAuthClient(c.Nodes[2].Conn)
	made, err := service.RotateKey(t.Context(), &weirv1.RotateKeyRequest{Name: "envoy"})
	if id, ok := auth.ParseKey(made.GetKey()); err != nil || !ok || id != made.GetPrincipal().GetKeys()[0].GetId() {
		t.Fatalf("a key that the node makes: %v, %v", made, err)
	}
	searched := 0
	for _, n := range c.Nodes {
		_ = filepath.WalkDir(n.Config.DataDir, func(path string, _ fs.DirEntry, _ error) error {
			data, _ := os.ReadFile(path) // folders and files that were replaced have none
			searched += bytes.Count(data, []byte(adminID))
			for _, key := range []string{keys[0], web["key"], made.GetKey()} {
				if bytes.Contains(data, []byte(key[18:61])) {
					t.Errorf("%s holds a secret", path)
				}
			}
			return nil
		})
	}
	if searched == 0 {
		t.Error("the files that were searched do not even hold a key's id")
	}
}

func TestCommandsTakeTheDomainFromTheKey(t *testing.T) {
	bubble.Run(t, testCommandsTakeTheDomainFromTheKey)
}

func testCommandsTakeTheDomainFromTheKey(t *testing.T) {
	n := nodetest.Start(t, 1, func(cfg *node.Config) {
		cfg.Auth = "on"
		cfg.SeedDocument = "domain: shop\npolicies: [{name: pace, key: [user], limits: [{algorithm: fixed_window, rate: 2/day}]}]"
	}).Nodes[0]
	with := func(key result, line string) result {
		return weir(t, append(splitArgs(line), "--addr", n.Addresses().GRPC, "--key-file", file(t, "key", key.out))...)
	}
	admin := weir(t, "auth", "bootstrap", "--addr", n.Addresses().GRPC).want(t, exitOK)
	shop := with(admin, "auth key create --name shop --role operator --domain shop").want(t, exitOK)
	for _, command := range []string{"keys inspect", "keys reset", "policy explain"} {
		with(shop, command+" user=ann").want(t, exitOK, "pace")
		with(admin, command+" user=ann").want(t, exitUsage, "domain")
	}
	with(shop, "keys inspect path=/").want(t, exitError, "no policy of the credential's domain")
}

func TestChangesOfPrincipalsAreAudited(t *testing.T) {
	bubble.Run(t, testChangesOfPrincipalsAreAudited)
}

func testChangesOfPrincipalsAreAudited(t *testing.T) {
	cfg := nodetest.Config(t, "n1")
	cfg.Auth = "on"
	n, err := node.Start(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(n.Kill)
	nodetest.Eventually(t, "a ready node", n.Ready)
	with := func(key map[string]string, line string) result {
		args := append(splitArgs(line), "--addr", n.Addresses().GRPC)
		if key != nil {
			args = append(args, "--key-file", file(t, "key", key["key"]))
		}
		return weir(t, args...)
	}
	admin := decode[map[string]string](t, with(nil, "auth bootstrap -o json"))
	with(nil, "auth bootstrap").want(t, exitError, "once per cluster", "own loopback")
	web := decode[map[string]string](t, with(admin, "auth key create --name web --role limiter --domain shop --expires 1d -o json"))
	with(web, "check shop user=ann").want(t, exitOK, "no_policy")
	next := decode[map[string]string](t, with(admin, "auth key rotate web -o json"))
	with(admin, "auth key revoke --reason leaked "+web["id"]).want(t, exitOK)
	with(web, "check shop user=ann").want(t, exitError, "revoked")
	with(admin, "auth put web --role reader --domain blog").want(t, exitOK)
	with(admin, "auth delete web").want(t, exitOK)

	type record struct{ Actor, Credential, Address, Action, Before, After, Reason string }
	var log []byte
	records := map[string]record{}
	nodetest.Eventually(t, "the last record", func() error {
		log, _ = os.ReadFile(filepath.Join(cfg.DataDir, "audit.jsonl")) // a failure leaves no records
		for line := range bytes.Lines(log) {
			var r record
			if json.Unmarshal(line, &r) == nil {
				records[r.Action] = r
			}
		}
		if _, there := records["auth.principal.delete"]; !there {
			return fmt.Errorf("it is not in %s", log)
		}
		return nil
	})
	by := "key:" + admin["id"]
	for action, want := range map[string]record{
		"auth.bootstrap":        {Actor: "bootstrap", Before: "none", After: "[admin], keys [" + admin["id"] + "], domains [*]"},
		"auth.key.create":       {Actor: "admin", Credential: by, Before: "none", After: "[limiter] until 2"},
		"auth.key.rotate":       {Actor: "admin", Credential: by, Before: "keys [" + web["id"] + "]", After: next["id"]},
		"auth.key.revoke":       {Actor: "admin", Credential: by, Before: web["id"], After: "keys [" + next["id"] + "]", Reason: "leaked"},
		"auth.principal.put":    {Actor: "admin", Credential: by, Before: "[shop]", After: "[reader], keys [" + next["id"] + "], domains [blog]"},
		"auth.principal.delete": {Actor: "admin", Credential: by, Before: "[blog]", After: "none"},
	} {
		got := records[action]
		if got.Actor != want.Actor || got.Credential != want.Credential || got.Address == "" || want.Reason != "" && got.Reason != want.Reason ||
			!strings.Contains(got.Before, want.Before) || !strings.Contains(got.After, want.After) {
			t.Errorf("%s is recorded as %+v, want %+v", action, got, want)
		}
	}
	for _, key := range []string{admin["key"], web["key"], next["key"]} {
		if bytes.Contains(log, []byte(key[18:61])) || bytes.Contains(log, fmt.Appendf(nil, "%x", sha256.Sum256([]byte(key)))) {
			t.Errorf("the audit log holds the secret or hash of key %s", key[5:17])
		}
	}
}
