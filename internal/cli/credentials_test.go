package cli

import (
	"bufio"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"html"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/base/netstack/grpcdial"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/poll"
)

// Every secret of these tests ends in secretMark. The ids of records and the values of lists end in recordMark instead.
const (
	secretMark = "M4rk3dS3cr3t"
	recordMark = "M4rk3dR3c0rd"
)

// marked returns a secret that names the interface which it is sent through.
func marked(through string) string { return "sk_live_0123_" + through + "_" + secretMark }

const credentialPolicies = `
domain: shop
policies:
  - {name: keys, group: a, key: [api_key], meter: {notify: [100%]}, limits: [{algorithm: fixed_window, rate: 1/month}]}
  - {name: clients, group: b, key: [client], meter: {notify: [100%]}, limits: [{algorithm: fixed_window, rate: 1/month}]}
  - {name: visitors, group: c, key: [visitor], limits: [{rate: 1/h}]}
  - {name: pins, group: d, key: [pin], limits: [{rate: 1/h}]}
  - {name: logins, group: f, key: [login], meter: true, limits: [{algorithm: fixed_window, rate: 1/month}]}
  - {name: users, group: e, key: [user], limits: [{rate: 1/h}]}
`

const paidByKey = `
domain: paid
clients: {attribute: api_key}
policies: [{name: plan, key: [api_key], meter: {notify: [100%]}, limits: [{algorithm: fixed_window, rate: 1/month}]}]
`

// A leakSearch runs a node and a proxy, and collects all that they write or serve.
type leakSearch struct {
	t    *testing.T
	node *servedNode
	// dir has all files of the node and of the proxy.
	dir string
	// found has the texts by the place that they come from.
	found     map[string]string
	stopProxy func()
}

const leakProxy, leakStatus, leakRESP = "127.0.0.1:8000", "127.0.0.1:8001", "127.0.0.1:6380"

func startLeakSearch(t *testing.T) *leakSearch {
	s := &leakSearch{t: t, dir: t.TempDir(), found: map[string]string{}}
	s.node = serve(t, "--data-dir", s.path("data"), "--policies", file(t, "shop.yaml", credentialPolicies), "--resp-addr", leakRESP,
		"--decision-log", s.path("decisions"), "--decision-log-allowed", "1", "--log-level", "debug", "--watch-secrets", "pin")
	s.node.ready(t)
	service := bubble.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(service.Close)
	upstream := strings.Replace(service.URL, "://", "://ann:"+marked("upstream")+"@", 1) + "/?key=" + marked("upstream")
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan result, 1)
	go func() {
		done <- weirIn(ctx, "", "proxy", "--listen", leakProxy, "--status-listen", leakStatus, "--upstream", upstream, "--addr", s.node.grpc,
			"--domain", "shop", "--api", "llm", "--access-log", s.path("access"), "--log-usage",
			"--attribute", "api_key=header:X-Api-Key", "--attribute", "client=bearer:Authorization", "--attribute", "client=query:key",
			"--attribute", "visitor=cookie:sid", "--attribute", "user=header:X-User",
			"--attribute", "login=basic:X-Login", "--attribute", "login=header:X-Auth:Credential=([^/]+)/")
	}()
	t.Cleanup(stop)
	s.stopProxy = func() {
		stop()
		r := <-done
		r.want(t, exitOK)
		s.found["the proxy's log"] = r.out + r.err
	}
	poll.Eventually(t, "the proxy listens", func() error {
		conn, err := netstack.Dial(ctx, "tcp", leakProxy)
		if err != nil {
			return err
		}
		return conn.Close()
	})
	return s
}

func (s *leakSearch) path(name string) string { return filepath.Join(s.dir, name) }

// request returns the status and the body of a response. fields are names and values.
func (s *leakSearch) request(method, address, body string, fields ...string) (status int, text string) {
	s.t.Helper()
	r, err := http.NewRequestWithContext(s.t.Context(), method, "http://"+address, strings.NewReader(body))
	if err != nil {
		s.t.Fatal(err)
	}
	for field := range slices.Chunk(fields, 2) {
		r.Header.Set(field[0], field[1])
	}
	r.Host = cmp.Or(r.Header.Get("Host"), r.Host)
	resp, err := (&http.Transport{DisableKeepAlives: true, DialContext: netstack.Dialer()}).RoundTrip(r)
	if err != nil {
		s.t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	raw, _ := io.ReadAll(resp.Body) // an error shows in the text
	return resp.StatusCode, string(raw)
}

// run runs a command that must succeed, and returns what it prints.
func (s *leakSearch) run(args ...string) string {
	s.t.Helper()
	r := weir(s.t, append(args, "--addr", s.node.grpc)...)
	r.want(s.t, exitOK)
	return r.out + r.err
}

// send sends one request with a secret through each interface.
func (s *leakSearch) send() {
	t, node := s.t, s.node.http
	s.request("GET", leakProxy+"/", "", "X-Api-Key", marked("header"))
	s.request("GET", leakProxy+"/", "", "Authorization", "Bearer "+marked("bearer"))
	s.request("GET", leakProxy+"/", "", "Authorization", "Bearer sk-of-acme")
	s.request("GET", leakProxy+"/?key="+marked("query"), "")
	s.request("GET", leakProxy+"/", "", "Cookie", "sid="+marked("cookie"))
	s.request("GET", leakProxy+"/", "", "X-User", "an-ordinary-id-of-more-than-24-bytes")
	s.request("GET", node+"/v1/decide?domain=shop&bearer.client=Authorization", "", "Authorization", "Bearer "+marked("decide"))
	s.sendLogins()
	s.request("POST", node+"/v1/check", fmt.Sprintf(`{"domain":"shop","attributes":{"client":%q,"weir.secret":"x, client"}}`, marked("http")))
	s.request("POST", node+"/v1/GetRateLimits",
		fmt.Sprintf(`{"requests":[{"name":"n","unique_key":%q,"hits":1,"limit":1,"duration":3600000}]}`, marked("gubernator")))
	for _, key := range []string{marked("inline"), "user:42", "firstname.lastname@example.com", "2001:db8:1234:5678:9abc:def0:1:2"} {
		s.request("POST", node+"/v1/check",
			fmt.Sprintf(`{"domain":"shop","limit":{"name":"n","key":%q,"algorithm":"token_bucket","count":1,"period":3600}}`, key))
	}
	for _, key := range []string{"sk_client_", "sk_blocked_"} {
		weir(t, "check", "paid", "api_key="+key+recordMark, "--addr", s.node.grpc)
	}
	weir(t, "check", "shop", "api_key="+marked("grpc"), "pin="+marked("setting"), "--addr", s.node.grpc)

	redis, err := netstack.Dial(t.Context(), "tcp", leakRESP)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = redis.Close() }()
	_, _ = fmt.Fprintf(redis, "CL.THROTTLE %s 0 1 3600\r\nWEIR.CHECK shop 1 client %s weir.secret client\r\nPING\r\n",
		marked("throttle"), marked("redis")) // an error shows in the labels that are missing
	for lines := bufio.NewScanner(redis); lines.Scan() && lines.Text() != "+PONG"; {
		s.found["the Redis protocol"] += lines.Text()
	}

	conn, err := grpcdial.NewClient(s.node.grpc, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	entries := []*ratelimitv3.RateLimitDescriptor_Entry{{Key: "api_key", Value: marked("envoy")}}
	override := &ratelimitv3.RateLimitDescriptor_RateLimitOverride{RequestsPerUnit: 1, Unit: typev3.RateLimitUnit_DAY}
	for _, d := range []*ratelimitv3.RateLimitDescriptor{{Entries: entries}, {Entries: entries, Limit: override}} {
		call := &rlsv3.RateLimitRequest{Domain: "shop", Descriptors: []*ratelimitv3.RateLimitDescriptor{d}}
		if _, err := rlsv3.NewRateLimitServiceClient(conn).ShouldRateLimit(t.Context(), call); err != nil {
			t.Fatal(err)
		}
	}
}

// sendLogins sends a user of HTTP Basic and an access key through the proxy, /v1/decide and Go's middleware.
func (s *leakSearch) sendLogins() {
	const accessKey = "Credential=([^/]+)/"
	basic := func(through string) string {
		return "Basic " + base64.StdEncoding.EncodeToString([]byte(marked(through)+":"+marked("password")))
	}
	signed := func(through string) string {
		return "AWS4-HMAC-SHA256 Credential=" + marked(through) + "/20270105/eu/s3, Signature=0f"
	}
	s.request("GET", leakProxy+"/", "", "X-Login", basic("proxy"))
	s.request("GET", leakProxy+"/", "", "X-Auth", signed("proxy-s3"))
	decide := s.node.http + "/v1/decide?domain=shop&"
	s.request("GET", decide+"basic.login=Authorization", "", "Authorization", basic("decide"))
	s.request("GET", decide+"header.login="+url.QueryEscape("Authorization:"+accessKey), "", "Authorization", signed("decide-s3"))

	c, err := client.Dial(s.node.grpc)
	if err != nil {
		s.t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	for authorization, login := range map[string]client.Extractor{
		basic("go"):     client.FromBasicAuth("login"),
		signed("go-s3"): client.FromHeaderRegexp("login", "Authorization", regexp.MustCompile(accessKey)),
		marked("whole"): client.FromHeader("login", "Authorization"),
	} {
		r := httptest.NewRequestWithContext(s.t.Context(), "GET", "/", nil)
		r.Header = http.Header{"Authorization": {authorization}, "Cookie": {"sid=" + marked(authorization[:3])}}
		describe := client.HTTPRequest("shop", login, client.FromCookie("visitor", "sid"))
		client.Middleware(c, describe, client.MiddlewareOptions{})(http.NotFoundHandler()).ServeHTTP(httptest.NewRecorder(), r)
		if _, err := c.Check(s.t.Context(), describe(r)); err != nil {
			s.t.Errorf("a check with two credentials: %v", err)
		}
	}
}

var pageLink = regexp.MustCompile(`href="(/ui/[^"#]*)`)

// readPages follows the dashboard's links. It reads each page of a key or a customer, and one of each other path.
func (s *leakSearch) readPages() {
	seen := map[string]bool{}
	for next := []string{"/ui/"}; len(next) > 0; next = next[1:] {
		_, page := s.request("GET", s.node.http+next[0], "")
		s.found[next[0]] = page
		for _, link := range pageLink.FindAllStringSubmatch(page, -1) {
			address := html.UnescapeString(link[1])
			kind, query, _ := strings.Cut(address, "?")
			if (strings.HasPrefix(kind, "/ui/key") || strings.HasPrefix(kind, "/ui/customer")) && !strings.Contains(query, "window=") {
				kind = address
			}
			if !seen[kind] && len(seen) < 120 && !strings.HasPrefix(kind, "/ui/static") && !strings.HasPrefix(kind, "/ui/manual") {
				seen[kind], next = true, append(next, address)
			}
		}
	}
}

// collect reads all that is served, stops the proxy and the node, and reads all that they have written.
func (s *leakSearch) collect() {
	for path := range strings.FieldsSeq(`/v1/keys/top?limit=100 /v1/violations /v1/usage?by=client /v1/ledger?domain=shop /v1/ledger?domain=paid
		/v1/billing?domain=shop&period=current /v1/clients/paid /v1/lists/paid /v1/lists/paid/banned
		/v1/stats /v1/history /v1/audit /v1/alerts /v1/incidents /v1/cost /metrics`) {
		status, text := s.request("GET", s.node.http+path, "")
		if s.found[path] = text; status != http.StatusOK {
			s.t.Errorf("GET %s: %d %s", path, status, text)
		}
	}
	_, s.found["the proxy's metrics"] = s.request("GET", leakStatus+"/metrics", "")
	s.readPages()
	for _, command := range []string{
		"keys top --limit 100", "violations", "usage --domain shop --period all", "billing --domain shop --period current",
		"clients list", "clients list -o json", "lists list -o json", "lists get paid banned",
	} {
		s.found["weir "+command] = s.run(strings.Fields(command)...)
	}
	s.run("snapshot", "save", "--to", "file:"+s.path("backup"))
	s.found["weir doctor"] = weir(s.t, "doctor", "--bundle", s.path("bundle"), "--addr", s.node.grpc).out
	s.stopProxy()
	s.node.end(s.t)
	s.found["the node's log"] = s.node.out.String() + s.node.err.String()
	err := filepath.WalkDir(s.dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		text, err := os.ReadFile(path)
		s.found["file "+filepath.ToSlash(path[len(s.dir)+1:])] = string(text)
		return err
	})
	if err != nil {
		s.t.Fatal(err)
	}
}

// leakOf returns the text around a mark, also if that is in hex or base64, or "".
func leakOf(text, mark string) string {
	forms := []string{mark, hex.EncodeToString([]byte(mark))}
	for shift := range 3 {
		forms = append(forms, base64.RawStdEncoding.EncodeToString([]byte(mark[shift:shift+9])))
	}
	for _, form := range forms {
		if at := strings.Index(text, form); at >= 0 {
			return text[max(0, at-100):min(len(text), at+40)]
		}
	}
	return ""
}

func TestNothingHoldsACredential(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := startLeakSearch(t)
		s.run("policy", "apply", "-f", file(t, "paid.yaml", paidByKey), "--yes")
		s.found["the changes of records"] = s.run("clients", "set", "paid", "sk_client_"+recordMark, "--label", "name=Globex") +
			s.run("lists", "put", "paid", "banned", "sk_blocked_"+recordMark, "--of", "api_key", "--action", "block")
		s.run("clients", "set", "shop", "sk-of-acme", "--label", "account=Acme")
		s.send()
		s.send() // which is denied
		time.Sleep(time.Minute)

		for _, command := range []string{
			"usage --domain shop --customer " + marked("bearer"),
			"usage --domain shop --customer client=" + marked("redis"),
			"usage --domain shop --customer Acme",
			"violations --customer Acme",
			"violations --attribute visitor:" + marked("cookie"),
			"violations --attribute key:" + marked("throttle"),
		} {
			if got := s.run(strings.Fields(command)...); !regexp.MustCompile(`#[0-9a-f]{12}`).MatchString(got) {
				t.Errorf("weir %s finds no hash:\n%s", command, got)
			}
		}
		if bill := s.run("billing", "--domain", "shop", "--period", "current", "--labels", "account"); !strings.Contains(bill, "Acme") {
			t.Errorf("the bill lacks the label of a client whose id is a credential:\n%s", bill)
		}
		s.run("keys", "forget", "client="+marked("decide"))
		if got := s.run("violations", "--attribute", "client:"+marked("decide")); strings.Contains(got, "#") {
			t.Errorf("a forgotten credential has violations:\n%s", got)
		}

		s.collect()
		for place, text := range s.found {
			if leak := leakOf(text, secretMark); leak != "" {
				t.Errorf("%s has a secret: %q", place, leak)
			}
			if leak := leakOf(text, recordMark); leak != "" {
				t.Errorf("%s has the id of a record: %q", place, leak)
			}
		}
		violations := s.found["/v1/violations"]
		for text, want := range map[string]int{
			`"policy":"keys"`: 3, `"policy":"clients"`: 5, `"policy":"visitors"`: 4, `"policy":"pins"`: 1, `"policy":"_inline"`: 7,
			`"policy":"logins"`: 7,
		} {
			if got := strings.Count(violations, text); got != want {
				t.Errorf("%d violations have %s, want %d: %s", got, text, want, violations)
			}
		}
		for _, readable := range []string{
			"an-ordinary-id-of-more-than-24-bytes", "user:42", "firstname.lastname@example.com", "2001:db8:1234:5678:9abc:def0:1:2", "sk_live_012#",
		} {
			if !strings.Contains(violations, readable) {
				t.Errorf("no violation shows %s", readable)
			}
		}
	})
}

func TestRefusedAddressesShowNoPassword(t *testing.T) {
	for _, args := range [][]string{
		{"--upstream", "ftp://ann:" + secretMark + "@127.0.0.1:1"},
		{"--upstream", "ann:" + secretMark + "@127.0.0.1:1"},
		{"--upstream", "http://127.0.0.1:port/?key=" + secretMark},
		{"--upstream", "http://127.0.0.1:1", "--addr", "http://ann:" + secretMark + "@127.0.0.1:1"},
	} {
		r := weir(t, append([]string{"proxy", "--domain", "shop", "--listen", "127.0.0.1:0"}, args...)...)
		if r.code != exitUsage || strings.Contains(r.out+r.err, secretMark) {
			t.Errorf("weir proxy %s exits %d and prints %s%s, want a refusal without the secret", args, r.code, r.out, r.err)
		}
	}
}
