//go:build slow

package compat

import (
	"bytes"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/weir-io/weir/internal/attribute/credential"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
	"github.com/weir-io/weir/internal/test/volume"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const paidByKey = `domain: paid
clients: {attribute: api_key}
policies:
  - {name: plan, key: [api_key], meter: true, limits: [{name: quota, algorithm: fixed_window, rate: 10/month}]}
`

// keyMark ends each API key of the test.
const keyMark = "-M4rk3dR3c0rd"

// holderOf returns an error that names a file below a folder which has a text, or nil.
func holderOf(dir, text string) error {
	return filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		if bytes.Contains(content, []byte(text)) {
			return fmt.Errorf("%s has %s", path, text)
		}
		return err
	})
}

// The last release without digests has stored API keys in records and a list, and a second record of one client under its
// digest. They apply after the upgrade, and after a restart. No file has one of them in the end, and the bill is as it was.
func TestUpgradeHashesStoredCredentials(t *testing.T) {
	t.Parallel()
	const r release = "v0.10.0"
	t.Run(string(r), func(t *testing.T) {
		old, present, dir := r.binary(t), thisTree.binary(t), volume.InMemory(t)
		nodes := newCluster(t, dir, 3)
		start(old, nodes...)
		nodes[0].apply(change{Domain: "paid", Text: paidByKey})
		settle(t, nodes)
		weir := func(binary, line string) string {
			return run(t, "", binary, strings.Fields(strings.ReplaceAll(line, "$", keyMark)+" --addr "+nodes[0].GRPC)...)
		}
		request := func(key string, hits uint32) *weirv1.CheckRequest {
			return &weirv1.CheckRequest{Domain: "paid", Attributes: []*weirv1.Attribute{{Key: "api_key", Value: key + keyMark}}, Hits: hits, Peek: hits == 0}
		}
		weir(old, "clients set paid blocked$ --access block")
		weir(old, "lists put paid banned listed$ --of api_key --action block")
		for _, key := range []string{"paying", "removed", "forgotten"} {
			weir(old, "clients set paid "+key+"$ --month-day 17 --label name="+key)
			weir(old, "clients grant paid "+key+"$ plan/quota 100 --id payment")
			nodes[0].awaitExact(request(key, 0))
			nodes[0].check(request(key, 3))
		}
		weir(old, "clients grant paid "+credential.Digest("paying"+keyMark)+" plan/quota 300 --id earlier-payment")
		weir(old, "clients remove paid removed$")
		weir(old, "keys forget api_key=forgotten$")
		const billPath = "/v1/billing?domain=paid&period=current&format=csv"
		bill := nodes[0].text(http.MethodGet, billPath)
		if strings.Count(bill, "-17,") < 2 || holderOf(dir, keyMark) == nil {
			t.Fatalf("the release has stored no API key, or its bill lacks the clients' own periods:\n%s", bill)
		}

		verify := func() {
			t.Helper()
			settle(t, nodes)
			for _, p := range nodes {
				for _, key := range []string{"blocked", "listed"} {
					if p.check(request(key, 0)).GetAllowed() {
						t.Errorf("%s allows the key %s", p.ID, key)
					}
				}
				p.awaitExact(request("paying", 0))
				if got := p.check(request("paying", 0)).GetRemaining(); got != 407 {
					t.Errorf("the paying client has %d left at %s, want 407", got, p.ID)
				}
			}
		}
		process.Stop(syscall.SIGTERM, nodes...)
		start(present, nodes...)
		weir(present, "clients set paid after$ --access block")
		poll.Eventually(t, "no file has an API key", func() error { return holderOf(dir, keyMark) })
		verify()
		for _, p := range nodes {
			process.Stop(syscall.SIGTERM, p)
			start(present, p)
			verify()
		}
		if got := nodes[0].text(http.MethodGet, billPath); got != bill {
			t.Errorf("the bill is\n%s, and was\n%s", got, bill)
		}
		if got := weir(present, "keys inspect paid --customer paying"); !strings.Contains(got, "407") {
			t.Errorf("the paying client's limits are\n%s, want 407 left", got)
		}
	})
}
