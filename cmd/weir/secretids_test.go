package main

import (
	"encoding/base64"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/bubble"
	weirnode "github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
)

func TestUsersLearnThatASecretIDIsStored(t *testing.T) {
	const note = "by a customer id"
	for _, c := range []struct {
		name, attribute           string
		encrypts, command, doctor bool
	}{
		{name: "an API key", attribute: "api_key", command: true, doctor: true},
		{name: "an API key with encrypted files", attribute: "api_key", encrypts: true, command: true},
		{name: "a customer id", attribute: "customer"},
	} {
		bubble.Subtest(t, c.name, func(t *testing.T) {
			cluster := nodetest.Start(t, 1, func(cfg *weirnode.Config) {
				if c.encrypts {
					cfg.DataKey = file(t, "key", base64.StdEncoding.EncodeToString([]byte("the 32 bytes of this data's key.")))
				}
			})
			n := cluster.Nodes[0]
			cluster.Apply(n, "domain: api\nclients: {attribute: "+c.attribute+"}\npolicies: [{name: p, key: [user], limits: unlimited}]")
			wantNote := func(want bool, args ...string) {
				t.Helper()
				time.Sleep(15 * time.Second)
				r := weir(t, append(args, "--addr", n.Addresses().GRPC)...)
				r.want(t, exitOK)
				if got := strings.Contains(r.out+r.err, note); got != want {
					t.Errorf("weir %s prints the note: %v, want %v\n%s%s", args, got, want, r.out, r.err)
				}
			}
			wantNote(false, "doctor")
			wantNote(c.command, "clients", "set", "api", "made_up", "--label", "team=red")
			wantNote(false, "clients", "set", "api", "made_up", "--label", "team=blue")
			wantNote(c.doctor, "doctor")
			wantNote(false, "clients", "remove", "api", "made_up")
			wantNote(false, "doctor")
			wantNote(c.command, "clients", "apply", "-f", file(t, "clients.jsonl", `{"domain":"api","id":"a"}`+"\n"+`{"domain":"api","id":"b"}`))
		})
	}
}
