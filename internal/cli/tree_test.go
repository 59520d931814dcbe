package cli

import (
	"io"
	"os"
	"os/exec"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/alecthomas/kong"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/settings"
	"github.com/weir-io/weir/internal/test/bubble"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// commandTree returns all commands that do something, by their words.
func commandTree(t *testing.T) map[string]*kong.Node {
	t.Helper()
	parser, err := newParser(t.Context(), &cli{}, &console.Streams{Out: io.Discard, Err: io.Discard}, &settings.File{}, &environment{})
	if err != nil {
		t.Fatal(err)
	}
	leaves := map[string]*kong.Node{}
	for _, leaf := range parser.Model.Leaves(false) {
		words, _, _ := strings.Cut(strings.TrimPrefix(leaf.Path(), "weir "), " <")
		leaves[words] = leaf
	}
	return leaves
}

// The commands are alike: what one flag means, it means everywhere.
func TestCommandsAreConsistent(t *testing.T) {
	types := map[string]reflect.Type{} // by flag name: of all commands that have it
	for words, leaf := range commandTree(t) {
		flags, writesRecord := map[string]*kong.Flag{}, words == "clients put" || words == "clients set"
		for _, f := range leaf.Flags {
			flags[f.Name] = f
			if of := f.Target.Type(); words == "serve" {
				// Its settings are those of one node: one address, one folder of policies.
			} else if f.Name == "from" || f.Name == "to" {
				// Of snapshots they are places, of policies versions.
			} else if strings.HasPrefix(words, "auth ") && (f.Name == "domain" || f.Name == "expires") {
				// A principal has several domains, and lasts for a time.
			} else if f.Name == "expires" && writesRecord {
				// A record ends at a moment; certificates last for a time.
			} else if f.Name == "limit" && writesRecord || f.Name == "attribute" && words == "violations" {
				// A client has limits of its own, and violations take the one filter of the HTTP API.
			} else if types[f.Name] == nil {
				types[f.Name] = of
			} else if types[f.Name] != of {
				t.Errorf("weir %s: --%s is a %v, elsewhere a %v", words, f.Name, of, types[f.Name])
			}
			if f.Target.Type() == reflect.TypeFor[time.Duration]() && f.PlaceHolder != "TIME" {
				t.Errorf("weir %s: --%s is a duration and shown as %q, want TIME", words, f.Name, f.PlaceHolder)
			}
			if f.Help == "" {
				t.Errorf("weir %s: --%s has no help", words, f.Name)
			}
		}
		// Documents are -f everywhere.
		for _, p := range leaf.Positional {
			if p.Name == "files" && (flags["file"] == nil || flags["file"].Short != 'f') {
				t.Errorf("weir %s takes documents as arguments and not with -f", words)
			}
			if p.Name == "domain" && flags["domain"] == nil {
				t.Errorf("weir %s takes a domain as an argument and not with --domain", words)
			}
		}
		if flags["policies"] != nil && words != "serve" && words != "proxy" { // those two run a node
			t.Errorf("weir %s: documents are -f and --file, not --policies", words)
		}
		// Commands that talk to a node take several addresses and a time limit.
		if f := flags["addr"]; f != nil {
			if f.Target.Type() != reflect.TypeFor[[]string]() || slices.Contains(f.Envs, "WEIR_ADDR") == (words == "bench") {
				t.Errorf("weir %s: --addr takes no list, or WEIR_ADDR is not read by all commands but bench", words)
			}
			if flags["timeout"] == nil && words != "bench" {
				t.Errorf("weir %s has --addr and no --timeout", words)
			}
		}
		if flags["addr"] != nil || words == "healthcheck" {
			for name, env := range map[string]string{
				"tls-ca": "WEIR_TLS_CA", "tls-cert": "WEIR_TLS_CERT", "tls-key": "WEIR_TLS_KEY", "key-file": "WEIR_KEY_FILE",
			} {
				if flags[name] == nil || !slices.Contains(flags[name].Envs, env) {
					t.Errorf("weir %s talks to a node and lacks --%s or %s", words, name, env)
				}
			}
		}
		if changes := words == "policy apply" || words == "policy diff"; changes && flags["timeout"].Default != "60s" {
			t.Errorf("weir %s: --timeout is %s by default, want 60s", words, flags["timeout"].Default)
		}
	}
}

// Every command has help with an example, in each of the places where people look for it.
func TestHelp(t *testing.T) {
	t.Parallel()
	root := weir(t, "--help").want(t, exitOK, "weir demo", "Exit codes")
	for _, same := range [][]string{{}, {"help"}} {
		if r := weir(t, same...); r.code != exitOK || r.out != root.out {
			t.Errorf("weir %v: exit %d, want the help\n%s%s", same, r.code, r.out, r.err)
		}
	}
	for words := range commandTree(t) {
		args := strings.Fields(words)
		help := weir(t, append(args, "--help")...).want(t, exitOK, "Example", "  weir "+words)
		if r := weir(t, append([]string{"help"}, args...)...); r.out != help.out {
			t.Errorf("weir help %s is not weir %s --help", words, words)
		}
		if !strings.Contains(root.out, "\n  "+args[0]+" ") {
			t.Errorf("weir --help lacks %s", args[0])
		}
	}
}

func TestEverySettingHasAGroup(t *testing.T) {
	for _, f := range commandTree(t)["serve"].Flags {
		if f.Group == nil || settingGroups[f.Group.Key] == "" {
			t.Errorf("--%s has no heading in the help: give its field a tag group with a key of settingGroups", f.Name)
		}
	}
	help := weir(t, "serve", "--help").want(t, exitOK).out
	_, fromBasics, _ := strings.Cut(help, "\n"+settingGroups["basics"]+"\n")
	for key, heading := range settingGroups {
		if key != "basics" && !strings.Contains(fromBasics, "\n"+heading+"\n") {
			t.Errorf("the heading %q does not follow the basic settings", heading)
		}
	}
}

// Errors have the exit code that the documentation says, in one line of JSON on standard
// error if JSON is wanted, and nothing stands on standard output then.
func TestErrorsAreAlikeEverywhere(t *testing.T) { bubble.Run(t, testErrorsAreAlikeEverywhere) }

func testErrorsAreAlikeEverywhere(t *testing.T) {
	gone := deadAddr(t)
	bad := file(t, "bad.yaml", "domain: shop\npolicies:\n  - {name: a}\n")
	good := file(t, "good.yaml", "domain: shop\npolicies: []\n")
	for _, row := range []struct {
		args []string
		code int
	}{
		{[]string{"check"}, exitUsage},
		{[]string{"check", "shop", "--hits", "x"}, exitUsage},
		{[]string{"check", "shop", "--addr", gone}, exitError},
		{[]string{"check", "shop", "--timeout", "soon"}, exitUsage},
		{[]string{"keys", "inspect", "shop", "client=a", "--addr", gone}, exitError},
		{[]string{"keys", "reset", "--domain", "shop", "client", "--addr", gone}, exitUsage},
		{[]string{"policy", "validate"}, exitUsage},
		{[]string{"policy", "validate", bad}, exitError},
		{[]string{"policy", "validate", "-f", "nowhere.yaml"}, exitError},
		{[]string{"policy", "apply", "--yes", "-f", good, "--addr", gone}, exitError},
		{[]string{"policy", "apply", "--yes", "-f", bad, "--addr", gone}, exitError},
		{[]string{"policy", "diff", good, "--addr", gone}, exitError},
		{[]string{"policy", "get", "--domain", "shop", "--addr", gone}, exitError},
		{[]string{"cluster", "members", "--addr", gone}, exitError},
		{[]string{"cluster", "table", "--addr", gone}, exitError},
		{[]string{"healthcheck", "--http-addr", gone}, exitError},
		{[]string{"simulate"}, exitUsage},
		{[]string{"replay"}, exitUsage},
		{[]string{"bench", "--addr", gone, "--duration", "10ms"}, exitError},
		{[]string{"bench", "--keys", "0"}, exitUsage},
		{[]string{"demo", "--concurrency", "0"}, exitUsage},
		{[]string{"serve", "--voters", "2"}, exitUsage},
		{[]string{"completion", "tcsh"}, exitUsage},
		{[]string{"nothing"}, exitUsage},
	} {
		text := weir(t, row.args...)
		if text.code != row.code || !strings.HasPrefix(text.err, "weir: ") || text.out != "" && row.args[1] != "validate" {
			t.Errorf("weir %v: exit %d, want %d and a message on standard error alone\n%s%s", row.args, text.code, row.code, text.out, text.err)
		}
		j := weir(t, append(row.args, "-o", "json")...)
		if row.args[0] == "policy" && row.args[1] == "validate" && j.out != "" {
			continue // its answer is the list of problems
		}
		if e := decode[console.ErrorJSON](t, result{out: j.err}); j.code != row.code || e.ExitCode != row.code || e.Error == "" || j.out != "" || strings.Count(j.err, "\n") != 1 {
			t.Errorf("weir %v -o json: exit %d, want %d\n%s%s", row.args, j.code, row.code, j.out, j.err)
		}
	}
}

// A command whose output cannot be written fails.
func TestLostOutputIsAnError(t *testing.T) { bubble.Run(t, testLostOutputIsAnError) }

func testLostOutputIsAnError(t *testing.T) {
	full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
	if err != nil {
		t.Skipf("no device that is always full here: %v", err)
	}
	defer func() { _ = full.Close() }()
	f := startFake(t)
	f.docs = []*weirv1.Document{{Domain: "shop", Text: "domain: shop\npolicies: []\n"}}
	t.Setenv("WEIR_ADDR", f.addr)
	for _, args := range [][]string{
		{"policy", "get"}, {"policy", "get", "-o", "json"}, {"check", "shop"}, {"check", "shop", "-o", "json"}, {"cluster", "members"},
		{"version"}, {"--help"}, {"--version"}, {"simulate", "--generate", "10"}, {"completion", "bash"},
	} {
		var complaint strings.Builder
		code := Run(t.Context(), nil, args, strings.NewReader(""), full, &complaint)
		if code != exitError || !strings.Contains(complaint.String(), "no space left") {
			t.Errorf("weir %v > /dev/full: exit %d, %q; want %d and the reason", args, code, complaint.String(), exitError)
		}
	}
}

func TestDurationsOfBothKinds(t *testing.T) { bubble.Run(t, testDurationsOfBothKinds) }

func testDurationsOfBothKinds(t *testing.T) {
	f := startFake(t)
	for _, d := range []string{"5s", "1m30s", "1.5s", "1h", "1d", "500ms"} {
		weir(t, "check", "shop", "--addr", f.addr, "--timeout", d).want(t, exitOK)
	}
	weir(t, "check", "shop", "--addr", f.addr, "--timeout", "5").want(t, exitUsage, "250ms, 90s or 1h30m")
}

// A container has its settings in the environment and in a file; every command finds the
// node there, wherever it listens.
func TestCommandsFindTheNodeOfTheSettings(t *testing.T) {
	start := func(t *testing.T) (addr, port string) {
		addr = startFake(t).addr
		_, port, _ = strings.Cut(addr, ":")
		return addr, port
	}
	bubble.Subtest(t, "file", func(t *testing.T) {
		_, port := start(t)
		t.Setenv("WEIR_CONFIG", file(t, "weir.yaml", "grpc_addr: 0.0.0.0:"+port+"\nhttp_addr: 127.0.0.1:1\nnode_id: a\n"))
		weir(t, "check", "shop").want(t, exitOK)
		weir(t, "cluster", "members").want(t, exitOK)
		weir(t, "healthcheck").want(t, exitError, "127.0.0.1:1")
		weir(t, "healthcheck", "--http-addr", "127.0.0.1:2").want(t, exitError, "127.0.0.1:2")
		t.Setenv("WEIR_ADDR", "127.0.0.1:3")
		weir(t, "check", "shop").want(t, exitError, "127.0.0.1:3")
		weir(t, "check", "shop", "--addr", ":"+port).want(t, exitOK)
	})
	bubble.Subtest(t, "file with a mistake", func(t *testing.T) {
		addr, port := start(t)
		t.Setenv("WEIR_CONFIG", file(t, "weir.yaml", "grcp_addr: 0.0.0.0:"+port+"\n"))
		weir(t, "check", "shop").want(t, exitUsage, "weir.yaml:1:1", "did you mean grpc_addr?")
		weir(t, "version").want(t, exitOK) // needs nothing of it
		weir(t, "policy", "validate", file(t, "a.yaml", "domain: a\npolicies: []\n")).want(t, exitOK)
		weir(t, "check", "shop", "--addr", addr).want(t, exitOK)
	})
	bubble.Subtest(t, "environment", func(t *testing.T) {
		_, port := start(t)
		t.Setenv("WEIR_GRPC_ADDR", ":"+port)
		weir(t, "check", "shop").want(t, exitOK)
	})
	bubble.Subtest(t, "several addresses", func(t *testing.T) {
		addr, _ := start(t)
		t.Setenv("WEIR_ADDR", deadAddr(t)+","+addr)
		for _, args := range [][]string{{"check", "shop"}, {"cluster", "members"}, {"policy", "get"}} {
			weir(t, args...).want(t, exitOK)
		}
	})
}

func TestUnknownVariablesAreNamed(t *testing.T) {
	t.Setenv("WEIR_GRPC_ADR", "x")
	t.Setenv("WEIR_SERVICE_PORT", "x") // of Kubernetes
	t.Setenv("WEIR_PORT_7070_TCP_ADDR", "x")
	t.Setenv("WEIR_IMAGE", "x") // of docker-compose.yml
	r := weir(t, "version").want(t, exitOK, "warning: WEIR_GRPC_ADR in the environment is not a setting: did you mean WEIR_GRPC_ADDR?")
	if n := strings.Count(r.err, "\n"); n != 1 {
		t.Errorf("%d warnings, want 1:\n%s", n, r.err)
	}
	r = weir(t, "version", "-o", "json").want(t, exitOK)
	if w := decode[map[string]string](t, result{out: r.err}); !strings.Contains(w["warning"], "WEIR_GRPC_ADDR") {
		t.Errorf("%s", r.err)
	}
}

func TestCompletion(t *testing.T) {
	for line, want := range map[string]string{"weir pol": "policy", "weir policy a": "apply", "weir check --ex": "--explain", "weir -o ": "json"} {
		t.Setenv("COMP_LINE", line)
		t.Setenv("COMP_POINT", strconv.Itoa(len(line)))
		if r := weir(t); !slices.Contains(strings.Fields(r.out), want) || r.code != exitOK {
			t.Errorf("%q completes to %q, want %s (%d, %s)", line, r.out, want, r.code, r.err)
		}
	}
	t.Setenv("COMP_LINE", "")
	for _, shell := range []string{"bash", "zsh", "fish"} {
		weir(t, "completion", shell).want(t, exitOK, "complete", "weir")
	}
	if bash, err := exec.LookPath("bash"); err == nil {
		script := weir(t, "completion", "bash").out
		if out, err := exec.CommandContext(t.Context(), bash, "-c", script+"complete -p weir").CombinedOutput(); err != nil {
			t.Errorf("bash does not take the script: %v\n%s", err, out)
		}
	}
}

// Flags may stand between arguments.
func TestFlagsBetweenArguments(t *testing.T) { bubble.Run(t, testFlagsBetweenArguments) }

func testFlagsBetweenArguments(t *testing.T) {
	f := startFake(t)
	f.check = func(r *weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
		if len(r.GetAttributes()) != 2 || r.GetDomain() != "shop" || r.GetHits() != 3 || !r.GetPeek() {
			return nil, status.Errorf(codes.InvalidArgument, "got %v", r)
		}
		return &weirv1.CheckResponse{Allowed: true, Reason: weirv1.Reason_REASON_OK}, nil
	}
	weir(t, "-o", "json", "check", "--addr", f.addr, "shop", "user=a", "--hits=3", "path=/", "--peek").want(t, exitOK)
	weir(t, "check", "--peek", "shop", "user=a", "--hits", "3", "--addr", f.addr, "path=/", "-ojson").want(t, exitOK)
	weir(t, "check", "shop", "--peak", "user=a").want(t, exitUsage, "--peak", "--peek")
	good := file(t, "good.yaml", "domain: shop\npolicies: []\n")
	weir(t, "policy", "validate", "--strict", "--", good).want(t, exitOK)
}

func TestParserHasTheCommandsThatALineNeeds(t *testing.T) {
	commands := func(args ...string) (names []string) {
		parser, err := newParser(t.Context(), &cli{}, &console.Streams{}, &settings.File{}, &environment{}, withoutOtherCommands(args))
		if err != nil {
			t.Fatal(err)
		}
		for _, n := range parser.Model.Children {
			names = append(names, n.Name)
		}
		return names
	}
	all := commands()
	for _, name := range all {
		if got := commands(name, "--help"); !slices.Contains(got, name) || !slices.Contains(got, "serve") {
			t.Errorf("the parser for %s has %v, want that command and serve", name, got)
		}
	}
	for _, first := range []string{"chek", "help", "--output", "output"} {
		if got := commands(first, "check"); !slices.Equal(got, all) {
			t.Errorf("the parser for %s has %v, want all commands", first, got)
		}
	}
	t.Setenv("WEIR_ADDR", "127.0.0.1:1") // neither version nor serve reads it
	if got := commands("version"); len(got) != 2 {
		t.Errorf("with WEIR_ADDR, the parser for version has %v, want that command and serve", got)
	}
	if r := weir(t, "version").want(t, exitOK); r.err != "" {
		t.Errorf("with WEIR_ADDR, weir version warns: %s", r.err)
	}
	t.Setenv("WEIR_ADR", "x")
	weir(t, "version").want(t, exitOK, "did you mean WEIR_ADDR")
}
