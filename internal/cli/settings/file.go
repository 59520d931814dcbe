package settings

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/weir-io/weir/internal/file/yamlfile"
	"github.com/weir-io/weir/internal/policy/strictyaml"
)

// A File is the --config file: the settings of `weir serve` as a flat map whose
// keys are its flags, spelt with underscores. Commands that talk to a node take the
// addresses where it listens and its tls_ca from there, and `weir snapshot` the place of its snapshots.
// Flags and environment win over the file.
type File struct {
	path     string
	settings map[string]setting // by flag name of serve
	used     map[string]bool    // flags of serve whose value comes from here
}

// A setting is one line of the file.
type setting struct {
	key    string
	value  any
	line   int
	column int
	from   int // the line from which an alias repeats the value; 0 without an alias
}

// origin returns the end of a message about an aliased value, "" for any other value.
func (s setting) origin() string {
	if s.from == 0 {
		return ""
	}
	return fmt.Sprintf(" (the alias repeats this from line %d)", s.from)
}

// FileFlag is the flag that names the file.
type FileFlag string

// BeforeResolve reads the file and has the flags that were not given take its values. A
// command that needs nothing of the file does not read it: WEIR_CONFIG may be meant for
// another.
func (FileFlag) BeforeResolve(ctx *kong.Context, trace *kong.Path, file *File) error {
	path, ok := ctx.FlagValue(trace.Flag).(FileFlag)
	if !ok || path == "" || ctx.Selected() == nil {
		return nil
	}
	wanted := func(f *kong.Flag) bool { return settingOf(ctx, f) != "" && !isSet(ctx, f) }
	if !slices.ContainsFunc(ctx.Selected().Flags, wanted) {
		return nil
	}
	err := file.read(ctx, string(path))
	if ctx.Selected().Name != "serve" && !slices.ContainsFunc(ctx.Selected().Flags, func(f *kong.Flag) bool {
		return wanted(f) && !slices.Contains(trustFlags, f.Name) && f.Name != "data-key"
	}) {
		return nil // a command that has its address does not fail for a file that might have had a CA or a data key
	}
	return err
}

// trustFlags say which certificate of a node a command accepts.
var trustFlags = []string{"tls-ca", "public-cert"}

// read reads the file, and has the parser take values from it.
func (f *File) read(ctx *kong.Context, path string) error {
	text, err := readSettings(path)
	if err != nil {
		return fmt.Errorf("--config: %w", err)
	}
	var names []string
	for _, node := range ctx.Model.Children {
		if node.Name == "serve" {
			for _, flag := range node.Flags {
				if flag.Name != "check" && flag.Name != "check-values" { // those are actions, and no settings
					names = append(names, flag.Name)
				}
			}
		}
	}
	if err := f.parse(path, text, names); err != nil {
		return err
	}
	ctx.AddResolver(kong.ResolverFunc(f.resolve))
	return nil
}

// Bounds of a settings file.
const (
	maxFile  = 1 << 20 // bytes
	maxDepth = 12      // lists and mappings in each other
)

// readSettings returns the text of a settings file.
func readSettings(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // it was only read
	text, err := io.ReadAll(io.LimitReader(f, maxFile+1))
	if err == nil && len(text) > maxFile {
		err = fmt.Errorf("%s has more than %d MiB: name a file of settings", path, maxFile>>20)
	}
	return text, err
}

// settingOf returns the setting that a flag of the selected command takes its value from,
// by its flag of serve, or "".
func settingOf(ctx *kong.Context, flag *kong.Flag) string {
	switch {
	case ctx.Selected() == nil:
		return ""
	case ctx.Selected().Name == "serve":
		return flag.Name
	case ctx.Selected().Name == "proxy" && IsOnCommandLine(ctx, "policies"): // the whole file is for the proxy's own node
		return ""
	case flag.Name == "addr" && flag.HasDefault: // without a default, no address is a choice too
		return "grpc-addr"
	case flag.Name == "http-addr", flag.Name == "data-key", slices.Contains(trustFlags, flag.Name):
		return flag.Name
	case namesSnapshot(flag):
		return "snapshot"
	case flag.Name == "password-file": // the password of the file is for the server of the file only
		if slices.ContainsFunc(ctx.Selected().Flags, func(f *kong.Flag) bool { return namesSnapshot(f) && !isSet(ctx, f) }) {
			return "snapshot-password-file"
		}
	}
	return ""
}

func namesSnapshot(flag *kong.Flag) bool { return slices.Contains(flag.Envs, "WEIR_SNAPSHOT") }

// IsGiven reports whether the command line, the environment or the file has a flag of the selected command.
func IsGiven(ctx *kong.Context, name string) bool {
	return slices.ContainsFunc(ctx.Selected().Flags, func(f *kong.Flag) bool { return f.Name == name && isSet(ctx, f) })
}

// IsOnCommandLine reports whether the command line itself has a flag.
func IsOnCommandLine(ctx *kong.Context, name string) bool {
	return slices.ContainsFunc(ctx.Path, func(p *kong.Path) bool { return p.Flag != nil && p.Flag.Name == name && !p.Resolved })
}

// IgnoreEnvironment makes all flags of a parser ignore their variables.
func IgnoreEnvironment(parser *kong.Kong) error {
	return kong.Visit(parser.Model, func(node kong.Visitable, next kong.Next) error {
		if flag, ok := node.(*kong.Flag); ok {
			flag.Envs, flag.Tag.Envs = nil, nil
		}
		return next(nil)
	})
}

// isSet reports whether the command line or the environment has a flag.
func isSet(ctx *kong.Context, flag *kong.Flag) bool {
	for _, env := range flag.Envs {
		if _, set := os.LookupEnv(env); set {
			return true
		}
	}
	return slices.ContainsFunc(ctx.Path, func(p *kong.Path) bool { return p.Flag == flag })
}

// parse reads the settings strictly. All that is wrong is reported, with its line.
func (f *File) parse(path string, text []byte, flags []string) error {
	f.path, f.settings, f.used = path, map[string]setting{}, map[string]bool{}
	docs, bad := yamlfile.Parse(text, yamlfile.Options{Depth: maxDepth, BareColons: true})
	if bad != nil {
		bad.File = path
		return errors.New(bad.String())
	}
	var wrong []error
	for _, doc := range docs {
		if !doc.Is(strictyaml.Mapping) {
			return fmt.Errorf("%s:1: a settings file is lines of key: value, as grpc_addr: 127.0.0.1:7070", path)
		}
		for _, e := range doc.Entries {
			wrong = append(wrong, f.add(e, flags))
		}
	}
	return errors.Join(wrong...)
}

// tableFlag is the one setting with nested values. The flag takes them as YAML text.
const tableFlag = "oidc-grants"

func (f *File) add(node strictyaml.Entry, flags []string) error {
	s := setting{key: node.Key.Text, line: node.Key.Line, column: node.Key.Column, from: node.Value.From}
	bad := func(format string, args ...any) error {
		return fmt.Errorf("%s:%d:%d: %s: %s%s", f.path, s.line, s.column, s.key, fmt.Sprintf(format, args...), s.origin())
	}
	flag := strings.ReplaceAll(s.key, "_", "-")
	if !slices.Contains(flags, flag) || strings.Contains(s.key, "-") {
		known := make([]string, len(flags))
		for i, name := range flags {
			known[i] = strings.ReplaceAll(name, "-", "_")
		}
		slices.Sort(known)
		if guess := didYouMean(s.key, known); guess != "" {
			return bad("unknown setting%s", guess)
		}
		return bad("unknown setting: known are %s", strings.Join(known, ", "))
	}
	if before, ok := f.settings[flag]; ok {
		return bad("is also set in line %d: keep one of them", before.line)
	}
	if flag == tableFlag {
		text, _ := json.Marshal(yamlfile.Strings(node.Value)) // it has only maps, lists and strings
		s.value = string(text)
		f.settings[flag] = s
		return nil
	}
	switch v := node.Value; {
	case v.Is(strictyaml.List):
		var items []string
		for _, item := range v.Items {
			if item.Is(strictyaml.List) || item.Is(strictyaml.Mapping) {
				return bad("is not a list of plain values")
			}
			items = append(items, item.Text)
		}
		s.value = strings.Join(items, ",")
	case v.Is(strictyaml.Null):
		return bad("is blank: give a value, or leave the line out")
	case v.IsScalar():
		s.value = v.Text
	default:
		return bad("is not a plain value: give one value, or a list like [a, b] or [NAME=VALUE, NAME=VALUE]")
	}
	f.settings[flag] = s
	return nil
}

// resolve gives a flag its value from the file, unless the environment has one.
func (f *File) resolve(ctx *kong.Context, _ *kong.Path, flag *kong.Flag) (any, error) {
	name := settingOf(ctx, flag)
	s, ok := f.settings[name]
	if !ok || isSet(ctx, flag) {
		return nil, nil
	}
	f.used[name] = true
	return s.value, nil
}

// Locate adds file and line to an error about a flag whose value came from the file.
func (f *File) Locate(err error) error {
	if places := f.Places(err); places != "" {
		return fmt.Errorf("%w\n%s", err, places)
	}
	return err
}

// Places returns a line for each setting of the file that an error is about.
func (f *File) Places(err error) string {
	if err == nil {
		return ""
	}
	var lines []string
	text := err.Error()
	for name := range f.used {
		s := f.settings[name]
		if strings.Contains(text, "--"+name+":") || strings.Contains(text, "--"+name+"=") || strings.HasPrefix(text, s.key+":") {
			lines = append(lines, fmt.Sprintf("%s:%d: %s is set here%s", f.path, s.line, s.key, s.origin()))
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}
