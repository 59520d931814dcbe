//go:build slow && unix

package examples

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/test/process"
)

// A router runs one application in a framework. The application has the four handlers, and each of them responds with
// "X-Served: NAME=KEY", where KEY is the X-Api-Key that it has read, in hexadecimal. In a framework with wildcards,
// orders also serves the paths below its own. export also responds with X-Project, which is its named segment in hexadecimal.
//
// The command runs in testdata/routers, and listens on $PORT. $LIMITER is empty, or names the middleware that asks $NODE_URL.
type router struct {
	name, command string
	limiters      []string
}

const uvicorn = "python -m uvicorn --log-level error --port $PORT --factory "

var routers = []router{
	{"Go", "", []string{"sdk"}},
	{"Express", "node routers.cjs express", []string{"sdk", "copied"}},
	{"Fastify", "node routers.cjs fastify", []string{"sdk"}},
	{"Hono", "node routers.cjs hono", []string{"sdk"}},
	{"URL", "node routers.cjs url", []string{"sdk", "copied"}},
	{"FastAPI", uvicorn + "routers:fastapi", []string{"sdk", "asgi"}},
	{"Django", uvicorn + "routers:django", []string{"sdk"}},
	{"Flask", "python -m gunicorn --log-level error --bind 127.0.0.1:$PORT 'routers:flask()'", []string{"sdk", "wsgi", "copied"}},
	{"Spring", `java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC "@$BUILT/java-options" routers.Routers`, []string{"sdk"}},
	{"PHP", "php -q -S 127.0.0.1:$PORT router.php", []string{"copied"}},
	{"Rack", "puma --environment production --bind tcp://127.0.0.1:$PORT", []string{"copied"}},
}

// start runs the application until the test ends, and returns its address.
func (r router) start(t *testing.T, j *judge, limiter string) string {
	if r.command == "" {
		return startGoRouter(t, j.weir, limiter)
	}
	root, tools := must(filepath.Abs("../..")), process.Pinned(t, "../../dist/sdk-tools", "sdk/install.sh")
	built, addr := process.Pinned(t, "../../dist/routers", "deploy/examples/testdata/routers/build.sh"), process.Addr(t)
	if name, _, _ := strings.Cut(r.command, " "); name == "php" || name == "puma" {
		if _, err := exec.LookPath(name); err != nil {
			t.Skipf("%s is not here: install php-cli, php-curl, puma and ruby-sinatra", name)
		}
	}
	_, port, _ := strings.Cut(addr, ":")
	cmd := exec.Command("bash", "-c", "exec "+r.command)
	cmd.Dir = "testdata/routers"
	cmd.Env = append(os.Environ(), "PORT="+port, "LIMITER="+limiter, "NODE_URL=http://"+j.nodeAddr(0), "BUILT="+built,
		"SNIPPETS="+saveSnippets(t, j.nodeAddr(0)), "PATH="+tools+"/newest/bin:"+os.Getenv("PATH"),
		"PYTHONPYCACHEPREFIX="+built+"/pycache",
		"NODE_PATH="+built+":"+tools+"/node_modules", "PYTHONPATH="+root+"/sdk/python/src:"+root+"/examples/python")
	process.LaunchShell(t, cmd).AwaitListener(t, addr)
	return addr
}

// saveSnippets writes the manual's middleware for PHP and Rack into a new folder, with timeouts that outlast a stall.
func saveSnippets(t *testing.T, node string) (dir string) {
	dir = t.TempDir()
	edit := strings.NewReplacer("127.0.0.1:7072", node, "=> 500", "=> 60000", "timeout: 0.5", "timeout: 60")
	for language, file := range map[string]string{"php": "weir.php", "ruby": "weir.rb"} {
		code := edit.Replace(blocksOf("../../docs/languages.md", language)[0])
		if err := os.WriteFile(filepath.Join(dir, file), []byte(code), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func startGoRouter(t *testing.T, weir *client.Client, limiter string) string {
	mux := http.NewServeMux()
	for pattern, name := range map[string]string{
		"GET /{$}": "home", "GET /v1/orders": "orders", "GET /v1/orders/": "orders", "POST /login": "login",
		"GET /projects/{project}/export": "export",
	} {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("X-Served", fmt.Sprintf("%s=%x", name, r.Header.Get("X-Api-Key")))
			w.Header().Set("X-Project", fmt.Sprintf("%x", r.PathValue("project")))
		})
	}
	var handler http.Handler = mux
	if limiter != "" {
		describe := client.HTTPRequest("site", client.FromHTTP(nil), client.FromHeader("api_key", "X-Api-Key"))
		handler = client.Middleware(weir, describe, client.MiddlewareOptions{})(mux)
	}
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}
