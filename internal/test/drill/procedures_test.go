//go:build slow

package drill

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
	"github.com/weir-io/weir/internal/test/volume"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A site is the machines a to i of the manual, with TLS, credentials and a data key.
type site struct {
	t        *testing.T
	etc      string // stands for /etc/weir
	backups  string // stands for /backup
	machines map[string]*node
	adminKey string
}

func newSite(t *testing.T) *site {
	s := &site{t: t, etc: volume.InMemory(t), backups: volume.InMemory(t), machines: map[string]*node{}}
	must(t, os.Mkdir(filepath.Join(s.etc, "keys"), 0o700))
	for i, n := range newCluster(t, 9, "--bootstrap-expect", "3", "--auth", "on") {
		n.ID = string(rune('a' + i))
		s.machines[n.ID] = n
		if i == 0 {
			s.run(n, "weir cert ca --dir /etc/weir")
			s.run(n, "weir cert key /etc/weir/keys/data.key")
		}
		s.run(n, "weir cert node --dir /etc/weir --host localhost --node-id "+n.ID)
		n.Args = append(n.Args, s.words(n, fmt.Sprintf("--tls-ca /etc/weir/ca.crt --tls-cert /etc/weir/%s.crt --tls-key /etc/weir/%[1]s.key "+
			"--gossip-keys /etc/weir/gossip.keys --data-key /etc/weir/keys/data.key", n.ID))...)
	}
	return s
}

// words splits a line, with the paths and the address of a machine in place of those of the page.
func (s *site) words(n *node, line string) []string {
	return strings.Fields(strings.NewReplacer("/var/lib/weir", n.Dir, "/etc/weir", s.etc, "/backup", s.backups, "localhost:7070", n.GRPC).Replace(line))
}

// command returns a command line of weir as an admin runs it on a machine.
func (s *site) command(n *node, line string) *exec.Cmd {
	cmd := exec.CommandContext(s.t.Context(), *binary, s.words(n, line)[1:]...)
	cmd.Env = append(os.Environ(), "WEIR_ADDR="+n.GRPC, "WEIR_TLS_CA="+filepath.Join(s.etc, "ca.crt"), "WEIR_KEY="+s.adminKey)
	return cmd
}

// run runs a line on a machine, and returns its output. The drill stands in for systemd.
func (s *site) run(n *node, line string) string {
	switch line {
	case "systemctl start weir":
		launch(n)
	case "systemctl stop weir":
		process.Stop(syscall.SIGTERM, n)
	default:
		out, err := process.Output(s.command(n, line))
		must(s.t, err)
		return strings.TrimSpace(out)
	}
	return ""
}

// follow runs the first block of commands below a heading of a page. The comment of each line names its machines.
func (s *site) follow(name, heading string) {
	page, err := os.ReadFile("../../../docs/" + name)
	must(s.t, err)
	_, block, _ := strings.Cut(string(page), "# "+heading+"\n")
	_, block, found := strings.Cut(block, "```sh\n")
	if !found {
		s.t.Fatalf("the page has no commands for %q", heading)
	}
	block, _, _ = strings.Cut(block, "```")
	for line := range strings.Lines(strings.ReplaceAll(block, "\\\n", "")) {
		command, ids, _ := strings.Cut(strings.TrimSpace(line), "# on ")
		for id := range strings.SplitSeq(ids, " and ") {
			if s.machines[id] == nil {
				s.t.Fatalf("%q names no machine", line)
			}
			s.t.Logf("%s$ %s\n%s", id, command, s.run(s.machines[id], strings.TrimSpace(command)))
		}
	}
}

// lose destroys machines with their disks.
func (s *site) lose(ids ...string) {
	for _, id := range ids {
		process.Stop(syscall.SIGKILL, s.machines[id])
		must(s.t, os.RemoveAll(s.machines[id].Dir))
	}
}

// A bearer is an API key as a client shows it.
type bearer string

func (b bearer) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return map[string]string{"authorization": "Bearer " + string(b)}, nil
}

func (bearer) RequireTransportSecurity() bool { return true }

// client returns a machine's node with clients that show a key.
func (s *site) client(id, key string) *node {
	n := *s.machines[id]
	trust, err := credentials.NewClientTLSFromFile(filepath.Join(s.etc, "ca.crt"), "localhost")
	must(s.t, err)
	conn, err := grpc.NewClient("passthrough:///"+n.GRPC, grpc.WithNoProxy(), grpc.WithTransportCredentials(trust), grpc.WithPerRPCCredentials(bearer(key)))
	must(s.t, err)
	s.t.Cleanup(func() { _ = conn.Close() })
	n.LimiterClient, n.AdminClient = weirv1.NewLimiterClient(conn), weirv1.NewAdminClient(conn)
	return &n
}

// After each procedure of the manual, the old client's key works and every customer has its count.
func TestProceduresOfTheManual(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	a := s.machines["a"]
	launch(a, s.machines["b"], s.machines["c"])
	poll.Eventually(t, "the first admin", func() error {
		out, err := process.Output(s.command(a, "weir auth bootstrap"))
		s.adminKey = strings.TrimSpace(out)
		return err
	})
	s.run(a, "weir cluster wait --members 3")
	key := s.run(a, "weir auth key create --name shop --role limiter --domain quota --expires 1d")
	s.client("a", s.adminKey).applied(quotas)
	_, err := askCustomers(s.client("a", key), false)
	must(t, err)

	s.follow("snapshots.md", "Backing up and restoring")
	if _, err := process.Output(s.command(a, "weir snapshot verify --from file:/backup/monday")); !strings.Contains(fmt.Sprint(err), "encrypted") {
		t.Errorf("verify without the data key: %v", err)
	}
	s.run(a, "weir snapshot save --addr localhost:7070 --to file:/backup/plain --plain")
	s.run(a, "weir snapshot verify --from file:/backup/plain")

	s.lose("a", "b", "c")
	s.follow("snapshots.md", "Restoring a lost cluster")
	must(t, exact(s.client("e", key)))

	s.lose("e", "f")
	s.follow("snapshots.md", "Recovering a lost quorum")
	must(t, exact(s.client("g", key)))

	s.lose("h")
	s.follow("operations.md", "Replacing a dead node")
	must(t, exact(s.client("i", key)))

	s.lose("d", "g", "i")
	s.run(a, "weir snapshot restore --from file:/backup/plain --data-dir /var/lib/weir --node-id a --no-principals")
	launch(a)
	s.adminKey = ""
	poll.Eventually(t, "a new first admin", func() error { return s.command(a, "weir auth bootstrap").Run() })
	if err := exact(s.client("a", key)); status.Code(err) != codes.Unauthenticated {
		t.Errorf("the old key after a restore without principals: %v", err)
	}
}
