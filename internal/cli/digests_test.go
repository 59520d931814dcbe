package cli

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const paidPlans = `
domain: paid
clients: {attribute: api_key}
policies:
  - {name: plan, key: [api_key], meter: true, limits: [{name: quota, algorithm: fixed_window, rate: 10/month}]}
`

func digestOf(secret string) string { return fmt.Sprintf("#sha256:%x", sha256.Sum256([]byte(secret))) }

// startPaid returns a node with a document, and a way to run commands there.
func startPaid(t *testing.T, dir, document string) (*leakSearch, func(args ...string) result) {
	s := &leakSearch{t: t, node: serve(t, "--data-dir", dir, "--policies", file(t, "paid.yaml", document))}
	s.node.ready(t)
	return s, func(args ...string) result { return weir(t, append(args, "--addr", s.node.grpc)...) }
}

func TestExportsOfSecretIDsWorkInEveryCluster(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s, here := startPaid(t, t.TempDir(), paidPlans)
		other, there := startPaid(t, t.TempDir(), paidPlans)
		s.run("clients", "set", "paid", "sk-1", "--access", "block")
		s.run("clients", "set", "paid", "sk-2", "--label", "name=Acme", "--month-day", "17", "--tier", "pro")
		s.run("lists", "put", "paid", "banned", "sk-4", "sk-5", "--of", "api_key", "--action", "block")
		listing := here("clients", "list", "paid", "-o", "json")
		listing.want(t, exitOK, digestOf("sk-1"), digestOf("sk-2"))
		export := file(t, "export.json", listing.out)

		here("clients", "apply", "-f", export, "--replace", "paid", "--dry-run").want(t, exitOK, "0 records would change")
		s.run("clients", "set", "paid", "sk-3", "--tier", "gold")
		mixed := file(t, "mixed.json", strings.Replace(listing.out, digestOf("sk-2"), "sk-2", 1))
		here("clients", "apply", "-f", mixed, "--replace", "paid", "--dry-run").want(t, exitOK, "1 record would change")
		here("clients", "apply", "-f", mixed, "--replace", "paid").want(t, exitOK, "1 removed")
		here("clients", "get", "paid", "sk-2").want(t, exitOK, "sk-2", "Acme")
		weir(t, "policy", "explain", "--offline", "-f", file(t, "paid.yaml", paidPlans), "--clients", export, "paid", "api_key=sk-1").
			want(t, exitOK, "block")

		there("clients", "apply", "-f", export).want(t, exitOK, "given as a digest")
		_, list := s.request("GET", s.node.http+"/v1/lists/paid/banned", "")
		if status, text := other.request("PUT", other.node.http+"/v1/lists/paid/banned", list); status != http.StatusOK {
			t.Fatalf("another cluster responds to a list with %d %s", status, text)
		}
		for _, run := range []func(...string) result{here, there} {
			run("check", "paid", "api_key=sk-1").want(t, exitDenied, "blocked")
			run("check", "paid", "api_key=sk-4").want(t, exitDenied, "blocked")
			run("lists", "remove", "paid", "banned", "sk-4", digestOf("sk-5")).want(t, exitOK)
			run("check", "paid", "api_key=sk-4").want(t, exitOK)
			run("check", "paid", "api_key=sk-5").want(t, exitOK)
			run("check", "paid", "api_key=sk-2").want(t, exitOK)
			time.Sleep(time.Minute)
			run("billing", "--domain", "paid", "--period", "current").want(t, exitOK, "-17,", ",pro 2")
		}
		there("keys", "inspect", "paid", "--customer", "Acme").want(t, exitUsage, "only the digest")
		there("violations", "--customer", "Acme").want(t, exitUsage, "only the digest")
		there("keys", "forget", "api_key="+digestOf("sk-2")).want(t, exitUsage, "give the secret itself")
		here("keys", "forget", "api_key="+digestOf("sk-2")).want(t, exitOK, "not billed yet")
		here("billing", "--domain", "paid", "--period", "current").want(t, exitOK, "\nid=", "-17,")
		there("clients", "set", "paid", "sk-2", "--label", "name=Acme").want(t, exitOK)
		there("keys", "inspect", "paid", "--customer", "Acme", "-o", "json").want(t, exitOK, `"remaining": 9`)
		there("billing", "--domain", "paid", "--period", "current").want(t, exitOK, "-17,")
	})
}

func TestADigestIsNoCredential(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s, here := startPaid(t, t.TempDir(), paidPlans)
		s.run("clients", "set", "paid", "sk-1", "--access", "allow")
		s.run("lists", "put", "paid", "friends", "sk-2", "--of", "api_key", "--action", "allow")
		s.run("clients", "set", "paid", "sk-3", "--tier", "gold")
		for _, key := range []string{"sk-1", "sk-2", "sk-3"} {
			here("check", "paid", "api_key="+digestOf(key), "--hits", "10").want(t, exitOK)
			here("check", "paid", "api_key="+digestOf(key)).want(t, exitDenied)
			here("check", "paid", "api_key="+key, "--hits", "10").want(t, exitOK)
		}
	})
}

func TestAPolicyThatIsNewerThanARecordShowsNoWrongCount(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s, here := startPaid(t, t.TempDir(), paidPlans)
		s.run("clients", "set", "paid", "sk-1", "--label", "name=Acme")
		s.run("policy", "apply", "--yes", "-f", file(t, "more.yaml", paidPlans+"  - {name: pace, group: b, key: [api_key], limits: [{rate: 5/h}]}\n"))
		s.run("check", "paid", "api_key=sk-1")
		here("keys", "inspect", "paid", "--customer", "Acme", "--policy", "plan", "-o", "json").want(t, exitOK, `"remaining": 9`)
		here("keys", "inspect", "paid", "--customer", "Acme", "--policy", "pace").want(t, exitUsage, "give the id itself")
		here("keys", "reset", "paid", "api_key="+digestOf("sk-1")).want(t, exitUsage, "give the id itself")
		s.run("clients", "set", "paid", "sk-1", "--label", "name=Acme")
		here("keys", "inspect", "paid", "--customer", "Acme", "--policy", "pace", "-o", "json").want(t, exitOK, `"remaining": 4`)
	})
}

func TestIDsAreHashedOnceADocumentNamesThemAsCredentials(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		dir, key := t.TempDir(), "sk_"+recordMark
		s, here := startPaid(t, dir, "domain: paid\npolicies: [{name: all, key: [user], limits: [{rate: 5/h}]}]")
		s.run("clients", "set", "paid", key, "--access", "block")
		time.Sleep(5 * time.Second)
		here("clients", "list", "paid").want(t, exitOK, key)
		unfinished := filepath.Join(dir, "raft", "snapshots", "1-2-3.tmp") // as a node leaves it that is killed
		if err := errors.Join(os.Mkdir(unfinished, 0o700), os.WriteFile(filepath.Join(unfinished, "state.bin"), []byte(`"id":"`+key), 0o600)); err != nil {
			t.Fatal(err)
		}
		s.run("policy", "apply", "--yes", "-f", file(t, "paid.yaml", paidPlans))
		time.Sleep(5 * time.Second)
		here("clients", "list", "paid").want(t, exitOK, digestOf(key))
		s.run("clients", "set", "paid", "sk-later", "--access", "block")
		s.node.end(t)
		// The history and the audit chain have the id from the time when it was no secret.
		if names := filesWith(t, dir, `"id":"`+key); names != nil {
			t.Errorf("%q have the record", names)
		}

		again := serve(t, "--data-dir", dir)
		again.ready(t)
		for _, key := range []string{key, "sk-later"} {
			weir(t, "check", "paid", "api_key="+key, "--addr", again.grpc).want(t, exitDenied, "blocked")
		}
	})
}

func TestAProxysOwnNodeHashesTheIDsThatItTakesFromCredentials(t *testing.T) {
	const shop = "domain: shop\npolicies: [{name: all, key: [client_ip], limits: [{rate: 5/h}]}]\n"
	for _, c := range []struct{ name, attribute, policies, want string }{
		{"bearer key", "client=bearer:Authorization", shop, digestOf("id-1")},
		{"ordinary header", "client=header:X-User", shop, "id-1"},
		{"another attribute", "login=basic:", shop, "id-1"},
		{"another domain, whose ids may be ordinary", "client=bearer:Authorization", shop + "---\n" + paidPlans, "id-1"},
	} {
		bubble.Subtest(t, c.name, func(t *testing.T) {
			get := runProxy(t, "127.0.0.1:8000", "--policies", file(t, "shop.yaml", c.policies), "--domain", "shop", "--data-dir", t.TempDir(),
				"--attribute", c.attribute)
			get()
			weir(t, "clients", "set", "shop", "id-1", "--access", "block").want(t, exitOK)
			weir(t, "clients", "list", "shop").want(t, exitOK, c.want)
			weir(t, "check", "shop", "client=id-1").want(t, exitDenied, "blocked")
			time.Sleep(time.Minute)
			weir(t, "keys", "top").want(t, exitOK, "client_ip=127.")
		})
	}
}

func TestASimulationShowsNoCredential(t *testing.T) {
	log := file(t, "log.json", `{"ts":1799178963,"request":{"remote_ip":"192.0.2.1","method":"GET","uri":"/"},"key":"sk-1"}`+"\n")
	weir(t, "simulate", "-f", file(t, "paid.yaml", paidPlans), "--field", "api_key=key", log).want(t, exitOK, "api_key="+digestOf("sk-1")[:20]+" ")
}

// A sender that does not know digests finds none of a listing in its file, and removes them beside writing their keys.
func TestACallThatWritesAKeyAndRemovesItsDigestIsRefused(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s, here := startPaid(t, t.TempDir(), paidPlans)
		admin := weirv1.NewAdminClient(nodetest.Dial(t, s.node.grpc))
		block := func(id string) []byte { return fmt.Appendf(nil, `{"domain": "paid", "id": %q, "access": "block"}`, id) }
		put := func(id string) *weirv1.RecordChange {
			return &weirv1.RecordChange{What: &weirv1.RecordChange_Client{Client: block(id)}}
		}
		merge := func(id string) *weirv1.RecordChange {
			return &weirv1.RecordChange{What: &weirv1.RecordChange_ClientFields{ClientFields: block(id)}}
		}
		remove := func(id string) *weirv1.RecordChange {
			return &weirv1.RecordChange{What: &weirv1.RecordChange_RemoveClient{RemoveClient: &weirv1.RecordName{Domain: "paid", Name: id}}}
		}
		for _, tt := range []struct {
			name    string
			changes []*weirv1.RecordChange
			refusal string
		}{
			{"removal last", []*weirv1.RecordChange{put("sk-1"), remove(digestOf("sk-1"))}, "record 2 removes the client that record 1 writes"},
			{"removal first", []*weirv1.RecordChange{remove(digestOf("sk-1")), put("sk-1")}, "record 1 removes the client that record 2 writes"},
			{"some fields", []*weirv1.RecordChange{merge("sk-1"), remove(digestOf("sk-1"))}, "record 2 removes the client that record 1 writes"},
			{"another client", []*weirv1.RecordChange{put("sk-1"), remove(digestOf("sk-2"))}, ""},
			{"both by the key", []*weirv1.RecordChange{remove("sk-1"), put("sk-1")}, ""},
			{"both by the digest", []*weirv1.RecordChange{remove(digestOf("sk-1")), put(digestOf("sk-1"))}, ""},
		} {
			s.run("clients", "set", "paid", "sk-1", "--access", "block")
			s.run("clients", "set", "paid", "sk-2", "--tier", "pro")
			_, err := admin.ChangeRecords(t.Context(), &weirv1.ChangeRecordsRequest{Changes: tt.changes})
			if !errtest.ContainsIf(tt.refusal != "", err, tt.refusal) || strings.Contains(fmt.Sprint(err), "sk-1") {
				t.Errorf("%s: got %v, want the refusal %q without the key", tt.name, err, tt.refusal)
			}
			here("check", "paid", "api_key=sk-1").want(t, exitDenied, "blocked")
		}
	})
}

// The short form of a way back to a release without digests: the key and its digest have a record each.
func TestHashingKeepsTheCreditOfBothRecords(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const wallet = `{domain: paid, clients: {attribute: NAME}, policies: [{name: plan, key: [NAME], limits: [{name: quota, rate: 10/month}]}]}`
		s, here := startPaid(t, t.TempDir(), strings.ReplaceAll(wallet, "NAME", "customer"))
		s.run("clients", "grant", "paid", "sk-1", "plan/quota", "5", "--id", "second")
		s.run("clients", "grant", "paid", digestOf("sk-1"), "plan/quota", "300", "--id", "first")
		s.run("policy", "apply", "--yes", "--force", file(t, "paid.yaml", strings.ReplaceAll(wallet, "NAME", "api_key")))
		time.Sleep(5 * time.Second)
		if listing := here("clients", "list", "paid", "-o", "json").want(t, exitOK, digestOf("sk-1")); strings.Contains(listing.out, "sk-1") {
			t.Errorf("the key is still readable: %s", listing.out)
		}
		here("check", "paid", "api_key=sk-1", "-o", "json").want(t, exitOK, `"remaining": 314`)
	})
}
