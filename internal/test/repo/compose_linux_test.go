package repo

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/weir-io/weir/internal/test/process"
)

// A composeService is a service of docker-compose.yml.
type composeService struct {
	Command                  any // a list, or a string of words
	Environment              map[string]string
	Profiles, Ports, Volumes []string
	NetworkMode              string `yaml:"network_mode"`
}

// composeServices returns the services that start with a profile. The network of the peers is that of [ipv4].
func composeServices(t *testing.T, profile string) map[string]composeService {
	text := strings.ReplaceAll(read(t, "docker-compose.yml"), "${WEIR_PEERS_NET:-10.30.71}.1", ipv4.prefix)
	text = regexp.MustCompile(`\$\{\w+:-([^}]*)\}`).ReplaceAllString(text, "$1")
	var project struct{ Services map[string]composeService }
	if err := yaml.Unmarshal([]byte(text), &project); err != nil {
		t.Fatal(err)
	}
	for name, s := range project.Services {
		if s.Profiles != nil && !slices.Contains(s.Profiles, profile) {
			delete(project.Services, name)
		}
	}
	return project.Services
}

// script returns a script that runs a command with the service's variables, and with those of weir's image.
func (s composeService) script(t *testing.T, command string) string {
	var script strings.Builder
	for _, line := range regexp.MustCompile(`(?m)^ENV (.*)$`).FindAllStringSubmatch(read(t, "Dockerfile"), -1) {
		fmt.Fprintln(&script, "export", strings.ReplaceAll(line[1], "=/data", "=/var/lib/data")) // a host has its own /var/lib
	}
	for name, value := range s.Environment {
		fmt.Fprintf(&script, "export %s='%s'\n", name, value)
	}
	return script.String() + "exec " + command
}

// up mounts the service's folders on a host, and starts its command there.
func (s composeService) up(t *testing.T, h *host) *process.Process {
	for _, volume := range s.Volumes {
		if parts := strings.Split(volume, ":"); strings.HasPrefix(volume, ".") {
			source, err := filepath.Abs(parts[0])
			if err != nil {
				t.Fatal(err)
			}
			h.run(fmt.Sprintf("mkdir -p %[2]s; mount --bind -o ro '%[1]s' %[2]s", source, parts[1]))
		}
	}
	command, isString := s.Command.(string)
	if !isString {
		command = "weir"
		for _, arg := range s.Command.([]any) {
			command += fmt.Sprintf(" '%s'", arg)
		}
	}
	return h.launch(s.script(t, command))
}

// Each network of a container is a host here. The published ports become the addresses of those hosts.
func TestComposeProfileSidecar(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip(err)
	}
	hosts := map[string]*host{}
	for _, h := range newNetwork(t, ipv4, "n1", "n2", "n3", "hello1", "hello2", "user") {
		hosts[h.name] = h
	}
	services, running, user := composeServices(t, "sidecar"), map[string]*process.Process{}, hosts["user"]
	for name, s := range services {
		if owner, shares := strings.CutPrefix(s.NetworkMode, "service:"); shares {
			hosts[name] = hosts[owner]
		}
		running[name] = s.up(t, hosts[name])
	}
	awaitHealthy := func(names ...string) {
		for _, name := range names {
			hosts[name].await(running[name], services[name].script(t, "weir healthcheck"))
		}
	}
	awaitHealthy("n1", "n2", "n3", "sidecar1", "sidecar2")
	hosts["n1"].run("weir cluster wait --members 3")

	requests := regexp.MustCompile(`(?m)^for port in 8100 .*`).FindString(read(t, "deploy/README.md"))
	requests = strings.ReplaceAll(requests, "127.0.0.1:$port", "$port")
	for _, name := range []string{"hello1", "hello2"} {
		ports := strings.Split(services[name].Ports[0], ":")
		requests = strings.ReplaceAll(requests, ports[1], name+":"+ports[2])
		user.await(running[name], "curl -sSfi http://"+name+":"+ports[2]+" | grep -i ^ratelimit:")
		if _, err := user.try("curl -sS http://" + name + ":8080"); err == nil {
			t.Errorf("%s responds without its sidecar", name)
		}
	}
	if got, want := user.run(requests), strings.Repeat("200\n", 5)+"429\n"; got != want {
		t.Errorf("%s printed %q, want %q", requests, got, want)
	}

	for _, name := range []string{"n1", "n2", "n3"} {
		hosts[name].run("ip link set eth0 down")
	}
	if got := user.run("curl -sSf -u bob:secret http://hello1:8000"); got != "hello\n" {
		t.Errorf("without nodes, the response is %q, want hello", got)
	}
	awaitHealthy("sidecar1", "sidecar2")
}
