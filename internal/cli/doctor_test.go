package cli

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/metadata"

	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/incidentstest"
	"github.com/weir-io/weir/internal/test/testenv"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// diagnosis waits until the first line of weir doctor has a text.
func diagnosis(t *testing.T, n *nodetest.Node, first string, args ...string) (r result) {
	t.Helper()
	nodetest.Eventually(t, "the doctor to say "+first, func() error {
		r = weir(t, append([]string{"doctor", "--addr", n.Addresses().GRPC}, args...)...)
		if line, _, _ := strings.Cut(r.out, "\n"); !strings.Contains(line, first) {
			return errors.New(r.out + r.err)
		}
		return nil
	})
	return r
}

func TestDoctorNamesLostNodes(t *testing.T) { bubble.Run(t, testDoctorNamesLostNodes) }

func testDoctorNamesLostNodes(t *testing.T) {
	c := nodetest.Start(t, 3)
	asked, second, third := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	if r := diagnosis(t, asked, "all is well: 3 nodes").want(t, exitOK); strings.Count(r.out, "\n") != 1 {
		t.Errorf("a healthy cluster gets %q, want one line", r.out)
	}
	c.Kill(third)
	diagnosis(t, asked, "critical: "+third.ID()+" does not respond").want(t, exitDenied, "effect", "next", "could not ask "+third.ID())
	c.Kill(second)
	diagnosis(t, asked, "there is no leader: voters "+second.ID()+" and "+third.ID()+" are unreachable").want(t, exitDenied)
	found := decode[struct {
		Problems []struct{ Name string }
		Missing  []string
	}](t, weir(t, "doctor", "--addr", asked.Addresses().GRPC, "-o", "json").want(t, exitDenied))
	if len(found.Problems) != 1 || found.Problems[0].Name != "WeirNoLeader" || len(found.Missing) != 2 {
		t.Errorf("got %+v, want only WeirNoLeader, and two missing nodes", found)
	}
	weir(t, "healthcheck", "--http-addr", asked.Addresses().HTTP).want(t, exitOK, "ready\n", "there is no leader")
}

func TestNodeThatHangsDidNotAnswerInTime(t *testing.T) {
	bubble.Run(t, testNodeThatHangsDidNotAnswerInTime)
}

func testNodeThatHangsDidNotAnswerInTime(t *testing.T) {
	hanging, err := netstack.Listen("tcp", "127.0.0.1:0") // it accepts nothing, as a suspended process
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = hanging.Close() }()
	for _, tls := range []string{"--tls=true", "--tls=false"} {
		weir(t, "doctor", tls, "--addr", hanging.Addr().String()).want(t, exitDenied, "did not respond in time", "could not ask")
	}
}

func TestDoctorNamesAnAddressThatDoesNotAnswer(t *testing.T) {
	bubble.Run(t, testDoctorNamesAnAddressThatDoesNotAnswer)
}

func testDoctorNamesAnAddressThatDoesNotAnswer(t *testing.T) {
	n := nodetest.Start(t, 1).Nodes[0]
	diagnosis(t, n, "all is well")
	closed := "unix:" + filepath.Join(testenv.SocketDir(t), "s")
	weir(t, "doctor", "--addr", n.Addresses().GRPC+","+closed).want(t, exitDenied, "warning: ", closed)
}

func TestDoctorDoesNotBlameANodeForTheWrongProtocol(t *testing.T) {
	bubble.Run(t, testDoctorDoesNotBlameANodeForTheWrongProtocol)
}

func testDoctorDoesNotBlameANodeForTheWrongProtocol(t *testing.T) {
	n := nodetest.Start(t, 1).Nodes[0]
	if r := weir(t, "doctor", "--addr", n.Addresses().HTTP).want(t, exitError, "--tls-ca"); r.out != "" {
		t.Errorf("got the diagnosis %q, want only an error", r.out)
	}
}

func TestDoctorTellsATeamOnlyOfAttacksOnItsDomains(t *testing.T) {
	bubble.Run(t, testDoctorTellsATeamOnlyOfAttacksOnItsDomains)
}

func testDoctorTellsATeamOnlyOfAttacksOnItsDomains(t *testing.T) {
	clock := incidentstest.NewClock()
	n := nodetest.Start(t, 1, func(cfg *node.Config) { cfg.Clock, cfg.Auth = clock, "on" }).Nodes[0]
	at := func(line string, args ...string) result {
		return weir(t, slices.Concat(splitArgs(line), args, []string{"--addr", n.Addresses().GRPC})...)
	}
	key := at("auth bootstrap").want(t, exitOK).out
	admin := file(t, "admin.key", key)
	at("policy apply --yes", file(t, "shop.yaml", watchedShop), "--key-file", admin).want(t, exitOK)
	ctx := metadata.AppendToOutgoingContext(t.Context(), "authorization", "Bearer "+strings.TrimSpace(key))
	send := func(rounds, perSecond int, address string) {
		check := &weirv1.CheckRequest{Domain: "shop", Attributes: []*weirv1.Attribute{{Key: "client_ip", Value: address}}}
		batch := &weirv1.CheckBatchRequest{Requests: slices.Repeat([]*weirv1.CheckRequest{check}, perSecond)}
		clock.Rounds(ctx, rounds, func() {
			if _, err := n.Limiter.CheckBatch(ctx, batch); err != nil {
				t.Fatal(err)
			}
		})
	}
	send(7, 1, "198.51.100.9")
	send(3, 30, flooder)
	readerOf := func(domain string) string {
		made := at("auth key create --role reader --name "+domain+" --domain "+domain, "--key-file", admin)
		return file(t, domain+".key", made.want(t, exitOK).out)
	}
	diagnosis(t, n, "critical: an attack is in progress", "--key-file", readerOf("shop")).want(t, exitDenied)
	at("doctor --key-file", readerOf("blog")).want(t, exitOK, "no problem in your domains")
}

// Every name and secret here has the word "hush".
func TestBundleHasNoSecretAndNoCustomer(t *testing.T) {
	bubble.Run(t, testBundleHasNoSecretAndNoCustomer)
}

func testBundleHasNoSecretAndNoCustomer(t *testing.T) {
	notify := file(t, "hush.yaml",
		`receivers: [{name: hush-hook, type: webhook, url: "http://hush:hush@127.0.0.1:1/hush", secret_file: `+
			file(t, "hush.key", "a-hush-signing-key")+`}]`)
	feeds := file(t, "feeds.yaml", `feeds: [{domain: hush-shop, list: hush-list, file: hush.txt}]`)
	c := nodetest.Start(t, 2, func(cfg *node.Config) {
		cfg.Watch, cfg.KeyNames, cfg.Notify, cfg.Feeds = true, true, notify, feeds
		cfg.RESPDomain, cfg.HTTPHosts, cfg.WatchAttributes = "hush", []string{"hush.example"}, []string{"hush"}
	})
	n := c.Nodes[0]
	c.Apply(n, `{domain: hush-shop, policies: [{name: hush-plan, key: [client],
  limits: [{name: hush-limit, algorithm: fixed_window, rate: 1/d}]}]}`)
	at := func(line string) result {
		return weir(t, append(splitArgs(line), "--addr", n.Addresses().GRPC)...)
	}
	at("clients put hush-shop hush-customer --tier hush-tier").want(t, exitOK)
	at("check hush-shop client=hush-customer --hits 2").want(t, exitDenied)
	at("silence WeirFeedFails --label list=hush-list --for 1h --reason hush").want(t, exitOK)

	path := filepath.Join(t.TempDir(), "weir.json")
	diagnosis(t, n, "the feed of the list hush-shop/hush-list fails", "--bundle", path).want(t, exitDenied, "is silenced")
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		if strings.Contains(line, "hush") {
			t.Errorf("the bundle has %s", line)
		}
	}
	result{out: string(text)}.want(t, 0, `"WeirFeedFails"`, `"list": "list-1"`, `"notify": "(set)"`, `"bucket_memory"`,
		`weir_checks_total{domain=\"domain-1\",outcome=\"denied\"`, "goroutine profile", `"raft_suffrage"`,
		`"`+c.Nodes[1].ID()+`": {`, " go1.")
}

func TestATeamSeesItsOwnCallersWithoutVerdicts(t *testing.T) {
	bubble.Run(t, testATeamSeesItsOwnCallersWithoutVerdicts)
}

func testATeamSeesItsOwnCallersWithoutVerdicts(t *testing.T) {
	n := nodetest.Start(t, 1, func(cfg *node.Config) { cfg.Auth = "on" }).Nodes[0]
	at := func(line string, args ...string) result {
		return weir(t, slices.Concat(splitArgs(line), args, []string{"--addr", n.Addresses().GRPC})...)
	}
	admin := file(t, "admin.key", at("auth bootstrap").want(t, exitOK).out)
	keyOf := func(role, domain string) string {
		return at("auth key create --role", role, "--name", role+"-"+domain, "--domain", domain, "--key-file", admin).want(t, exitOK).out
	}
	service := strings.TrimSpace(keyOf("limiter", "shop"))
	shop, blog := file(t, "shop.key", keyOf("reader", "shop")), file(t, "blog.key", keyOf("reader", "blog"))
	repeat(t, time.Second, func(ctx context.Context) {
		ctx = metadata.AppendToOutgoingContext(ctx, "authorization", "Bearer "+service)
		_, _ = n.Limiter.Check(ctx, &weirv1.CheckRequest{Domain: "shop", Report: true, Refund: true}) // it is meant to fail
	})
	time.Sleep(5 * time.Second)
	at("doctor --key-file", shop).want(t, exitOK, "note: at n1: a caller has begun to get no verdict")
	time.Sleep(50 * time.Second)
	if r := at("doctor --key-file", shop).want(t, exitDenied, "a caller steadily gets no verdict"); strings.Contains(r.out, "note:") {
		t.Errorf("the note stays beside the problem:\n%s", r.out)
	}
	if r := at("doctor --key-file", blog).want(t, exitOK); !strings.HasPrefix(r.out, "no problem in your domains") {
		t.Errorf("another team sees:\n%s", r.out)
	}
}
