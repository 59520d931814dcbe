package cli

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/freeaddr"
	"github.com/weir-io/weir/internal/test/oidctest"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
)

// A recipeProxy is the command of a recipe, between a real node with the recipe's policies and a service that echoes.
type recipeProxy struct {
	t        *testing.T
	client   *http.Client
	status   string // the address of --status-listen
	document string
	cluster  *nodetest.Cluster
	sent     int
	served   atomic.Int64 // requests that reached the service
	nodeLog  *os.File
}

// runRecipe runs a recipe of the manual. replace has old and new texts of its policies and its command.
func runRecipe(t *testing.T, file, title string, replace ...string) *recipeProxy {
	page, err := os.ReadFile("../../docs/" + file)
	if err != nil {
		t.Fatal(err)
	}
	recipe := regexp.MustCompile("(?s)# " + title + "\n.*?```yaml\n(.*?)```.*?\nweir (proxy .*?)(?: &\n|```)").FindStringSubmatch(string(page))
	p := &recipeProxy{t: t, document: strings.NewReplacer(replace...).Replace(recipe[1]), status: freeaddr.Free(t)}
	service := bubble.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		p.served.Add(1)
		body, _ := io.ReadAll(r.Body) // an error shows in the answer
		_, _ = fmt.Fprintf(w, "%d %s", r.ContentLength, body)
	}))
	t.Cleanup(service.Close)
	if p.nodeLog, err = os.Create(filepath.Join(t.TempDir(), "log")); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.nodeLog.Close() })
	p.cluster = nodetest.Start(t, 1, func(c *node.Config) { c.Logger = slog.New(slog.NewTextHandler(p.nodeLog, nil)) })
	p.cluster.Apply(p.cluster.Nodes[0], p.document)
	command := strings.NewReplacer(append(replace, "http://127.0.0.1:8080", service.URL, "\\\n", " ")...).Replace(recipe[2])
	var args []string
	for _, word := range regexp.MustCompile(`'[^']*'|\S+`).FindAllString(command, -1) {
		args = append(args, strings.Trim(word, "'"))
	}
	front := freeaddr.Free(t)
	args = append(args, "--listen", front, "--status-listen", p.status,
		"--trusted-proxies", "loopback", "--addr", p.cluster.Nodes[0].Addresses().GRPC)
	done := make(chan result, 1)
	go func() { done <- weirIn(t.Context(), "", args...) }()
	t.Cleanup(func() { (<-done).want(t, exitOK) })
	p.client = &http.Client{Transport: &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return netstack.Dial(ctx, "tcp", front)
	}}}
	t.Cleanup(p.client.CloseIdleConnections)
	p.await("/healthz", 200, "ok")
	return p
}

func (p *recipeProxy) await(path string, status int, text string) {
	p.t.Helper()
	poll.Eventually(p.t, path, func() error { return socketAnswers(p.status, path, status, text) })
}

// want sends a request such as "POST /login", and returns the answer's header and body. fields are names and values.
func (p *recipeProxy) want(status int, line string, body io.Reader, fields ...string) (http.Header, string) {
	p.t.Helper()
	method, target, _ := strings.Cut(line, " ")
	r, err := http.NewRequestWithContext(p.t.Context(), method, "http://shop.example"+target, body)
	if err != nil {
		p.t.Fatal(err)
	}
	p.sent++
	r.Header.Set("X-Forwarded-For", fmt.Sprint("192.0.2.", p.sent%256)) // so that no limit by address denies
	for i := 0; i < len(fields); i += 2 {
		r.Header.Add(fields[i], fields[i+1])
	}
	resp, err := p.client.Do(r)
	if err != nil {
		p.t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != status {
		p.t.Errorf("%s with %.60q: got %d %.200q, %v; want %d", line, fields, resp.StatusCode, text, err, status)
	}
	return resp.Header, string(text)
}

func TestRecipeUserFromToken(t *testing.T) { bubble.Run(t, testRecipeUserFromToken) }

func testRecipeUserFromToken(t *testing.T) {
	provider, forger := oidctest.New(t), oidctest.New(t)
	provider.Start()
	p := runRecipe(t, "recipes.md", "The user of a token", "https://id.example.com", provider.URL, "shop-api", "weir")
	p.await("/metrics", 200, "weir_jwt_keys_stale 0")
	left := func(status int, line, token, want string) {
		t.Helper()
		header, _ := p.want(status, line, nil, "Authorization", "Bearer "+token)
		if got := header.Get("RateLimit") + header.Get("WWW-Authenticate"); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
	left(200, "GET /v1/a", provider.Token(), `"free";r=999;`)
	for _, bad := range []string{forger.Token(oidctest.Claims{"iss": provider.URL}), provider.Token(oidctest.Claims{"exp": 1})} {
		left(200, "GET /home", bad, `"anonymous"`)
		for _, path := range []string{"/v1/a", "/V1/a", "//v1/a", "/%761/a", "/v1", "/v1;x/a"} {
			left(401, "GET "+path, bad, "invalid_token")
		}
		for _, path := range []string{"/x/..;/v1/a", "/v1/report/../../x"} {
			left(400, "GET "+path, bad, "")
		}
	}
	left(200, "GET /v1/a", provider.Token(oidctest.Claims{"jti": "refreshed"}), `"free";r=998;`)
	gold := provider.Token(oidctest.Claims{"sub": "bob", "account": oidctest.Claims{"plan": "gold"}})
	left(200, "GET /v1/a", gold, `"gold"`)
	p.want(401, "OPTIONS /v1/a", nil)
	p.want(200, "OPTIONS /v1/a", nil, "Access-Control-Request-Method", "GET")
	p.want(401, "OPTIONS /v1/a", nil, "Access-Control-Request-Method", "GET", "Cookie", "session=1")
	left(200, "OPTIONS /v1/a", gold, `"gold"`)
	p.want(401, "GET //x/v1/a", nil)
	p.want(400, "GET /home", nil, "Authorization", "Bearer "+gold, "Authorization", "Bearer x")
	p.await("/metrics", 200, `weir_jwt_invalid_total{reason="expired"} 9`)

	// Records take precedence over the claim, and the node says so.
	addr := p.cluster.Nodes[0].Addresses().GRPC
	p.cluster.Apply(p.cluster.Nodes[0], p.document+"clients: {attribute: user}\n")
	weirIn(t.Context(), "", "clients", "set", "users", "bob", "--tier", "free", "--addr", addr).want(t, exitOK)
	poll.Eventually(t, "the warning", func() error {
		p.want(200, "GET /v1/a", nil, "Authorization", "Bearer "+gold)
		if log, _ := os.ReadFile(p.nodeLog.Name()); !strings.Contains(string(log), "attribute=client.tier") {
			return fmt.Errorf("the log is %s", log)
		}
		return nil
	})
}

func TestRecipeWithUsualTokens(t *testing.T) { bubble.Run(t, testRecipeWithUsualTokens) }

func testRecipeWithUsualTokens(t *testing.T) {
	provider := oidctest.New(t)
	provider.Start()
	p := runRecipe(t, "recipes.md", "The user of a token", "https://id.example.com", provider.URL,
		"--jwt-audience shop-api", "--jwt-audiences web,ios --jwt-audience-claim client_id")
	p.await("/metrics", 200, "weir_jwt_keys_stale 0")
	p.want(200, "GET /v1/a", nil, "Authorization", "Bearer "+provider.Token(oidctest.Claims{"aud": "web"}))
	p.want(200, "GET /v1/a", nil, "Authorization", "Bearer "+provider.Token(oidctest.Claims{"aud": nil, "client_id": "ios"}))
	p.want(401, "GET /v1/a", nil, "Authorization", "Bearer "+provider.Token(oidctest.Claims{"aud": nil}))
}

func TestRepeatedTokenFlagsAreRefused(t *testing.T) {
	for _, flag := range []string{"--jwt-issuer", "--jwt-audience", "--policies", "--trusted-proxies"} {
		weirIn(t.Context(), "", "proxy", "--upstream", "nowhere", "--domain", "site", flag, "private", flag, "loopback").
			want(t, exitUsage, "only the last "+flag+" would count")
	}
}

func TestProxyWithoutTheKeysOfTokens(t *testing.T) { bubble.Run(t, testProxyWithoutTheKeysOfTokens) }

func testProxyWithoutTheKeysOfTokens(t *testing.T) {
	provider := oidctest.New(t)
	provider.Bearer = "which the proxy lacks"
	provider.Start()
	p := runRecipe(t, "recipes.md", "The user of a token", "https://id.example.com", provider.URL, "shop-api", "weir")
	p.await("/readyz", 503, "status 403")
	p.await("/metrics", 200, "weir_jwt_keys_stale 1")
	p.want(503, "GET /v1/a", nil, "Authorization", "Bearer "+provider.Token())
	p.want(200, "GET /home", nil, "Authorization", "Bearer "+provider.Token())
}

func TestRecipeLoginBehindTheProxy(t *testing.T) { bubble.Run(t, testRecipeLoginBehindTheProxy) }

func testRecipeLoginBehindTheProxy(t *testing.T) {
	p := runRecipe(t, "login.md", "Brute-force protection for a login")
	const form, json = "application/x-www-form-urlencoded", "application/json"
	for i := range 20 {
		status, kind, body := 200, form, fmt.Sprintf("username=%%41nn&password=%d", i)
		if i%2 == 1 {
			kind, body = json, fmt.Sprintf(`{ "username": "ann", "password": "%d" }`, i)
		}
		reader, length := io.Reader(strings.NewReader(body)), len(body)
		if i%3 == 2 {
			reader, length = io.MultiReader(reader), -1 // it is sent in chunks
		}
		if i >= 5 {
			status = 429
		}
		_, got := p.want(status, "POST /login", reader, "Content-Type", kind)
		if want := fmt.Sprint(length, " ", body); status == 200 && got != want {
			t.Errorf("the service got %q, want %q", got, want)
		}
	}
	post := func(status int, line, body string) {
		t.Helper()
		p.want(status, line, strings.NewReader(body), "Content-Type", form)
	}
	for _, line := range []string{"POST /login/", "POST /LOGIN", "POST /login;v=1",
		"POST /login.json", "POST /login.a%2Fb", "POST /login." + strings.Repeat("x", 3000), "POST /index.php/login"} {
		post(429, line, "username=ann")
	}
	post(400, "POST /login", "username=ann"+strings.Repeat("+", 3000))
	post(400, "post /login", "username=ann")
	post(429, "POST //%6cogin", "username=ann")
	post(200, "POST /login", "username=bob")
	post(400, "POST /login", "username=x&username=ann")
	post(400, "POST /login?username=ann", "")
	post(200, "GET /login?username=ann", "")
	full := "username=eve&a=" + strings.Repeat("a", 64<<10-15)
	post(200, "POST /login", full)
	post(413, "POST /login", full+"a")
	p.want(413, "POST /login", io.MultiReader(strings.NewReader(full+"a")), "Content-Type", form)
	p.want(415, "POST /login", strings.NewReader("username=ann"), "Content-Type", "text/plain")
	post(200, "POST /upload", full+"&username=ann")
}

// Each spelling is one that Rails, Symfony, Express, Django or Spring serves as the same login.
func TestRecipeLoginHoldsForEverySpelling(t *testing.T) {
	bubble.Run(t, testRecipeLoginHoldsForEverySpelling)
}

func testRecipeLoginHoldsForEverySpelling(t *testing.T) {
	p := runRecipe(t, "login.md", "Brute-force protection for a login")
	const form = "application/x-www-form-urlencoded"
	for i, line := range []string{
		"POST /login", "POST /login/", "POST /LOGIN", "POST /login;v=1", "POST /%6cogin", "POST /Login/", "POST /login.json",
		"POST /login.html", "POST /login." + strings.Repeat("x", 3000), "POST /index.php/login",
	} {
		for try := range 50 {
			status := http.StatusOK
			if try >= 30 {
				status = http.StatusTooManyRequests
			}
			body := strings.NewReader(fmt.Sprintf("username=u%d-%d", i, try))
			p.want(status, line, body, "Content-Type", form, "X-Forwarded-For", fmt.Sprint("198.51.100.", i))
		}
	}
	for _, try := range []struct {
		account string
		status  int
	}{
		{"carol", 200}, {"carol%1F", 400}, {"carol%1F%1F", 400}, {"%EF%BD%83arol", 200}, {"+Carol%0A", 200},
		{"caro%E2%84%93", 200}, {"carol%C2%A0", 200}, {"c%EF%BD%81rol", 429}, {"carol", 429},
	} {
		p.want(try.status, "POST /login", strings.NewReader("username="+try.account), "Content-Type", form)
	}
	for _, line := range []string{"POST /login/index", "POST /index.php/login.json", "POST /index.php/login/index"} {
		p.want(http.StatusTooManyRequests, line, strings.NewReader("username=carol"), "Content-Type", form)
	}
	if got, want := p.served.Load(), int64(10*30+5); got != want {
		t.Errorf("the service got %d logins, want %d", got, want)
	}
}

func TestProxyRefusesSourcesThatCannotWork(t *testing.T) {
	for flags, want := range map[string]string{
		"--attribute user=jwt:sub":                         "issuer is missing",
		"--require-token /v1/**":                           "issuer is missing",
		"--jwt-issuer https://id.example --jwt-audience a": "nothing uses the tokens",
		"--attribute a=form:a":                             "--read-body: an attribute comes from the body",
		"--read-body /login":                               "nothing uses the bodies",
		"--attribute a=form:a --read-body login":           "is not a route",
		"--attribute a=json:a --read-body /login":          "not a JSON pointer",
	} {
		args := append([]string{"proxy", "--upstream", "http://127.0.0.1:8080", "--domain", "site"}, splitArgs(flags)...)
		weirIn(t.Context(), "", args...).want(t, exitUsage, want)
	}
}
