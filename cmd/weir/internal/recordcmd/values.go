package recordcmd

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/weir-io/weir/cmd/weir/internal/console"
	"github.com/weir-io/weir/cmd/weir/internal/input"
	"github.com/weir-io/weir/httpattr"
	"github.com/weir-io/weir/internal/attribute/reserved"
	"github.com/weir-io/weir/internal/source/listedit"
	"github.com/weir-io/weir/policy/document"
	"github.com/weir-io/weir/policy/files"
	"github.com/weir-io/weir/policy/records"
)

// valueFiles is the flag that names files of a list's values.
type valueFiles struct {
	File []string `short:"f" sep:"none" placeholder:"FILE" help:"Values, one a line; # and ; begin comments; - for standard input. Repeatable."`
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
		count, err := readValues(s, attribute, path, add)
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

// readValues calls add with the values of a file, and counts them.
func readValues(s *console.Streams, attribute, path string, add func(string) error) (count int, err error) {
	text, err := files.ReadOne(path, s.In)
	if err != nil {
		return 0, err
	}
	number, warned := 0, false
	for line := range bytes.Lines(text) {
		number++
		value := listedit.ValueOf(string(bytes.TrimSpace(line)))
		if value == "" {
			continue
		}
		if attribute == remoteAddress && !listedit.IsAddress(value) {
			err = fmt.Errorf("%.64q is neither an address nor a network: write 192.0.2.7 or 192.0.2.0/24", value)
		} else {
			err = add(value)
		}
		if err != nil {
			return 0, fmt.Errorf("%s:%d: %w", input.Name(path), number, err)
		}
		if end := strings.IndexAny(value, " \t,|-"); !warned && end > 0 && listedit.IsAddress(value[:end]) {
			s.Warn("%s:%d: %.64q is taken as a text, which no address equals: write one address or network a line",
				input.Name(path), number, value)
			warned = true
		}
		count++
	}
	return count, nil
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
