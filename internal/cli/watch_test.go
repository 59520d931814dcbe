package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const watchedShop = `domain: shop
policies: [{name: per-user, key: [user], limits: [{name: daily, algorithm: token_bucket, rate: 1/d}]}]
`

// watched starts nodes that watch, with a policy that denies a user's second check.
func watched(t *testing.T, nodes int) *nodetest.Cluster {
	t.Helper()
	c := nodetest.Start(t, nodes, func(cfg *node.Config) { cfg.Watch, cfg.KeyNames = true, true })
	c.Apply(c.Nodes[0], watchedShop)
	return c
}

// deny makes one check for each user that is denied.
func deny(t *testing.T, n *nodetest.Node, users ...string) {
	t.Helper()
	for _, user := range users {
		r, err := n.Limiter.Check(t.Context(), &weirv1.CheckRequest{Domain: "shop", Hits: 2, Attributes: []*weirv1.Attribute{{Key: "user", Value: user}}})
		if err != nil || r.GetAllowed() {
			t.Fatalf("check of %q: %v, %v; want a denial", user, r, err)
		}
	}
}

// says waits until a buffer has a text.
func says(t *testing.T, b *buffer, text string) {
	t.Helper()
	nodetest.Eventually(t, "the output", func() error {
		if !strings.Contains(b.String(), text) {
			return fmt.Errorf("%q lacks %q", b, text)
		}
		return nil
	})
}

func TestUsageByDayOrMonthReadsTheLedger(t *testing.T) {
	bubble.Run(t, testUsageByDayOrMonthReadsTheLedger)
}

func testUsageByDayOrMonthReadsTheLedger(t *testing.T) {
	c := nodetest.Start(t, 1, func(cfg *node.Config) {
		cfg.Watch, cfg.KeyNames, cfg.WatchAttributes = true, true, []string{"month"}
	})
	c.Apply(c.Nodes[0], meteredShop)
	at := func(line string) result {
		return weir(t, append(splitArgs(line), "--addr", c.Nodes[0].Addresses().GRPC)...)
	}
	at("check shop user=acme month=june --hits 7").want(t, exitOK)
	at("usage --domain shop --by day --format csv").want(t, exitOK, ",plan,1,user=acme,,7,")
	at("usage --domain shop --by Day").want(t, exitOK, "PERIOD", "user=acme")
	at("usage --domain shop --by day --window 1h").want(t, exitUsage, "--period")
	// A watched attribute of that name keeps its meaning.
	at("usage --domain shop --by month").want(t, exitOK, "CHECKS", "june")
	at("usage --domain shop --by month --period all").want(t, exitOK, "PERIOD", "user=acme")
}

func TestCommandsFindAndNameCustomers(t *testing.T) { bubble.Run(t, testCommandsFindAndNameCustomers) }

func testCommandsFindAndNameCustomers(t *testing.T) {
	c := watched(t, 1)
	for _, domain := range []string{"llm", "other"} {
		c.Apply(c.Nodes[0], "{domain: "+domain+", clients: {attribute: api_key}, policies: "+
			"[{name: plan, key: [api_key], limits: [{name: pace, algorithm: token_bucket, rate: 1/h}]}]}")
	}
	at := func(line string) result {
		return weir(t, append(splitArgs(line), "--addr", c.Nodes[0].Addresses().GRPC)...)
	}
	at("clients set llm sk-1 --label account=initech --label region=eu").want(t, exitOK)
	at("clients set llm sk-2 --label account=initech").want(t, exitOK)
	at("clients set llm sk-3 --label name=Acme --label account=a17 --label region=eu").want(t, exitOK)
	at("clients list").want(t, exitOK, "NAME", "initech", "Acme")
	for _, request := range []string{"llm api_key=sk-1", "llm api_key=sk-2", "llm api_key=sk-3", "other api_key=sk-1"} {
		at("check --hits 2 " + request)
	}
	hash := regexp.MustCompile(`(#\w+) \(Acme\)`).FindStringSubmatch(at("keys top").want(t, exitOK, "(initech)", "(Acme)").out)[1]
	for filter, rows := range map[string]int{
		"--customer INITECH": 2, "--attribute account=initech": 2, "--attribute region=eu": 2, "--customer sk-1": 1,
		"--customer acme": 1, "--customer a17": 1, "--customer account=a17": 1, "--customer " + hash: 1,
	} {
		out := at("violations "+filter).want(t, exitOK).out
		if strings.Count(out, "llm/plan") != rows || strings.Contains(out, "other/") {
			t.Errorf("%s: want %d rows of llm:\n%s", filter, rows, out)
		}
	}
	for _, command := range []string{"violations", "keys inspect llm", "policy explain llm"} {
		at(command+" --customer eu").want(t, exitUsage, "several customers", hash+" (Acme)", "(initech)")
		at(command+" --customer nobody").want(t, exitUsage, "no record has")
		if r := at(command+" --customer acme").want(t, exitOK, "Acme", "plan"); strings.Contains(r.out+r.err, "sk-") {
			t.Errorf("%s shows a secret:\n%s%s", command, r.out, r.err)
		}
	}
	at("keys inspect llm --customer initech").want(t, exitUsage, "several clients")
	at("keys inspect llm api_key=sk-1 --customer acme").want(t, exitUsage, "only one of them")
	at("violations --customer acme --attribute user=7").want(t, exitUsage, "give one of them")
}

func TestWatchCommands(t *testing.T) { bubble.Run(t, testWatchCommands) }

func testWatchCommands(t *testing.T) {
	n := watched(t, 1).Nodes[0]
	at := func(line string) result {
		return weir(t, append(splitArgs(line), "--addr", n.Addresses().GRPC)...)
	}
	for line, why := range map[string]string{
		"stats": "no checks in the last 10m", "keys top --by denied": "no key was denied",
		"usage --by user --domain shop": "had the attribute user in the last 10m for --domain shop", "violations": "no violations",
	} {
		if r := at(line).want(t, exitOK, why); r.out != "" {
			t.Errorf("weir %s prints %q, want nothing", line, r.out)
		}
	}
	deny(t, n, "7", "7", "<script>", "=cmd()", "a\nb\x1b[2J\u202e")
	at("stats --series").want(t, exitOK, "last 10m")
	for line, words := range map[string][]string{
		"stats":                              {"shop/per-user       5       5       0  100.0%"},
		"keys top":                           {"enforce       2       2       0  user=7", "user=<script>", `user=a\nb\x1b[2J\u202e`},
		"keys top -o json":                   {`\u001b[2J\u202e`},
		"alerts":                             {"WeirNodeDown", "critical  inactive  fires if a node does not respond"},
		"alerts -o json":                     {`"state": "inactive"`},
		"usage --by user":                    {"2       2  100.0%       0  7\n", `a\nb\x1b`},
		"usage --by user --format csv":       {"value,checks,denied,error", "'=cmd(),1,1,0"},
		"violations --since 1h":              {"active", "limited  shop/per-user  daily       user=7", `a\nb\x1b`},
		"violations --limit 1":               {"--cursor="},
		"violations --attribute user==cmd()": {"user==cmd()"},
		"violations --since 2999-01-01":      {"no violations"},
	} {
		if r := at(line).want(t, exitOK, words...); strings.ContainsAny(r.out, "\x1b\u202e") || strings.Contains(r.out, "a\nb") {
			t.Errorf("weir %s prints what a terminal obeys: %q", line, r.out)
		}
	}
	for line, path := range map[string]string{
		"keys top --by denied": "keys/top?by=denied", "usage --by user": "usage?by=user", "violations --limit 2": "violations?limit=2",
	} {
		if got, want := decode[any](t, at(line+" -o json")), getJSON(t, n, path); !reflect.DeepEqual(got, want) {
			t.Errorf("weir %s -o json is %v, and the HTTP API says %v", line, got, want)
		}
	}
	for line, word := range map[string]string{
		"stats --window 5m": "1m, 10m", "keys top --by x": "denied", "keys forget user": "NAME=VALUE", "usage --by shoe": "watch_attributes",
		"usage --format csv -o json": "exclude", "violations --since soon": "--since", "violations --limit 0": "--limit",
		"violations --attribute 7": "NAME=VALUE", "violations --cursor x": "cursor", "violations --follow --cursor x": "--cursor",
	} {
		at(line).want(t, exitUsage, word)
	}
	at("keys forget user=7").want(t, exitOK, "entries erased on "+n.ID())
	at("violations --attribute user:7").want(t, exitOK, "no violations")

	for i := range 1100 {
		deny(t, n, fmt.Sprint("u", i))
	}
	ids := map[string]bool{}
	for _, v := range decode[struct{ Violations []struct{ ID string } }](t, at("violations --limit 1050 -o json")).Violations {
		ids[v.ID] = true
	}
	if len(ids) != 1050 {
		t.Errorf("two pages have %d different violations, want 1050", len(ids))
	}
}

func getJSON(t *testing.T, n *nodetest.Node, path string) any {
	t.Helper()
	r, err := http.Get("http://" + n.Addresses().HTTP + "/v1/" + path)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = r.Body.Close() }()
	text, err := io.ReadAll(r.Body)
	if err != nil {
		t.Fatal(err)
	}
	return decode[any](t, result{out: string(text)})
}

func TestFollowingViolationsOutlastsANode(t *testing.T) {
	bubble.Run(t, testFollowingViolationsOutlastsANode)
}

func testFollowingViolationsOutlastsANode(t *testing.T) {
	c := watched(t, 3)
	first, second := c.Nodes[1], c.Nodes[0]
	deny(t, second, "earlier")
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	out, complaints, code := &buffer{}, &buffer{}, make(chan int, 1)
	go func() {
		addrs := first.Addresses().GRPC + "," + second.Addresses().GRPC
		code <- Run(ctx, nil, []string{"violations", "--follow", "--since", "1h", "-o", "json", "--addr", addrs}, strings.NewReader(""), out, complaints)
	}()
	says(t, out, `"user":"earlier"`)
	deny(t, second, "live")
	says(t, out, `"user":"live"`)
	c.Kill(first)
	deny(t, second, "meanwhile")
	says(t, out, `"user":"meanwhile"`)
	says(t, complaints, "the stream broke")
	weir(t, "keys", "forget", "user=live", "--addr", second.Addresses().GRPC).want(t, exitError, "not erased on "+first.ID())
	weir(t, "stats", "--addr", second.Addresses().GRPC).want(t, exitOK, "warning: no response from "+first.ID())
	interrupt()
	if got := <-code; got != exitOK {
		t.Errorf("exit code %d after Ctrl-C, want 0: %s", got, complaints)
	}
	for line := range strings.Lines(out.String()) {
		if !json.Valid([]byte(line)) {
			t.Errorf("%q is no line of JSON", line)
		}
	}
}

func TestWatchCommandsNameANodeThatCannotAnswer(t *testing.T) {
	bubble.Run(t, testWatchCommandsNameANodeThatCannotAnswer)
}

func testWatchCommandsNameANodeThatCannotAnswer(t *testing.T) {
	old, gone := startFake(t).addr, deadAddr(t)
	for _, line := range []string{"stats", "keys top", "keys forget user=7", "usage", "violations", "violations --follow", "alerts"} {
		weir(t, append(splitArgs(line), "--addr", old)...).want(t, exitError, "does not know this call")
	}
	weir(t, "violations", "--follow", "--addr", gone).want(t, exitError, "no node responds")
}

func TestADecisionLogHasStandardOutputToItself(t *testing.T) {
	bubble.Run(t, testADecisionLogHasStandardOutputToItself)
}

func testADecisionLogHasStandardOutputToItself(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	out, complaints, code := &buffer{}, &buffer{}, make(chan int, 1)
	go func() {
		code <- Run(ctx, nil, append([]string{"serve", "--decision-log", "-"}, free...), strings.NewReader(""), out, complaints)
	}()
	says(t, complaints, "weir listens")
	says(t, complaints, "\nready\n")
	stop()
	if got := <-code; got != exitOK || out.String() != "" {
		t.Errorf("exit code %d and output %q, want 0 and nothing", got, out)
	}
}
