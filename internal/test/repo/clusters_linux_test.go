package repo

import (
	"encoding/json"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
)

const fivePerDay = "{domain: site, policies: [{name: daily, key: [user], limits: [{algorithm: sliding_log, rate: 5/24h}]}]}"

// sendingUser makes a proxy with its own node send the attribute of fivePerDay, which it would otherwise refuse.
// It returns any other command as it is.
func sendingUser(command string) string {
	if !strings.Contains(command, "--policies") || strings.Contains(command, "--attribute user=") {
		return command
	}
	return strings.Replace(command, "weir proxy ", "weir proxy --attribute user=header:X-User ", 1)
}

// only returns the one command that a test of a cluster knows how to run.
func only(t *testing.T, commands []string) string {
	t.Helper()
	if len(commands) != 1 {
		t.Fatalf("the file has the commands %q, want one", commands)
	}
	return commands[0]
}

// startAll starts a node on each host, and waits until all are ready. The node's process id is in the file pid.
func startAll(hosts []*host, command func(*host) string) (nodes []*process.Process) {
	for _, h := range hosts {
		nodes = append(nodes, h.launch("echo $$ > pid; exec "+command(h)))
	}
	for i, h := range hosts {
		h.await(nodes[i], "weir healthcheck")
	}
	return nodes
}

// stopNode sends SIGTERM to the node that startAll has started on the host.
func (h *host) stopNode(node *process.Process) {
	h.t.Helper()
	h.run("kill $(< pid)")
	if err := node.Wait(); err != nil {
		h.t.Fatalf("%s after SIGTERM: %v", h.name, err)
	}
}

// wantOneCluster expects that the nodes of the hosts advertise those hosts' addresses, and share a limit exactly.
func wantOneCluster(t *testing.T, hosts []*host, user string) {
	t.Helper()
	first := hosts[0]
	first.run(fmt.Sprint("weir cluster wait --members ", len(hosts)))
	first.write("site.yaml", fivePerDay)
	first.run("weir policy apply site.yaml --yes")
	members := first.run("weir cluster members -o json")
	for _, h := range hosts {
		if peer := net.JoinHostPort(h.addr, "7071"); !strings.Contains(members, peer) {
			t.Errorf("no member advertises %s: %s", peer, members)
		}
	}
	// The timeouts of checks are short, so a busy machine can degrade a verdict. Another key is tried then.
	attempt := 0
	poll.Eventually(t, "twelve verdicts that are not degraded", func() error {
		attempt++
		allowed := 0
		for i := range 12 {
			out := hosts[i%len(hosts)].run(fmt.Sprintf("weir check site user=%s%d -o json || (($? == 3))", user, attempt))
			var verdict struct {
				Allowed, Degraded bool
				Policy            string
			}
			if err := json.Unmarshal([]byte(out), &verdict); err != nil {
				t.Fatalf("%s: %v", out, err)
			}
			if verdict.Degraded || verdict.Policy == "" {
				return fmt.Errorf("got %s", out)
			}
			if verdict.Allowed {
				allowed++
			}
		}
		if allowed != 5 {
			t.Errorf("%d of 12 checks were allowed, want 5", allowed)
		}
		return nil
	})
}

// The guide founds a cluster, restarts a node, adds one, and drains and removes one.
func testOperationsGuide(t *testing.T, l layout, commands []string) {
	hosts := newNetwork(t, l, "a", "b", "c", "d")
	command := func(h *host) string {
		return strings.Replace(l.adapt(only(t, commands)), "--node-id a", "--node-id "+h.name, 1)
	}
	nodes := startAll(hosts[:3], command)
	wantOneCluster(t, hosts[:3], "ann")

	hosts[1].stopNode(nodes[1])
	startAll(hosts[1:2], command)
	hosts[1].run("weir cluster wait --members 3")
	startAll(hosts[3:], command)
	hosts[0].run("weir cluster wait --members 4; weir cluster drain c")
	hosts[2].stopNode(nodes[2])
	hosts[0].await(nodes[0], "weir cluster remove c")
	wantOneCluster(t, []*host{hosts[0], hosts[1], hosts[3]}, "bob")
}

// The README adds a node to the cluster of the guide on operations.
func testReadmeAddsANode(t *testing.T, l layout, commands []string) {
	hosts := newNetwork(t, l, "a", "b", "c", "d")
	printed := commandsIn(read(t, "docs/operations.md"))
	founder := printed[slices.IndexFunc(printed, func(c string) bool { return strings.Contains(c, "--join") })]
	startAll(hosts[:3], func(h *host) string { return strings.Replace(l.adapt(founder), "--node-id a", "--node-id "+h.name, 1) })
	startAll(hosts[3:], func(*host) string { return l.adapt(only(t, commands)) })
	wantOneCluster(t, hosts, "ann")
}

// The guide founds the cluster of an autoscaling group from a machine outside it, which then leaves.
func testFleetsGuide(t *testing.T, l layout, commands []string) {
	if len(commands) != 2 {
		t.Fatalf("the guide has the commands %q, want one for the group and one for the founder", commands)
	}
	hosts := newNetwork(t, l, "a", "b", "c", "founder")
	for _, h := range hosts {
		for _, other := range hosts {
			h.run("echo " + other.addr + " weir.internal >> /etc/hosts")
		}
	}
	founder := hosts[3]
	nodes := startAll(hosts, func(h *host) string {
		if h == founder {
			return commands[1]
		}
		return strings.Replace(commands[0], "eu-west-1a", "eu-west-1"+h.name, 1)
	})
	founder.run("weir cluster wait --members 4")
	founder.stopNode(nodes[3])
	wantOneCluster(t, hosts[:3], "ann")
}

// issueCertificates makes a CA on the first host, and copies each node's files and the data key into a folder of its host.
func issueCertificates(hosts []*host, folder string) {
	ca := hosts[0]
	ca.run("weir cert ca --dir certs; weir cert key certs/data.key")
	for _, h := range hosts {
		ca.run(fmt.Sprintf("weir cert node --dir certs --node-id %[1]s --host %s --out out/%[1]s", h.name, h.addr))
		h.run(fmt.Sprintf("mkdir -p %s; install -m 600 '%s'/{out/%s/*,certs/data.key} %[1]s", folder, ca.dir, h.name))
		h.env = append(h.env, "WEIR_TLS_CA="+folder+"/ca.crt")
	}
}

// bootstrapAdmin makes the first admin, and lets the commands of all hosts use its key.
func bootstrapAdmin(hosts []*host) {
	hosts[0].run("umask 077; weir auth bootstrap > admin.key")
	for _, h := range hosts {
		h.env = append(h.env, "WEIR_KEY_FILE="+hosts[0].dir+"/admin.key")
	}
}

func testClusterOfTheHelp(t *testing.T, l layout, commands []string) {
	hosts := newNetwork(t, l, "a", "b", "c")
	issueCertificates(hosts, ".")
	startAll(hosts, func(h *host) string {
		own := strings.NewReplacer("--node-id a", "--node-id "+h.name, " a.crt", " "+h.name+".crt", " a.key", " "+h.name+".key")
		return own.Replace(only(t, commands))
	})
	bootstrapAdmin(hosts)
	wantOneCluster(t, hosts, "ann")
}

// The unit's command runs with cluster.yaml, by the steps for three machines to which the guide on security refers.
func TestServiceFilesOnThreeHosts(t *testing.T) {
	t.Parallel()
	for _, l := range layouts {
		t.Run(l.name, func(t *testing.T) {
			t.Parallel()
			hosts := newNetwork(t, l, "a", "b", "c")
			issueCertificates(hosts, "/etc/weir/keys")
			for i, h := range hosts {
				own := strings.NewReplacer("node_id: a", "node_id: "+h.name, "/a.", "/"+h.name+".", "10.0.0.1", fmt.Sprint("10.0.0.", i+1))
				settings := regexp.MustCompile(`(?m)^.*# own.*$`).ReplaceAllStringFunc(read(t, "deploy/systemd/cluster.yaml"), own.Replace)
				quoted := regexp.MustCompile(`10\.0\.0\.\d(:\d+)?`).ReplaceAllString(settings, `"$0"`) // YAML needs that for IPv6
				h.write("/etc/weir/weir.yaml", l.adapt(quoted))
			}
			_, execStart, _ := strings.Cut(read(t, "deploy/systemd/weir.service"), "\nExecStart=")
			startAll(hosts, func(*host) string { return commandsIn(execStart)[0] })
			bootstrapAdmin(hosts)
			wantOneCluster(t, hosts, "ann")
		})
	}
}

// The blocks of the guide run in one shell, and print what the guide shows.
func testSecurityGuide(t *testing.T, l layout, _ []string) {
	// A reader waits for the nodes after the block that starts them.
	const awaitNodes = "for n in 1 2 3; do\n" +
		"until weir healthcheck --tls-ca certs/ca.crt --http-addr 127.0.0.1:79${n}2 &> /dev/null; do sleep 0.2; done; done\n"
	script, want := guideScript(t, "docs/security.md")
	script = strings.Replace(script, "&\ndone\n", "&\ndone\n"+awaitNodes, 1)
	auditRecord := regexp.MustCompile(`\d+  \d{4}-[\d-]+T[\d:]+Z`) // its number and its time differ in each run
	for i := range want {
		want[i] = auditRecord.ReplaceAllLiteralString(want[i], auditRecord.String())
	}
	wantBlocks(t, runToEnd(t, newNetwork(t, l, "a")[0], "set +e\n"+script), want) // the guide shows refusals too
}

func testTutorialOnAHost(t *testing.T, l layout, _ []string) {
	if l != ipv4 {
		t.Skip("the tutorial uses only loopback")
	}
	script, want := tutorial(t)
	if !strings.HasSuffix(runToEnd(t, newNetwork(t, l, "a")[0], script), want) {
		t.Errorf("want at the end of the log\n%s", want)
	}
}

// runToEnd returns the output of a script that may leave programs running.
func runToEnd(t *testing.T, h *host, script string) string {
	t.Helper()
	shell := h.launch(script)
	if err := shell.KillAfter(3 * time.Minute); err != nil {
		t.Fatalf("the commands ended with %v", err)
	}
	return strings.ReplaceAll(shell.Logged(), "\r", "")
}
