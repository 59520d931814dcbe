// Package cli is the command line of weir. [Run] parses one command line and runs its command.
//
// The commands that start a node or a proxy, and those without a group, have a file here with their flags and help.
// Each group of commands has a package below this one. Commands connect the parts of weir and print, and decide nothing.
// Run is safe for concurrent use, and reads the process's environment.
package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"reflect"
	"regexp"
	"strings"
	"time"

	"github.com/alecthomas/kong"
	"github.com/willabides/kongplete"

	"github.com/weir-io/weir/internal/base/printable"
	"github.com/weir-io/weir/internal/cli/auditcmd"
	"github.com/weir-io/weir/internal/cli/authcmd"
	"github.com/weir-io/weir/internal/cli/certcmd"
	"github.com/weir-io/weir/internal/cli/checkcmd"
	"github.com/weir-io/weir/internal/cli/clustercmd"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/doctorcmd"
	"github.com/weir-io/weir/internal/cli/policycmd"
	"github.com/weir-io/weir/internal/cli/recordcmd"
	"github.com/weir-io/weir/internal/cli/regioncmd"
	"github.com/weir-io/weir/internal/cli/securitycmd"
	"github.com/weir-io/weir/internal/cli/settings"
	"github.com/weir-io/weir/internal/cli/snapshotcmd"
	"github.com/weir-io/weir/internal/cli/systemd"
	"github.com/weir-io/weir/internal/cli/watchcmd"
	"github.com/weir-io/weir/internal/source/follow"
)

// cli is the command line.
type cli struct {
	Output string            `short:"o" enum:"text,json" default:"text" placeholder:"FORMAT" help:"Print text for people or json for scripts (default ${default})."`
	Config settings.FileFlag `env:"WEIR_CONFIG" placeholder:"FILE" help:"Settings of weir serve as YAML. Commands that talk to a node take its address and tls_ca from there (${env})."`

	Serve       serveCmd             `cmd:"" group:"Run" help:"Run a node."`
	Proxy       proxyCmd             `cmd:"" group:"Run" help:"Run a rate-limiting reverse proxy for an HTTP service."`
	Demo        demoCmd              `cmd:"" group:"Run" help:"Start three nodes, send them traffic and compare with an exact limiter."`
	Check       checkcmd.Check       `cmd:"" group:"Ask" help:"Ask whether a request may pass."`
	Keys        keysCmd              `cmd:"" group:"Ask" help:"Show or reset the buckets of a key; list the top keys, forget one, or purge rows of the ledger."`
	Stats       watchcmd.Stats       `cmd:"" group:"Watch" help:"Count checks and denials, in total and by policy."`
	Usage       watchcmd.Usage       `cmd:"" group:"Watch" help:"Count checks by client, path, domain, policy or hour; read the ledger of metered use."`
	Billing     watchcmd.Billing     `cmd:"" group:"Watch" help:"Export what each account has used in its billing period."`
	Losses      watchcmd.Losses      `cmd:"" group:"Watch" help:"List when the ledger may have lost hits, or accept that."`
	Cost        watchcmd.Cost        `cmd:"" group:"Watch" help:"Show CPU time, memory and cost by domain."`
	Alerts      watchcmd.Alerts      `cmd:"" group:"Watch" help:"List every alert with its state."`
	Silence     watchcmd.Silence     `cmd:"" group:"Watch" help:"Suppress an alert's notifications for a time."`
	Security    securitycmd.Security `cmd:"" group:"Watch" help:"List attacks, and respond to them."`
	Violations  watchcmd.Violations  `cmd:"" group:"Watch" help:"List or follow who is limited, why and since when."`
	Doctor      doctorcmd.Doctor     `cmd:"" group:"Operate" set:"timeout=4s" help:"Say what is wrong with the cluster, and what to do."`
	Policy      policycmd.Policy     `cmd:"" group:"Operate" help:"Validate, apply and read policies."`
	Clients     recordcmd.Clients    `cmd:"" group:"Operate" help:"Manage client records: tier, access and custom limits."`
	Lists       recordcmd.Lists      `cmd:"" group:"Operate" help:"Manage block lists, allow lists and lists that policies use."`
	Cluster     clustercmd.Cluster   `cmd:"" group:"Operate" help:"Show, change and recover the members."`
	Regions     regioncmd.Regions    `cmd:"" group:"Operate" help:"Join the clusters of other regions, and show their lag."`
	Snapshot    snapshotcmd.Snapshot `cmd:"" group:"Operate" help:"Inspect, copy and restore snapshots of counts and policies."`
	Cert        certcmd.Cert         `cmd:"" group:"Operate" help:"Make a certificate authority (CA), and certificates of nodes and clients."`
	Auth        authcmd.Auth         `cmd:"" group:"Operate" help:"Manage access: the first admin, API keys and principals."`
	Audit       auditcmd.Audit       `cmd:"" group:"Operate" help:"List the records of all changes, and verify their files."`
	Healthcheck healthcheckCmd       `cmd:"" group:"Operate" help:"Ask a node whether it is ready."`
	Simulate    simulateCmd          `cmd:"" group:"Try" help:"Replay access logs through policies, offline."`
	Detect      securitycmd.Detect   `cmd:"" group:"Try" help:"Find attacks in access logs, offline."`
	Replay      replayCmd            `cmd:"" group:"Try" help:"Send an access log to a live cluster."`
	Bench       benchCmd             `cmd:"" group:"Try" help:"Benchmark checks against empty calls."`
	Docs        docsCmd              `cmd:"" group:"Run" help:"Serve the manual for a browser, without a node."`
	Version     versionCmd           `cmd:"" group:"Run" help:"Print the version and what it was built from."`
	Completion  completionCmd        `cmd:"" group:"Run" help:"Print the completion script of a shell."`
}

// keysCmd is `weir keys`.
type keysCmd struct {
	checkcmd.Keys
	watchcmd.WatchedKeys
}

const description = `weir limits rates in a cluster with no central store. A client asks any node; the node that owns the key decides.

Start with:

  weir demo                                 three nodes, real traffic, ten seconds
  weir serve                                one node with sample policies
  weir check demo user=alice path=/login    ask it

Other ways to run it:

  weir proxy --policies FILE --upstream URL    limit an HTTP service with one process
  weir serve --stateless --join HOST:PORT ...  a cluster without disks: weir docs stateless
  package node/embedded                        inside a Go service: weir docs embedding

Commands that talk to a node take --addr, WEIR_ADDR or the address in the --config file, and --tls-ca and --key-file or WEIR_KEY if the node asks for them. Exit codes: 0 yes, 1 error, 2 wrong usage, 3 a negative result, such as a denied request.`

// Run runs one command line, without the program's name, and returns its exit code. Ending ctx asks it to stop.
// manual has the files that weir docs and the dashboard serve, or is nil.
func Run(ctx context.Context, manual fs.FS, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	command := ""
	if len(args) > 0 {
		command = args[0]
	}
	if command == "serve" && systemd.IsJournal(stderr) {
		stderr = systemd.Errors(stderr)
	}
	code := console.Run(stdin, stdout, stderr, func(s *console.Streams) error {
		s.JSON = asksForJSON(args)
		err := runLine(ctx, s, manual, args)
		if errors.Is(err, follow.ErrRefusedAtStart) { // as for an invalid file, a supervisor need not try again
			return &console.Exit{Code: console.ExitUsage, Err: err}
		}
		return err
	})
	if command == "serve" || command == "proxy" {
		return supervisedExit(code)
	}
	return code
}

// stopped carries kong's wish to exit, after --help, out of the parser.
type stopped int

func runLine(ctx context.Context, s *console.Streams, manual fs.FS, args []string) (err error) {
	defer func() {
		if e := recover(); e != nil {
			wish, ok := e.(stopped)
			if !ok {
				panic(e)
			}
			if wish != console.ExitOK {
				err = &console.Exit{Code: int(wish)}
			}
		}
	}()
	switch {
	case len(args) == 0:
		args = []string{"--help"}
	case args[0] == "--version": // no flag of the parser: weir policy show has one of that name
		args[0] = "version"
	case args[0] == "help":
		args = append(args[1:], "--help")
	}
	var c cli
	file, env := &settings.File{}, &environment{}
	ctx, stopHealth := serveHealth(ctx, args[0])
	defer stopHealth()
	parser, err := newParser(ctx, &c, s, file, env, withoutOtherCommands(args))
	if err == nil && len(settings.UnknownVariables(os.Environ(), parser.Model.Node)) > 0 {
		parser, err = newParser(ctx, &c, s, file, env) // the variable may belong to a command that was left out
	}
	if err != nil {
		return fmt.Errorf("command line: %w", err)
	}
	if os.Getenv("COMP_LINE") != "" { // a shell asks how its line could go on
		kongplete.Complete(parser)
	}
	parsed, err := parser.Parse(settings.Gathered(args, parser.Model.Node))
	if err != nil {
		return misused(err, file)
	}
	parsed.Bind(manualFiles{manual})
	s.JSON = c.Output == "json"
	env.unknown = settings.UnknownVariables(os.Environ(), parser.Model.Node)
	if parsed.Command() != "serve" {
		for _, v := range env.unknown {
			s.Warn("%s", v)
		}
	}
	if err := checkRepeatedFlags(s, parsed); err != nil {
		return err
	}
	if err := checkAddrs(parsed); err != nil {
		return err
	}
	return file.Locate(runParsed(ctx, s, parsed))
}

// checkAddrs refuses an --addr with a password, which the error of each call would quote.
func checkAddrs(parsed *kong.Context) error {
	for _, flag := range parsed.Flags() {
		if flag.Name != "addr" {
			continue
		}
		addrs, _ := reflect.TypeAssert[[]string](flag.Target)
		for _, addr := range addrs {
			if strings.Contains(addr, "@") && !strings.HasPrefix(addr, "unix") {
				return console.Usage("--addr: %q has a user or a password: give HOST:PORT, and a key in WEIR_KEY", printable.URL(addr))
			}
		}
	}
	return nil
}

// An environment is what was found in it that no command reads. Serve logs it, others have
// printed it.
type environment struct{ unknown []settings.Unknown }

// newParser returns the parser of the command line c.
func newParser(ctx context.Context, c *cli, s *console.Streams, file *settings.File, env *environment, more ...kong.Option) (*kong.Kong, error) {
	return kong.New(c, append(more,
		kong.Name("weir"), kong.Description(description),
		kong.Writers(s.Out, s.Err), kong.Exit(func(code int) { panic(stopped(code)) }),
		kong.ConfigureHelp(kong.HelpOptions{Compact: true, NoExpandSubcommands: true, NoAppDescFormat: true, WrapUpperBound: 100}),
		kong.Vars{"timeout": "5s"}, kong.Bind(s, file, env), kong.BindTo(ctx, (*context.Context)(nil)),
		kong.TypeMapper(reflect.TypeFor[time.Duration](), kong.MapperFunc(settings.DecodeDuration)),
		kong.PostBuild(settings.WordsInAnyCase), settingGroups,
	)...)
}

// withoutOtherCommands leaves the commands that args do not name out of the parser, because building all of them
// takes longer than most commands run. serve always stays, since its flags define the settings file. Completion
// needs every command.
func withoutOtherCommands(args []string) kong.Option {
	if len(args) == 0 || os.Getenv("COMP_LINE") != "" {
		return kong.IgnoreFields()
	}
	var others []string
	named := false
	for field := range reflect.TypeFor[cli]().Fields() {
		if _, isCommand := field.Tag.Lookup("cmd"); !isCommand {
			continue
		}
		if strings.ToLower(field.Name) == args[0] {
			named = true
		} else if field.Name != "Serve" {
			others = append(others, field.Name)
		}
	}
	if !named {
		return kong.IgnoreFields()
	}
	return kong.IgnoreFields(`^cli\.(` + strings.Join(others, "|") + `)$`)
}

// asksForJSON reports whether a command line asks for JSON, also one that cannot be parsed:
// its error is JSON too.
func asksForJSON(args []string) bool {
	for i, arg := range args {
		if (arg == "-o" || arg == "--output") && i+1 < len(args) {
			arg += "=" + args[i+1]
		}
		if arg = strings.ToLower(arg); arg == "-ojson" || arg == "-o=json" || arg == "--output=json" {
			return true
		}
	}
	return false
}

// misused explains what is wrong with a command line, and where to read on.
func misused(err error, file *settings.File) error {
	if file.Places(err) != "" {
		return &console.Exit{Code: console.ExitUsage, Err: file.Locate(err)}
	}
	remedy := "see weir --help"
	if parse, ok := errors.AsType[*kong.ParseError](err); ok && parse.Context != nil && parse.Context.Selected() != nil {
		remedy = "see weir " + parse.Context.Selected().Path() + " --help"
		remedy = strings.Replace(remedy, "weir weir ", "weir ", 1)
	}
	if text := err.Error(); userInURL.MatchString(text) {
		err = errors.New(userInURL.ReplaceAllString(text, "://…@"))
	}
	return console.Usage("%w\n%s", err, remedy)
}

// userInURL matches the user and password of a URL, which the parser quotes with an argument that it cannot place.
var userInURL = regexp.MustCompile(`://\S*@`)
