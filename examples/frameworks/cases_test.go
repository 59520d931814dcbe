package frameworks

import (
	"crypto/rand"
	"encoding/json"
	"log"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"github.com/gin-gonic/gin"
	"github.com/gofiber/fiber/v3"
	"github.com/gofiber/fiber/v3/middleware/adaptor"
	"github.com/labstack/echo/v4"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/node/nodetest"
)

// A step is a request of sdk/test/cases.json. sdk/test/test_middleware.py explains its fields.
type step struct {
	Get, Verdict, Body string
	Send, Fields       map[string]string
	Status, Times      int
	Served             []int
	Left               *uint64
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	must(t, err)
	return string(content)
}

// start returns a client of a node with the policies of the cases, and a function that waits for a warning.
func start(t *testing.T) (*client.Client, func(t *testing.T, warning string)) {
	cluster := nodetest.Start(t, 1)
	for document := range strings.SplitSeq(read(t, "../../sdk/test/policies.yaml"), "---\n") {
		cluster.Apply(cluster.Nodes[0], document)
	}
	weir, err := client.New([]string{cluster.Nodes[0].Addresses().GRPC}, client.WithTimeout(poll.Patience))
	must(t, err)
	logged, err := os.Create(filepath.Join(t.TempDir(), "log"))
	must(t, err)
	log.SetOutput(logged)
	t.Cleanup(func() {
		log.SetOutput(os.Stderr)
		_, _ = weir.Close(), logged.Close()
	})
	return weir, func(t *testing.T, warning string) {
		t.Helper()
		poll.Eventually(t, "the log has "+warning, poll.True(func() bool { return strings.Contains(read(t, logged.Name()), warning) }))
	}
}

func TestSharedCases(t *testing.T) {
	weir, awaitWarning := start(t)
	var cases map[string][]step
	expand := strings.NewReplacer("<long>", strings.Repeat("a", 3000), "<deep>", strings.Repeat("/a", 1500))
	must(t, json.Unmarshal([]byte(expand.Replace(read(t, "../../sdk/test/cases.json"))), &cases))
	plain, rpc := newApp(weir, nil), newApp(weir, http.HandlerFunc(connectDenial))
	for framework, call := range map[string]caller{
		"chi": plain.chi(t), "gin": plain.gin(t), "echo": plain.echo(t), "fiber": plain.fiber(t),
		"connect": rpc.connect(t), "connect by gRPC": rpc.connect(t, connect.WithGRPC()),
		"connect by gRPC-Web":              rpc.connect(t, connect.WithGRPCWeb()),
		"connect by gRPC-Web without gzip": rpc.connect(t, connect.WithGRPCWeb(), connect.WithAcceptCompression("gzip", nil, nil)),
	} {
		for name, steps := range cases {
			t.Run(framework+"/"+name, func(t *testing.T) {
				user := rand.Text()
				for _, s := range steps {
					if strings.HasPrefix(framework, "connect") {
						s = s.inConnect()
					}
					s.play(t, call, user)
					if framework == "fiber" && strings.Contains(s.Get, "late=") {
						awaitWarning(t, "fiber sends a stream after")
					} else if s.Left != nil {
						s.awaitLeft(t, weir, user)
					}
				}
			})
		}
	}
}

// inConnect returns the step for an application whose denials are all resource_exhausted.
func (s step) inConnect() step {
	if s.Verdict == "limited" {
		s.Status, s.Body, s.Fields = http.StatusTooManyRequests, "too many requests", maps.Clone(s.Fields)
		delete(s.Fields, "Content-Type")
	}
	return s
}

func (s step) play(t *testing.T, call caller, user string) {
	header := http.Header{"X-User": {user}}
	for name, value := range s.Send {
		header.Set(name, value)
	}
	var got reply
	served := 0
	for range max(s.Times, 1) {
		got = call(t, s.Get, header)
		served += strings.Count(got.body, "served")
	}
	if (s.Status != 0 && got.status != s.Status) || (s.Served != nil && !slices.Contains(s.Served, served)) {
		t.Fatalf("%.60s: status %d and %d served, want %d and %v", s.Get, got.status, served, s.Status, s.Served)
	}
	if s.Verdict != "" && got.status != http.StatusInternalServerError {
		passes, hasLimit := s.Verdict == "ok" || s.Verdict == "no_policy", s.Verdict == "ok" || s.Verdict == "limited"
		if (got.body == "served") != passes || (got.header.Get("RateLimit") != "") != hasLimit {
			t.Errorf("%.60s: got %v, want the verdict %s", s.Get, got, s.Verdict)
		}
	}
	for name, want := range s.Fields {
		if !matches(got.header.Get(name), want) {
			t.Errorf("%.60s: %s is %q, want %q", s.Get, name, got.header.Get(name), want)
		}
	}
	if s.Body != "" && !matches(got.body, s.Body) {
		t.Errorf("%.60s: the body is %q, want %q", s.Get, got.body, s.Body)
	}
}

func matches(got, want string) bool {
	pattern := strings.NewReplacer("<n>", `\d+`, "<any>", ".*").Replace(regexp.QuoteMeta(want))
	return regexp.MustCompile("(?s)^" + pattern + "$").MatchString(got)
}

func (s step) awaitLeft(t *testing.T, weir *client.Client, user string) {
	path, _, _ := strings.Cut(s.Get, "?")
	r := client.Request{Domain: "site", Attributes: []client.Attribute{client.Attr("user", user), client.Attr("path", path)}}
	if name, ok := strings.CutPrefix(path, "/code/"); ok {
		r = inCode(name, map[string]uint64{"twice": 100, "login": 3}[name], user)
	}
	r.Peek = true
	poll.Eventually(t, s.Get+" is settled", poll.True(func() bool {
		v, err := weir.Check(t.Context(), r)
		return err == nil && v.Remaining == *s.Left
	}))
}

func TestFiberChecksPathsAsItRoutesThem(t *testing.T) {
	weir, _ := start(t)
	call := newApp(weir, nil).fiber(t)
	for _, target := range []string{"/OWN", "/own/", "/Own//?a=B"} {
		step{Get: target, Status: http.StatusPaymentRequired}.play(t, call, "ann")
	}
}

func TestFibersOwnAdaptorIsReported(t *testing.T) {
	weir, awaitWarning := start(t)
	f := fiber.New()
	f.Use(adaptor.HTTPMiddleware(newApp(weir, nil).policies), func(c fiber.Ctx) error { return c.SendString("served") })
	for target, warning := range map[string]string{"/two": "returned without a status", "/OWN": "a policy was not applied"} {
		r := httptest.NewRequest(http.MethodGet, target, nil)
		r.Header.Set("X-User", "ann")
		adaptor.FiberApp(f).ServeHTTP(httptest.NewRecorder(), r)
		awaitWarning(t, warning)
	}
}

// These frameworks keep the context that a middleware has made after that middleware has returned.
func TestEachCallFromAHandlerCounts(t *testing.T) {
	weir, _ := start(t)
	threeAnHour := func() middleware {
		request := inCode("calls", 3, rand.Text())
		return client.Middleware(weir, func(*http.Request) client.Request { return request }, client.MiddlewareOptions{})
	}
	gin.SetMode(gin.TestMode)
	g, e := gin.New(), echo.New()
	served := map[string]int{}
	g.GET("/", func(c *gin.Context) {
		limit := ginLimit(threeAnHour())
		for range 20 {
			limit(c)
			if !c.IsAborted() {
				served["gin"]++
			}
		}
	})
	e.GET("/", func(c echo.Context) error {
		resolve := echoLimit(threeAnHour())(func(echo.Context) error {
			served["echo"]++
			return nil
		})
		for range 20 {
			must(t, resolve(c))
		}
		return nil
	})
	for framework, handler := range map[string]http.Handler{"gin": g, "echo": e} {
		handler.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil))
		if served[framework] != 3 {
			t.Errorf("%s: %d of 20 calls were served, want 3", framework, served[framework])
		}
	}
}
