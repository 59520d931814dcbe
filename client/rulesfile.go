package client

// This file saves rules, so that a client that starts while no node responds has them.

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/file/atomicfile"
	"github.com/weir-io/weir/internal/file/filetext"
	"github.com/weir-io/weir/internal/file/smallfile"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// unusedFor is the time after which a file in the default folder is removed.
const unusedFor = 30 * 24 * time.Hour

// domainPlaceholder stands for the domain in the path of a file of rules.
const domainPlaceholder = "{domain}"

// WithRulesFile names the file in which [FailLocal] keeps a domain's rules, so that a process that starts while no node responds
// limits by them. The client reads it when it first meets the domain, and replaces it with a node's rules if it can.
// `weir policy rules` writes such a file too. For a client of several domains, write {domain} in the path.
//
// The default is a file in the user's cache directory that belongs to this program, working directory and list of addresses.
// A test binary has none by default, and the empty path turns the file off.
func WithRulesFile(path string) Option {
	return func(s *settings) { s.rulesFile = &path }
}

// rulesFiles are the files of a client's rules. The zero value has none.
type rulesFiles struct {
	// pattern is their path, perhaps with domainPlaceholder.
	pattern string
	// isDefault is set if they are in the folder that all programs of the user share.
	isDefault bool
	unsaved   warning
}

// defaultRulesPath returns the pattern of the default files, or "" if there is no place for them.
func defaultRulesPath(addrs []string) string {
	cache, err := os.UserCacheDir()
	build, ok := debug.ReadBuildInfo()
	if err != nil || !ok || strings.HasSuffix(build.Path, ".test") {
		return ""
	}
	dir, _ := os.Getwd() // without one, the other parts still tell projects apart
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", append([]string{build.Path, filepath.Base(os.Args[0]), dir}, addrs...)))
	return filepath.Join(cache, "weir", "rules", fmt.Sprintf("%x-%s.json", sum[:12], domainPlaceholder))
}

func (f *rulesFiles) path(domain string) string {
	return strings.ReplaceAll(f.pattern, domainPlaceholder, strings.NewReplacer("/", "%2F", `\`, "%5C", ":", "%3A").Replace(domain))
}

// read returns the rules that the file of a domain has. The empty domain is the only one of the client's credential.
func (f *rulesFiles) read(domain string) (*weirv1.GetRulesResponse, error) {
	text, err := smallfile.Read(f.path(domain))
	if err != nil {
		return nil, err
	}
	rules := new(weirv1.GetRulesResponse)
	switch err := json.Unmarshal(filetext.Decode(text), rules); {
	case err != nil:
		return nil, err
	case rules.GetDomain() == "" || rules.GetTag() == 0 || rules.GetUnchanged():
		return nil, errors.New("it has no rules: write it with `weir policy rules`")
	case domain != "" && rules.GetDomain() != domain:
		return nil, fmt.Errorf("it has the rules of domain %.64q: write %s in the path", rules.GetDomain(), domainPlaceholder)
	}
	return rules, nil
}

// load is read for a domain that the client meets for the first time. It returns nil and logs why if the file is of no use.
func (f *rulesFiles) load(domain string) *weirv1.GetRulesResponse {
	if f.pattern == "" {
		return nil
	}
	rules, err := f.read(domain)
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // save reports a path at which no file can be made
		slog.Warn("weir: the file of rules is ignored", "domain", domain, "file", f.path(domain), "error", err)
	}
	return rules
}

// save writes the rules of a domain if they have changed or their file is gone. Otherwise it marks the file as used.
func (f *rulesFiles) save(domain string, rules *weirv1.GetRulesResponse, changed bool) {
	if f.pattern == "" {
		return
	}
	path, now := f.path(domain), time.Now()
	if !changed && !errors.Is(os.Chtimes(path, now, now), fs.ErrNotExist) {
		return
	}
	earlier, err := f.read(domain)
	if info, missing := os.Stat(path); err != nil && !f.isDefault && missing == nil && info.Size() > 0 {
		return // the user may have named a file that has something else
	}
	// A file that a read-only container has brought along is still of use.
	if err := f.write(path, rules); err != nil && earlier == nil && changed && f.unsaved.due() {
		slog.Warn("weir: the rules are not saved, so a start during an outage will limit nothing: name a file on a writable volume",
			"file", path, "error", err)
	}
}

func (f *rulesFiles) write(path string, rules *weirv1.GetRulesResponse) error {
	text, err := json.Marshal(rules)
	if err := errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o700)); err != nil {
		return err
	}
	if f.isDefault {
		removeUnused(filepath.Dir(path))
	}
	temp, err := atomicfile.StageShared(path, text, 0o600)
	if err != nil {
		return err
	}
	return atomicfile.Commit(temp, path)
}

// removeUnused removes the files of a folder that no client has used for unusedFor.
func removeUnused(dir string) {
	entries, _ := os.ReadDir(dir) // what stays is removed another time
	for _, e := range entries {
		if info, err := e.Info(); err == nil && time.Since(info.ModTime()) > unusedFor {
			_ = os.Remove(filepath.Join(dir, e.Name())) // as above
		}
	}
}
