package cli

import (
	"cmp"
	"context"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/weir-io/weir/internal/test/poll"
)

// repoFile returns the text of a file of the repository.
func repoFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("../..", path))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// A container runs commands in this process with the variables, files and ports that it would have under Docker.
type container struct {
	Command     any // a list, or a string of words
	Entrypoint  []string
	Environment map[string]string
	Volumes     []any
	Ports       []string
	ExtraHosts  []string `yaml:"extra_hosts"`
	Image       string

	// mounts has the folder or file of this machine for each path in the container.
	mounts map[string]string
}

// args returns the container's arguments, which are the image's by default.
func (c *container) args() (args []string) {
	switch command := c.Command.(type) {
	case string:
		return strings.Fields(command)
	case []any:
		for _, arg := range command {
			args = append(args, arg.(string))
		}
		return args
	}
	return []string{"serve"}
}

// translate replaces the mounted paths, the host names and the published ports in an argument or in a variable's value.
func (c *container) translate(text string) string {
	if flag, value, ok := strings.Cut(text, "="); ok {
		return flag + "=" + c.translate(value)
	}
	for inside, outside := range c.mounts {
		if text == inside || strings.HasPrefix(text, inside+"/") {
			return outside + strings.TrimPrefix(text, inside)
		}
	}
	for _, port := range c.Ports {
		if parts := strings.Split(port, ":"); text == ":"+parts[2] {
			return ":" + parts[1]
		}
	}
	for _, host := range c.ExtraHosts {
		name, ip, _ := strings.Cut(host, ":")
		text = strings.ReplaceAll(text, name+":", ip+":")
	}
	return text
}

var imageVariables = regexp.MustCompile(`(?m)^ENV (.*)$`)

// enter gives the process the container's variables in place of its own, and returns the translated arguments.
func (c *container) enter(t *testing.T, args []string) (translated []string) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "WEIR_") {
			t.Setenv(name, "") // restores it after the test
			_ = os.Unsetenv(name)
		}
	}
	for _, line := range imageVariables.FindAllStringSubmatch(repoFile(t, "Dockerfile"), -1) {
		for variable := range strings.FieldsSeq(line[1]) {
			name, value, _ := strings.Cut(variable, "=")
			t.Setenv(name, c.translate(value))
		}
	}
	for name, value := range c.Environment {
		t.Setenv(name, c.translate(value))
	}
	for _, arg := range args {
		translated = append(translated, c.translate(arg))
	}
	return translated
}

// exec runs a command in the container.
func (c *container) exec(t *testing.T, args ...string) result {
	t.Helper()
	return weir(t, c.enter(t, args)...)
}

// validate tests the values of a node's settings.
func (c *container) validate(t *testing.T) result {
	t.Helper()
	return c.exec(t, append(c.args(), "--check-values")...)
}

// start starts the container's node, and waits until it listens. stop is `docker stop`, and wants the exit code 0.
func (c *container) start(t *testing.T) (stop func()) {
	t.Helper()
	if c.mounts["/data"] == "" {
		t.Fatal("the node would write to /data of this machine")
	}
	ctx, cancel := context.WithCancel(t.Context())
	args, out, code := c.enter(t, c.args()), &buffer{}, make(chan int, 1)
	go func() {
		defer close(code)
		code <- Run(ctx, nil, args, strings.NewReader(""), out, out)
	}()
	stop = func() {
		cancel()
		if got := <-code; got != exitOK {
			t.Errorf("the node ended with %d: %s", got, out)
		}
	}
	t.Cleanup(stop)
	poll.Eventually(t, "the node to listen", poll.True(func() bool { return strings.Contains(out.String(), "weir listens") }))
	return stop
}

// awaitHealthy waits until the image's health check passes.
func (c *container) awaitHealthy(t *testing.T) {
	t.Helper()
	poll.Eventually(t, "the health check", poll.True(func() bool { return c.exec(t, "healthcheck").code == exitOK }))
}

var (
	// unsetVariable matches ${NAME:-DEFAULT}.
	unsetVariable = regexp.MustCompile(`\$\{\w+:-([^}]*)\}`)
	// givenVariable matches a variable of `docker run`.
	givenVariable = regexp.MustCompile(` -e (\w+)=(\S+)`)
)

// containerOf returns the container of a `docker run` that names no command.
func containerOf(dockerRun string) *container {
	c := &container{Environment: map[string]string{}}
	for _, variable := range givenVariable.FindAllStringSubmatch(dockerRun, -1) {
		c.Environment[variable[1]] = variable[2]
	}
	return c
}

// composeServices merges the texts of Compose files, and returns the services that run weir. Relative paths begin at dir, and
// each named volume is an empty folder.
func composeServices(t *testing.T, dir string, texts ...string) map[string]*container {
	t.Helper()
	services := map[string]*container{}
	for _, text := range texts {
		var project struct{ Services map[string]*container }
		if err := yaml.Unmarshal([]byte(unsetVariable.ReplaceAllString(text, "$1")), &project); err != nil {
			t.Fatal(err)
		}
		for name, c := range project.Services {
			if base := services[name]; base != nil {
				maps.Copy(base.Environment, c.Environment)
				base.Volumes = append(base.Volumes, c.Volumes...)
			} else if c.Image == "weir:dev" && c.Entrypoint == nil {
				services[name] = c
			}
		}
	}
	named := map[string]string{}
	for _, c := range services {
		c.mounts = map[string]string{}
		for _, volume := range c.Volumes {
			parts := strings.Split(volume.(string), ":")
			if strings.HasPrefix(parts[0], ".") {
				c.mounts[parts[1]] = filepath.Join(dir, parts[0])
				continue
			}
			named[parts[0]] = cmp.Or(named[parts[0]], t.TempDir())
			c.mounts[parts[1]] = named[parts[0]]
		}
	}
	return services
}

// nodesOf returns the services that run a node, ordered by their names.
func nodesOf(services map[string]*container) (nodes []*container) {
	for _, name := range slices.Sorted(maps.Keys(services)) {
		if services[name].args()[0] == "serve" {
			nodes = append(nodes, services[name])
		}
	}
	return nodes
}
