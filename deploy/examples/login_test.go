//go:build slow && unix

package examples

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
	"github.com/weir-io/weir/node/nodetest"
)

// loginRecipe returns the policies, the commands and their output from docs/login.md. The limits are for an hour, so that
// no try expires on a slow machine.
func loginRecipe() (policies, commands, output string) {
	page := string(must(os.ReadFile("../../docs/login.md")))
	blocks := regexp.MustCompile("(?s)```yaml\n(.*?)```.*?```sh\n(.*?)```.*?```text\n(.*?)\n```").FindStringSubmatch(page)
	return strings.ReplaceAll(blocks[1], "/1m", "/1h"), blocks[2], blocks[3]
}

// startLogin runs the commands of the recipe before a service, and returns the proxy's address.
func startLogin(t *testing.T, service string) (addr string) {
	policies, commands, output := loginRecipe()
	dir, addr := t.TempDir(), process.Addr(t)
	if err := os.WriteFile(filepath.Join(dir, "login.yaml"), []byte(policies), 0o600); err != nil {
		t.Fatal(err)
	}
	commands = strings.NewReplacer("127.0.0.1:8080", service+" --timeout 1m --listen "+addr, "127.0.0.1:8000", addr,
		"sleep 1", "until curl -s -o /dev/null "+addr+"; do sleep 0.1; done").Replace(commands)
	shell := exec.Command("bash", "-ec", commands+"wait")
	shell.Dir = dir
	shell.Env = append(os.Environ(), "PATH="+filepath.Dir(binaries.Of(t, "../.."))+":"+os.Getenv("PATH"),
		"WEIR_ADDR="+nodetest.Start(t, 1).Nodes[0].Addresses().GRPC)
	p := process.LaunchShell(t, shell)
	p.Await(t, "the output of the page", poll.True(func() bool { return strings.Contains(p.Logged(), output) }))
	return addr
}

func TestLoginRecipeBeforeFrameworks(t *testing.T) {
	tools := process.Pinned(t, "../../dist/sdk-tools", "sdk/install.sh")
	t.Setenv("NODE_PATH", tools+"/node_modules")
	for _, framework := range []struct {
		name    string
		command []string
		// spellings are targets and accounts that the framework takes for carol at /login.
		spellings [][2]string
	}{
		{"Django", []string{tools + "/newest/bin/python", "-B", "testdata/login.py"}, [][2]string{
			{"/login", "carol%1F"}, {"/login", "carol%1F%1F"}, {"/login", "%EF%BD%83arol"}, {"/login", "c%EF%BD%81rol"},
			{"/%6cogin", "+carol"}, {"/login?username=carol", "carol"},
		}},
		{"Express", []string{tools + "/newest/bin/node", "testdata/login.cjs"}, [][2]string{
			{"/login/", "carol"}, {"/LOGIN", "carol"}, {"/login", "carol%EF%BB%BF"}, {"/Login/", "carol%C2%A0"},
		}},
	} {
		t.Run(framework.name, func(t *testing.T) {
			direct := process.Addr(t)
			_, port, _ := strings.Cut(direct, ":")
			service := process.Launch(t, exec.Command(framework.command[0], append(framework.command[1:], port)...))
			service.AwaitListener(t, direct)
			guess := func(addr string) (tried int) {
				before := strings.Count(service.Logged(), "tried carol\n")
				for i := range 24 {
					spelling := framework.spellings[i%len(framework.spellings)]
					form := strings.NewReader(fmt.Sprintf("username=%s&password=%d", spelling[1], i))
					_ = must(http.Post("http://"+addr+spelling[0], "application/x-www-form-urlencoded", form)).Body.Close()
				}
				return strings.Count(service.Logged(), "tried carol\n") - before
			}
			if without, with := guess(direct), guess(startLogin(t, direct)); without != 24 || with != 5 {
				t.Errorf("of 24 guesses, %d were tried without the proxy and %d with it; want 24 and 5", without, with)
			}
		})
	}
}

func TestLoginRecipeBehindNginx(t *testing.T) {
	program(t, "nginx")
	policies, _, _ := loginRecipe()
	var served atomic.Int64
	s := newSiteOf(t, 1, policies, func(http.ResponseWriter, *http.Request) { served.Add(1) })
	addr := nginxWith(t, s, map[string]string{"domain=site": "domain=login"})
	for range 10 {
		for _, target := range []string{"/login", "/login/", "/LOGIN", "/login;v=1", "/login.json", "/index.php/login"} {
			s.get(t, addr, target)
		}
	}
	if got := served.Load(); got != 30 {
		t.Errorf("the service got %d of 60 logins, want 30", got)
	}
}
