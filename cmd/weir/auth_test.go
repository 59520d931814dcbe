package main

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/weir-io/weir/internal/auth"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestAuthCommands(t *testing.T) {
	t.Parallel()
	c := nodetest.Start(t, 3)
	at := func(n int, line string) result {
		return weir(t, append(strings.Fields("auth "+line), "--addr", c.Nodes[n].Addresses().GRPC)...)
	}
	at(0, "list").want(t, exitOK, "no principals")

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
