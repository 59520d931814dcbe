package integration

import (
	"bytes"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/security/certs"
	"github.com/weir-io/weir/internal/security/keyring"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// TestAnInsecureClusterIsMadeSecure follows docs/security.md, and then searches all that the nodes wrote for secrets.
func TestAnInsecureClusterIsMadeSecure(t *testing.T) {
	bubble.Run(t, testAnInsecureClusterIsMadeSecure)
}

func testAnInsecureClusterIsMadeSecure(t *testing.T) {
	const clients, marker = 200, "a-policy-that-is-sealed"
	files, written := t.TempDir(), t.TempDir()
	log := must(os.Create(filepath.Join(written, "log")))
	t.Cleanup(func() { _ = log.Close() })
	cluster := nodetest.Start(t, 3, func(c *node.Config) {
		c.Insecure, c.Snapshot = true, "file:"+filepath.Join(written, "snapshot")
		c.Logger = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	})
	old := cluster.Running()
	cluster.Apply(old[0], strings.Replace(document("shop"), "jobs", marker, 1))
	hits := &weirv1.CheckBatchRequest{}
	for i := range clients {
		hits.Requests = append(hits.Requests, &weirv1.CheckRequest{Domain: "shop", Hits: uint32(1 + i), Attributes: attributes("client", fmt.Sprint(i))})
	}
	must(old[0].Limiter.CheckBatch(t.Context(), hits))
	key := must(weirv1.NewAuthClient(old[0].Conn).Bootstrap(t.Context(), &weirv1.BootstrapRequest{})).GetKey()

	valid := certs.ValidFor(time.Now(), time.Hour)
	ca, gossipKey, dataKey := must(certs.NewAuthority(files, valid)), keyring.New(), keyring.New()
	gossipFile, dataFile := filepath.Join(files, "gossip.keys"), filepath.Join(files, "data.key")
	err := errors.Join(os.WriteFile(gossipFile, keyring.Text(gossipKey), 0o600), os.WriteFile(dataFile, keyring.Text(dataKey), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	stopAll(t, cluster)
	for _, n := range old {
		c, own := &n.Config, must(ca.IssueNode(n.ID(), nil, valid))
		c.Insecure, c.Auth, c.GossipKeys, c.DataKey = false, "on", gossipFile, dataFile
		c.TLSCA, c.TLSCert, c.TLSKey = ca.Files.Cert, own.Cert, own.Key
		cluster.StartAgain(n)
	}
	for _, n := range cluster.Running() {
		nodetest.Eventually(t, "the node is ready", n.Ready)
	}

	s := &secured{Node: cluster.Running()[1].Node, t: t, trust: &tls.Config{RootCAs: certs.Pool(ca.Certificate), MinVersion: tls.VersionTLS12}}
	s.admin = s.as(key)
	must(s.admin.CheckBatch(s.admin.ctx, hits))
	nodetest.Eventually(t, "every client has its hits from before and after the restart", func() error {
		for i := range clients {
			if got, want := s.used("shop", "pace", fmt.Sprint(i)), int64(2*(1+i)); got != want {
				return fmt.Errorf("client %d has %d hits, want %d", i, got, want)
			}
		}
		return nil
	})

	revoked := s.key("app", "limiter", "shop", 0)
	app := s.as(revoked.GetKey())
	app.http("GET /v1/members", "")
	must(s.admin.RevokeKey(s.admin.ctx, &weirv1.RevokeKeyRequest{Id: revoked.GetId()}))
	for _, n := range cluster.Running() {
		there := (&secured{Node: n.Node, t: t, trust: s.trust}).as(revoked.GetKey())
		nodetest.Eventually(t, "every node refuses the revoked key", func() error {
			if code, answer := there.http("POST /v1/check", "{}"); code != http.StatusUnauthorized {
				return errors.New(answer)
			}
			return nil
		})
	}
	const token = "a.token.of-another-service"
	var answers []string
	for _, bad := range []string{revoked.GetKey(), key[:len(key)-1], token} {
		_, answer := s.as(bad).http("GET /v1/policies", "")
		answers = append(append(answers, answer), app.redis().do("AUTH "+bad)...)
	}
	for _, call := range []string{"GET /metrics", "GET /v1/audit", "GET /v1/history"} {
		_, answer := s.admin.http(call, "")
		answers = append(answers, answer)
	}
	for _, n := range cluster.Running() {
		cluster.Kill(n)
	}

	secrets := map[string]string{
		"the admin's key": key[18:48], "a revoked key": revoked.GetKey()[18:48], "a token": token,
		"the gossip key": string(gossipKey[:]), "the gossip key in base64": base64.RawStdEncoding.EncodeToString(gossipKey[:]),
		"the data key": string(dataKey[:]), "the data key in base64": base64.RawStdEncoding.EncodeToString(dataKey[:]),
		"a node's key": strings.Split(string(must(os.ReadFile(old[0].Config.TLSKey))), "\n")[2],
	}
	searched := map[string][]byte{"the answers": []byte(strings.Join(answers, "\n"))}
	for _, dir := range []string{written, filepath.Dir(old[0].Config.DataDir)} {
		if err := fs.WalkDir(os.DirFS(dir), ".", func(path string, d fs.DirEntry, err error) error {
			if err == nil && d.Type().IsRegular() {
				searched[path], err = fs.ReadFile(os.DirFS(dir), path)
			}
			return err
		}); err != nil {
			t.Fatal(err)
		}
	}
	for place, text := range searched {
		for name, secret := range secrets {
			if bytes.Contains(text, []byte(secret)) {
				t.Errorf("%s is in %s", name, place)
			}
		}
		if plain := place == "the answers" || place == "log" || strings.HasSuffix(place, ".jsonl"); !plain && bytes.Contains(text, []byte(marker)) {
			t.Errorf("the name of a policy is in %s", place)
		}
	}
	accessLog := string(searched[filepath.Join(s.ID(), "access.jsonl")])
	for _, want := range []string{`"actor":"app"`, `"outcome":"denied"`, `"reason":"revoked"`, `"reason":"malformed"`} {
		if !strings.Contains(accessLog, want) {
			t.Errorf("access.jsonl lacks %s:\n%s", want, accessLog)
		}
	}
}

// stopAll stops all nodes at once, as SIGTERM does.
func stopAll(t *testing.T, cluster *nodetest.Cluster) {
	running := cluster.Running()
	stopped := make(chan error)
	for _, n := range running {
		go func() { stopped <- n.Close(t.Context()) }()
	}
	for range running {
		if err := <-stopped; err != nil {
			t.Log(err) // the last nodes find nobody to hand their partitions to
		}
	}
	for _, n := range running {
		cluster.Kill(n)
	}
}
