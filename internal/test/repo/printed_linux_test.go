package repo

import (
	"cmp"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/test/process"
)

// A printedCommand is a `weir serve` or `weir proxy` that a file shows to users.
type printedCommand struct{ file, text string }

var (
	// showsCommands matches the files that users read or install. The help is in docs/commands.md, which is generated from it.
	showsCommands = regexp.MustCompile(`\.(md|service)$|^examples/|^(deploy/.*|docker-compose.*)\.ya?ml$|^Dockerfile$|^Makefile$|\.mk$`)
	// keepsHistory matches the files that name commands of earlier releases, and the copies of other files.
	keepsHistory = regexp.MustCompile(`^(CHANGELOG\.md$|docs/adr/|internal/)`)

	commandLine = regexp.MustCompile("(?m)\\bweir (?:serve|proxy)(?: --[^`;&|>#\n]*|\\b)")
	// containerCommand matches the arguments of a container.
	containerCommand = regexp.MustCompile(`(?m)^ *(?:- (?:serve|proxy)$|(?:command:|args:|CMD) \["?(?:serve|proxy)\b.*)`)
)

// printedCommands returns each command once, with the first file that has it.
func printedCommands(t *testing.T) (found []printedCommand) {
	files, err := process.Output(exec.Command("git", "ls-files"))
	if err != nil {
		t.Skip(err)
	}
	for file := range strings.FieldsSeq(files) {
		if !showsCommands.MatchString(file) || keepsHistory.MatchString(file) {
			continue
		}
		text := read(t, file)
		for _, line := range commandsIn(text) {
			if !slices.ContainsFunc(found, func(c printedCommand) bool { return c.text == line }) {
				found = append(found, printedCommand{file, line})
			}
		}
		for _, line := range containerCommand.FindAllString(text, -1) {
			found = append(found, printedCommand{file, strings.TrimSpace(line)})
		}
	}
	return found
}

// commandsIn returns the commands of a text, each in one line and without its redirections.
func commandsIn(text string) (found []string) {
	for _, line := range commandLine.FindAllString(strings.ReplaceAll(text, "\\\n", " "), -1) {
		line, _, hasHelp := strings.Cut(strings.Join(strings.Fields(line), " "), " --help")
		if hasHelp { // a sentence may follow
			line += " --help"
		}
		found = append(found, line)
	}
	return found
}

func TestCommandsAreFound(t *testing.T) {
	t.Parallel()
	got := commandsIn("Start `weir serve --data-dir data`, then\nweir proxy --domain a \\\n  --async > log &\n" +
		"# weir serve --help lists them\nExecStart=/bin/weir serve --config weir.yaml\nweir serve & weir server")
	want := []string{
		"weir serve --data-dir data", "weir proxy --domain a --async", "weir serve --help", "weir serve --config weir.yaml", "weir serve",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// statelessGuide stands for all files that print the command of a stateless cluster.
const statelessGuide = "docs/stateless.md"

// clusterTests has a test for each file that prints commands with --join. It runs all those commands of the file.
var clusterTests = map[string]func(*testing.T, layout, []string){
	"README.md":          testReadmeAddsANode,
	"docs/operations.md": testOperationsGuide,
	"docs/fleets.md":     testFleetsGuide,
	"docs/commands.md":   testClusterOfTheHelp,
	"docs/security.md":   testSecurityGuide,
	"docs/tutorial.md":   testTutorialOnAHost,
	statelessGuide:       testStatelessCommands,
}

// whyNotRun returns why a command cannot run, or "".
func (c printedCommand) whyNotRun() string {
	switch {
	case !strings.HasPrefix(c.text, "weir "):
		return "it needs a container engine: see make compose-test, regions-test and helm-docker"
	case strings.Contains(c.text, "[flags]"):
		return "it is a synopsis"
	case strings.HasPrefix(c.text, "weir proxy") && !strings.Contains(c.text, "--upstream"):
		return "it only names the command or a flag"
	}
	return ""
}

// Every command runs as it is printed, at the ports and paths that it names.
func TestPrintedCommands(t *testing.T) {
	t.Parallel()
	build(t)
	clusters := map[string][]string{}
	for _, c := range printedCommands(t) {
		if strings.Contains(c.text, "--join") && strings.HasPrefix(c.text, "weir ") {
			if isStateless(c.text) {
				c.file = statelessGuide
			}
			clusters[c.file] = append(clusters[c.file], c.text)
			continue
		}
		if why := c.whyNotRun(); why != "" {
			fmt.Printf("not run: %s: %s: %s\n", c.file, c.text, why)
			continue
		}
		t.Run(c.file, func(t *testing.T) {
			t.Parallel()
			t.Log(c.text)
			testOnOneHost(t, c.text)
		})
	}
	for file := range clusters {
		if clusterTests[file] == nil {
			t.Errorf("%s starts a cluster, but has no test in clusterTests", file)
		}
	}
	for file, test := range clusterTests {
		for _, l := range layouts {
			t.Run(file+"/"+l.name, func(t *testing.T) {
				t.Parallel()
				test(t, l, clusters[file])
			})
		}
	}
}

// namedFiles creates the files that the commands name, and that the pages tell their readers to create.
const namedFiles = `
mkdir -p policies examples/http /etc/weir/policies /etc/weir/keys /etc/letsencrypt/live/shop.example
for file in policies/site.yaml /etc/weir/policies/site.yaml policies.yaml limits.yaml examples/http/policies.yaml; do cp site.yaml $file; done
cp site.yaml /etc/weir/limits.yaml
weir cert key /etc/weir/keys/data.key
openssl rand -hex 32 | tee jwt.secret > /etc/weir/redis-password
weir cert ca --dir certs
weir cert node --dir certs --node-id web
for file in cert.pem fullchain.pem /etc/letsencrypt/live/shop.example/fullchain.pem; do cp certs/web.crt $file; done
for file in key.pem privkey.pem /etc/letsencrypt/live/shop.example/privkey.pem; do cp certs/web.key $file; done
echo 'receivers: [{name: am, type: alertmanager, url: "http://127.0.0.1:9093"}]' > notify.yaml
echo 'receivers: [{name: chat, type: slack, url_file: slack.url}]' > bad.yaml
echo 127.0.0.1 a b weir.internal >> /etc/hosts
ip address add 10.0.0.9/32 dev lo # of the examples' Redis
`

// testOnOneHost runs a command that needs no other machine. A node must become ready, and a proxy must pass a request on.
func testOnOneHost(t *testing.T, command string) {
	h := newHost(t, "a")
	h.write("site.yaml", fivePerDay)
	h.write("/etc/weir/weir.yaml", read(t, "deploy/systemd/weir.yaml"))
	h.write("/etc/weir/proxy.yaml", read(t, "deploy/systemd/proxy.yaml"))
	h.run(namedFiles)
	switch {
	case strings.Contains(command, "bad.yaml"):
		_, err := h.try(command)
		if err == nil || !strings.Contains(err.Error(), "slack.url: no such file") {
			t.Errorf("got %v, want the error that the runbook shows", err)
		}
	case strings.Contains(command, "--check"), strings.Contains(command, "--help"):
		h.run(command)
	case strings.HasPrefix(command, "weir serve"):
		h.await(h.launch(command), "weir healthcheck")
	default:
		// The node's own HTTP port stands in for the service.
		service := "127.0.0.1:8080"
		if strings.HasSuffix(flagValue(command, "--upstream"), ":8081") { // of a guide with two services
			service = "127.0.0.1:8081"
		}
		serve := "weir serve --http-addr " + service
		if strings.Contains(command, "--policies") { // the proxy's own node has the default ports
			serve += " --grpc-addr 127.0.0.1:8082 --peer-addr 127.0.0.1:8083 --gossip-addr 127.0.0.1:8084"
		}
		h.await(h.launch(serve), "weir healthcheck --http-addr "+service)
		url := "http://127.0.0.1:"
		if strings.Contains(command, "--public-cert") {
			url = "https://127.0.0.1:"
		}
		_, port, _ := strings.Cut(flagValue(command, "--listen"), ":")
		h.await(h.launch(sendingUser(command)), "curl -sSf --cacert certs/ca.crt "+url+cmp.Or(port, "8000")+"/healthz")
	}
}

// flagValue returns the word after a flag, or "".
func flagValue(command, flag string) string {
	_, rest, _ := strings.Cut(command, " "+flag+" ")
	value, _, _ := strings.Cut(rest, " ")
	return value
}
