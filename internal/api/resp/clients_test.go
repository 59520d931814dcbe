package resp_test

import (
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/test/bubble"
)

func TestInfo(t *testing.T) { bubble.Run(t, testInfo) }

func testInfo(t *testing.T) {
	c := open(t).dial(t)
	for _, tt := range []struct{ words, has, lacks string }{
		{"INFO", "\r\nloading:0\r\n", "-ERR"},
		{"INFO everything", "\r\nredis_mode:standalone\r\n", "-ERR"},
		{"info REPLICATION", "\r\nrole:master\r\n", "loading"},
		{"INFO server persistence", "\r\nloading:0\r\n", "role"},
		{"INFO keyspace", "", ":"},
	} {
		if got := c.ask(t, strings.Fields(tt.words)...); !strings.Contains(got, tt.has) || strings.Contains(got, tt.lacks) {
			t.Errorf("%s: got %q, want %q and no %q", tt.words, got, tt.has, tt.lacks)
		}
	}
}

// Each script connects with its library's defaults, reads INFO, and takes three hits of two in a transaction.
const (
	pythonScript = `
import redis, sys
r = redis.Redis(host="127.0.0.1", port=int(sys.argv[1]))
p = r.pipeline()
for _ in range(3):
    p.execute_command("CL.THROTTLE", "k", 1, 1, 60)
print(r.info()["loading"], r.echo("hello").decode(), *[answer[0] for answer in p.execute()])
`
	nodeScript = `
const r = require("redis").createClient({url: "redis://127.0.0.1:" + process.argv[1]});
r.connect().then(async () => {
  const m = r.multi();
  for (let i = 0; i < 3; i++) m.addCommand(["CL.THROTTLE", "k", "1", "1", "60"]);
  const loading = /loading:(\d)/.exec(await r.info())[1];
  console.log([loading, await r.echo("hello"), ...(await m.exec()).map(answer => answer[0])].join(" "));
  await r.quit();
});
`
)

func TestClientLibraries(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ debian, program, flag, probe, script string }{
		{"python3-redis", "/usr/bin/python3", "-c", "import redis", pythonScript},
		{"node-redis", "node", "-e", `require("redis")`, nodeScript},
	} {
		t.Run(tt.debian, func(t *testing.T) {
			run := func(args ...string) ([]byte, error) {
				cmd := exec.CommandContext(t.Context(), tt.program, append([]string{tt.flag}, args...)...)
				cmd.Env = append(os.Environ(), "NODE_PATH=/usr/share/nodejs")
				return cmd.CombinedOutput()
			}
			if _, err := run(tt.probe); err != nil {
				t.Skipf("the library is missing: apt-get install %s", tt.debian)
			}
			_, port, err := net.SplitHostPort(open(t).addr)
			if err != nil {
				t.Fatal(err)
			}
			if out, err := run(tt.script, port); err != nil || string(out) != "0 hello 0 0 1\n" {
				t.Errorf("got %s, %v; want 0 hello 0 0 1", out, err)
			}
		})
	}
}
