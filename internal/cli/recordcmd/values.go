package recordcmd

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/reserved"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/input"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/files"
	"github.com/weir-io/weir/internal/policy/records"
	"github.com/weir-io/weir/internal/source/listedit"
)

// valueFiles is the flag that names files of a list's values.
type valueFiles struct {
	File   []string `short:"f" sep:"none" placeholder:"FILE" help:"File with one value per line, or a published list of addresses; - for standard input. Repeatable."`
	Select string   `placeholder:"NAME,…" help:"Read only these services or regions from the JSON of a cloud provider."`
}

// Validate is called by the parser of the command line.
func (f *valueFiles) Validate() error {
	if f.Select != "" && len(f.File) == 0 {
		return errors.New("--select chooses from a file: give one with -f")
	}
	return nil
}

// remoteAddress is the attribute in which Envoy sends the client's address.
const remoteAddress = "remote_address"

// values returns the arguments and the values of the files, each once and as a list of the attribute
// spells it. empty names the files that have no value.
func (f *valueFiles) values(s *console.Streams, attribute string, args []string) (all, empty []string, err error) {
	seen := map[string]bool{}
	add := func(value string) error {
		value, err := records.NormalValue(attribute, value)
		switch {
		case err != nil || seen[value]:
			return err
		case !utf8.ValidString(value) || strings.ContainsAny(value, "\r\x00") && len(f.File) > 0:
			return fmt.Errorf("%.32q is not a line of UTF-8: save the file as UTF-8, with line feeds", value)
		case len(all) == records.MaxEntries:
			return fmt.Errorf("a list has at most %d entries: divide the values among several lists", records.MaxEntries)
		}
		seen[value], all = true, append(all, value)
		return nil
	}
	for _, value := range args {
		if err := add(value); err != nil {
			return nil, nil, err
		}
	}
	for _, path := range f.File {
		count, err := f.readValues(s, attribute, path, add)
		if err != nil {
			return nil, nil, err
		}
		if count == 0 {
			empty = append(empty, input.Name(path))
		}
	}
	if i := slices.IndexFunc(all, func(value string) bool { return document.Misfit(attribute, value) != "" }); i >= 0 {
		s.Warn("%s", document.Misfit(attribute, all[i]))
	}
	return all, empty, nil
}

// maxSource bounds a file of values in bytes, also after it is decompressed.
const maxSource = 256 << 20

// readSource returns the text of a file, or of standard input.
func readSource(path string, in io.Reader) ([]byte, error) {
	if path != files.Stdin {
		file, err := os.Open(path)
		if err != nil {
			return nil, err
		}
		defer func() { _ = file.Close() }() // it was only read
		if info, err := file.Stat(); err == nil && info.Size() > maxSource {
			return nil, fmt.Errorf("%s: the file has more than %d MiB: divide it", path, maxSource>>20)
		}
		in = file
	}
	text, err := io.ReadAll(io.LimitReader(in, maxSource+1))
	if err == nil {
		text, err = listedit.Text(text, maxSource)
	}
	return text, inFile(path, err)
}

// inFile adds the name of a file to an error, which may be nil.
func inFile(path string, err error) error {
	if at, ok := errors.AsType[*listedit.LineError](err); ok {
		return fmt.Errorf("%s:%d: %w", input.Name(path), at.Line, at.Err)
	} else if err != nil {
		return fmt.Errorf("%s: %w", input.Name(path), err)
	}
	return nil
}

// readValues calls add with the values of a file, and counts them.
func (f *valueFiles) readValues(s *console.Streams, attribute, path string, add func(string) error) (count int, _ error) {
	text, err := readSource(path, s.In)
	if err != nil {
		return 0, err
	}
	if attribute == document.ClientIP || attribute == remoteAddress || f.Select != "" {
		err = listedit.ReadAddresses(text, f.Select, func(value string) error {
			if attribute != document.ClientIP && !listedit.IsAddress(value) {
				return fmt.Errorf("%.64q is neither an address nor a network: write 192.0.2.7 or 192.0.2.0/24", value)
			}
			count++
			return add(value)
		})
		return count, inFile(path, err)
	}
	warned := listedit.IsJSON(text)
	if warned {
		s.Warn("each line of %s is read as a string: JSON is read only for lists of client_ip or remote_address",
			input.Name(path))
	}
	err = listedit.ReadLines(text, func(line int, value string) error {
		if end := strings.IndexAny(value, " \t,|-"); !warned && end > 0 && listedit.IsAddress(value[:end]) {
			s.Warn("%s:%d: %.64q is read as a string, which matches no address: write one address or network per line",
				input.Name(path), line, value)
			warned = true
		}
		count++
		return add(value)
	})
	return count, inFile(path, err)
}

// warnOfCase warns of an attribute that differs only in letter case from one that weir or Envoy makes.
func warnOfCase(s *console.Streams, attribute string) {
	made := []string{
		httpattr.NameClientIP, httpattr.NameMethod, httpattr.NamePath, httpattr.NameHost, httpattr.NameUserAgent,
		httpattr.NameReferer, remoteAddress, "domain", reserved.Tier, reserved.Country, reserved.Continent, reserved.ASN,
		reserved.AgentClass, reserved.AgentBot, reserved.AgentVerified,
	}
	if lower := strings.ToLower(attribute); lower != attribute && slices.Contains(made, lower) {
		s.Warn("letter case matters in attributes: unless your requests send %s, give --of %s", attribute, lower)
	}
}

// meantAsFile refuses the argument -, and warns if the only argument names a file.
func meantAsFile(s *console.Streams, args []string) error {
	if len(args) != 1 {
		return nil
	}
	if args[0] == files.Stdin {
		return console.Usage("give -f - to read the values from standard input")
	}
	if info, err := os.Stat(args[0]); err == nil && info.Mode().IsRegular() {
		s.Warn("%s is taken as a value: give -f to read the file of that name", args[0])
	}
	return nil
}
