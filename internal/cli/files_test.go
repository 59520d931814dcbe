package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/policy/records"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/internal/test/slow"
)

const perAddress = `domain: site
policies:
  - {name: p, key: [client_ip], limits: [{algorithm: sliding_log, rate: 1/10s}]}
`

// atNode returns a function that runs a command with standard input at a new node.
func atNode(t *testing.T) func(stdin string, args ...string) result {
	n := apitest.Open(t, apitest.Shop)
	return func(stdin string, args ...string) result {
		return weirIn(t.Context(), stdin, append(args, "--addr", n.Addr, "--timeout", "1m")...)
	}
}

func TestMountedConfigMap(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"..2027_01/site.yaml": "\ufeff# ours\r\n---\r\n" + perAddress, "..2027_01/more/b.yaml": "domain: b\npolicies: []\n",
		".github/ci.yml": "jobs: {}\n", "._site.yaml": "\x00\x05",
	} {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for link, to := range map[string]string{
		"..data": "..2027_01", "site.yaml": "..data/site.yaml", "more": "..data/more", "loop": ".",
	} {
		if err := os.Symlink(to, filepath.Join(dir, link)); err != nil {
			t.Skip(err)
		}
	}
	for _, path := range []string{dir, filepath.Join(dir, "..data")} {
		weir(t, "policy", "validate", path).want(t, exitOK, "domain site, valid", "domain b, valid")
	}
}

func TestPoliciesLargerThanAnAnswer(t *testing.T) { bubble.Run(t, testPoliciesLargerThanAnAnswer) }

func testPoliciesLargerThanAnAnswer(t *testing.T) {
	at := atNode(t)
	var all strings.Builder
	for i := range 3 {
		fmt.Fprintf(&all, "---\ndomain: d%d\npolicies:\n", i)
		for j := range 60 {
			fmt.Fprintf(&all, "- name: p%d\n  key: []\n  limits: unlimited\n# %s\n", j, strings.Repeat("x", 50_000))
		}
	}
	at(all.String(), "policy", "apply", "-", "--yes").want(t, exitOK, "180 to add")
	got := at("", "policy", "get").want(t, exitOK, "d2: version")
	at(got.out, "policy", "diff", "-").want(t, exitOK, "nothing changes")
	at("", "policy", "list").want(t, exitOK, "d2 ", "p59", "per-client")
	large := perAddress + "---\n" + strings.Repeat("#", 4<<20) + "\ndomain: b\n"
	weir(t, "policy", "validate", file(t, "a.yaml", large)).want(t, exitError, "a.yaml:4:", "a document has at most 4 MiB")
}

func TestPolicyListAndDelete(t *testing.T) { bubble.Run(t, testPolicyListAndDelete) }

func testPolicyListAndDelete(t *testing.T) {
	at := atNode(t)
	at(perAddress, "policy", "apply", "-", "--yes").want(t, exitOK)
	at("", "policy", "list", "site").want(t, exitOK, "site", "enforce", "client_ip", "1/10s")
	at("", "policy", "list", "site", "-o", "json").want(t, exitOK, `"name": "p"`)
	at("", "policy", "delete", "sight", "--yes").want(t, exitError, `no policies of domain "sight"`)
	at("n\n", "policy", "delete", "site").want(t, exitDenied, "- site/p", "nothing applied")
	at("y\n", "policy", "delete", "site").want(t, exitOK, "applied")
	if r := at("", "policy", "list"); strings.Contains(r.out, "site") || !strings.Contains(r.out, "shop") {
		t.Errorf("after site was deleted the list is\n%s", r.out)
	}
}

func TestClientFiles(t *testing.T) { bubble.Run(t, testClientFiles) }

func testClientFiles(t *testing.T) {
	at := atNode(t)
	apply := func(text string, more ...string) result {
		return at(text, append([]string{"clients", "apply", "-f", "-"}, more...)...)
	}
	apply("\ufeff[\r\n{\"domain\":\"shop\",\r\n\"id\":\"a\"},\r\n# b\r\n"+
		`{"domain":"shop","id":"b","access":"Block","note":"\u202e\u009b","expires":"2227-01-31 00:00:00+00"}]`).
		want(t, exitOK, "2 records")
	at("", "clients", "get", "shop", "b").want(t, exitOK, `"block"`, "2227-01-31T00:00:00Z", `\u202e\u009b`)
	apply("name,tier\n").want(t, exitError, "standard input:1:", "one record a line")
	apply("\n"+`{"domain":"shop","id":"a","expires":"2027-01-31 10:00:00"}`).want(t, exitError, ":2: expires:", "and zone")
	apply(`{"domain":"shop","id":"a","tier":1}`).want(t, exitError, ":1: tier:", "in quotes")
	apply("", "--replace", "shop").want(t, exitError, "--allow-empty")
	apply(`{"domain":"Shop","id":"a"}`, "--replace", "shop").want(t, exitError, "--allow-empty")
	apply(`{"domain":"shop","id":"a"} {"domain":"Shop","id":"b"}`, "--replace", "shop").
		want(t, exitOK, "1 removed", "1 record of other domains")
	apply("", "--replace", "shop", "--allow-empty").want(t, exitOK, "1 removed")
}

func TestListFiles(t *testing.T) { bubble.Run(t, testListFiles) }

func testListFiles(t *testing.T) {
	at := atNode(t)
	put := func(text string, more ...string) result {
		return at(text, append([]string{"lists", "put", "shop", "drop", "--of", "client_ip", "--action", "block"}, more...)...)
	}
	want := func(want string) {
		t.Helper()
		var got []string
		for _, e := range decode[records.List](t, at("", "lists", "get", "shop", "drop")).Entries {
			if e.Except {
				e.Value = "!" + e.Value
			}
			got = append(got, e.Value)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("the list has %q, want %s", got, want)
		}
	}
	put("", "192.0.2.1", "192.0.2.1/32").want(t, exitOK)
	want("192.0.2.1")
	put("\ufeff; list\r\n10.0.0.0/8 ; A1\r\n\r\n192.0.2.0/24# b\r\n203.0.113.7\t4\r\n10.0.0.0/8", "-f", "-").
		want(t, exitOK, "1 removed")
	at("10.0.0.0/8\n", "lists", "add", "shop", "drop", "-f", "-", "--except").want(t, exitOK)
	put("10.0.0.0/8\n192.0.2.0/24\n192.0.2.9\n", "-f", "-").want(t, exitOK)
	at("192.0.2.9 # ours\n", "lists", "remove", "shop", "drop", "-f", "-").want(t, exitOK)
	put("# failed\n", "-f", "-").want(t, exitError, "--allow-empty")
	put("").want(t, exitError, "--allow-empty")
	put("", "-").want(t, exitUsage, "-f -")
	put("192.0.2.1\n<html>\n", "-f", "-").want(t, exitError, "standard input:2:")
	put("192.0.2.1 192.0.2.2\n", "-f", "-").want(t, exitError, "standard input:1:")
	at("", "lists", "remove", "shop", "drop", "-f", "-").want(t, exitError, "no value")
	want("!10.0.0.0/8 192.0.2.0/24")
	put("", "--allow-empty").want(t, exitOK, "1 exception")
	want("")
}

func TestRefreshKeepsTheActionOfAList(t *testing.T) { bubble.Run(t, testRefreshKeepsTheActionOfAList) }

func testRefreshKeepsTheActionOfAList(t *testing.T) {
	at := atNode(t)
	put := func(more ...string) result {
		return at("DE\n", append([]string{"lists", "put", "shop", "drop", "--of", "geo.country"}, more...)...)
	}
	action := func() string { return decode[records.List](t, at("", "lists", "get", "shop", "drop")).Action }
	put("UK", "--action", "Block").want(t, exitOK, "write \"GB\"")
	if put("-f", "-").want(t, exitOK); action() != "block" {
		t.Errorf("after a refresh the action is %q, want block", action())
	}
	if put("DE").want(t, exitOK); action() != "block" {
		t.Errorf("after a put without --action it is %q, want block", action())
	}
	if put("DE", "--action", "none").want(t, exitOK); action() == "block" {
		t.Error("--action none has no effect")
	}
}

func TestForCountsFromTheNodesTime(t *testing.T) { bubble.Run(t, testForCountsFromTheNodesTime) }

func testForCountsFromTheNodesTime(t *testing.T) {
	n := apitest.Open(t, apitest.Shop)
	now := time.Now().Add(time.Hour).UTC() // the machines' clocks differ
	n.Buckets.Time.Store(now.UnixNano())
	at := func(line string) result { return weir(t, append(strings.Fields(line), "--addr", n.Addr)...) }
	at("lists put shop abusers 192.0.2.1 --of client_ip --action block").want(t, exitOK)
	for change, read := range map[string]string{
		"clients put shop eve --access block": "clients get shop eve",
		"lists add shop abusers 192.0.2.2":    "lists get shop abusers",
	} {
		at(change+" --for 10m").want(t, exitOK)
		at(read).want(t, exitOK, now.Add(10*time.Minute).Format(time.RFC3339))
	}
	at("clients set shop bob --access block --until "+now.Add(-time.Minute).Format(time.RFC3339)).want(t, exitUsage, "has passed")
}

func TestPutKeepsTheBlockOfAClient(t *testing.T) { bubble.Run(t, testPutKeepsTheBlockOfAClient) }

func testPutKeepsTheBlockOfAClient(t *testing.T) {
	at := atNode(t)
	put := func(more ...string) records.Client {
		at("", append([]string{"clients", "put", "shop", "mallory"}, more...)...).want(t, exitOK)
		return decode[records.Client](t, at("", "clients", "get", "shop", "mallory"))
	}
	put("--tier", "free")
	put("--access", "block", "--for", "1h")
	if got := put("--tier", "gold"); got.Access != "block" || got.AccessUntil == nil || got.Tier != "gold" {
		t.Errorf("after a put without --access the record is %+v, want gold and the block with its end", got)
	}
	if got := put("--access", "none"); got.Access == "block" {
		t.Error("--access none has no effect")
	}
	put("--access", "block")
	at(`{"domain":"shop","id":"mallory"}`, "clients", "apply", "-f", "-").want(t, exitOK, "a block stays")
	at("", "check", "shop", "client=mallory").want(t, exitDenied, "blocked")
}

func TestListLargerThanAnAnswer(t *testing.T) {
	slow.Only(t)
	bubble.Run(t, testListLargerThanAnAnswer)
}

func testListLargerThanAnAnswer(t *testing.T) {
	at := atNode(t)
	keys := func(from, to, size int) string {
		var b strings.Builder
		for i := from; i < to; i++ {
			fmt.Fprintf(&b, "%0*d\n", size, i)
		}
		return b.String()
	}
	put := []string{"lists", "put", "shop", "keys", "--of", "api_key", "-f", "-"}
	at("a\n", "lists", "put", "shop", "later", "--of", "user", "-f", "-").want(t, exitOK)
	at(keys(0, 4300, 2000), put...).want(t, exitOK)
	at(keys(100, 4500, 2000), put...).want(t, exitOK, "100 removed")
	at("", "lists", "list").want(t, exitOK, "4400", "later")
	if got := decode[records.List](t, at("", "lists", "get", "shop", "keys")); len(got.Entries) != 4400 {
		t.Errorf("got %d entries, want 4400", len(got.Entries))
	}
	at(keys(0, 100_001, 1), put...).want(t, exitError, ":100001:", "at most 100000")
}

func TestOtherYAMLFiles(t *testing.T) {
	policies := file(t, "p.yaml", "domain: d\npolicies: [{name: p, match: {\"a:b\": c}, key: [], limits: unlimited}]\n")
	test := func(rows string) result { return weirIn(t.Context(), rows, "policy", "test", "-f", policies, "-") }
	const row = "- {domain: d, attributes: {a:b: c}, reason: exempt}\r\n"
	test("\ufeff"+row+"---\n"+row).want(t, exitOK, "2 of 2")
	test("- {domain: d, attributes: {user:ann}, reason:no_policy}").want(t, exitOK, "1 of 1")
	test("- {domain: [d]}").want(t, exitError, ":1:12: this kind of value")
	deep := file(t, "deep.yaml", strings.Repeat("[", 5000))
	weir(t, "policy", "test", "-f", policies, deep).want(t, exitError, "deep.yaml:1:", "in each other")
	weir(t, "policy", "import", deep).want(t, exitError, "deep.yaml:1:", "in each other")
	if _, err := served(t, "--config", deep); err == nil || !strings.Contains(err.Error(), "in each other") {
		t.Errorf("settings nested 5000 deep: got %v, want a refusal of the depth", err)
	}
	if cfg, err := served(t, "--config", file(t, "weir.yaml", "\ufeffzone: west\r\n")); err != nil || cfg.Zone != "west" {
		t.Errorf("settings with a byte order mark: got zone %q, %v, want west", cfg.Zone, err)
	}
	if _, err := served(t, "--config", file(t, "weir.yaml", "{zone:a: b}")); !errtest.Contains(err, "zone:a: unknown setting") {
		t.Errorf("the setting zone:a was accepted, or the error is wrong: %v", err)
	}
}

func TestSimulateSpreadsOnlyWithinASecond(t *testing.T) {
	var log string
	for _, r := range [][2]int{{2, 0}, {1, 0}, {1, 10}} {
		log += fmt.Sprintf("203.0.113.%d - - [01/Feb/2027:08:00:%02d +0000] \"GET / HTTP/1.1\" 200 1\n", r[0], r[1])
	}
	slow := file(t, "slow.yaml", perAddress)
	fast := file(t, "fast.yaml", perAddress+"  - {name: q, key: [], limits: [{algorithm: sliding_log, rate: 9/s}]}\n")
	simulate := func(args ...string) result {
		return weirIn(t.Context(), log, append([]string{"simulate", "-", "-f"}, args...)...)
	}
	simulate(slow, "-o", "json").want(t, exitOK, `"allowed": 3`)
	simulate(fast).want(t, exitOK, "spread evenly", "p: 1, or 0")
	simulate(slow, "--against", fast).want(t, exitOK, "spread evenly", "0 requests now allowed")
	simulate(slow, "--clients", file(t, "c.json", `{"domain":"Site","id":"a"}`)).want(t, exitOK, `is of domain "site"`)
}
