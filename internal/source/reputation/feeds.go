// Package reputation makes lists of addresses follow files and URLs.
//
// The leader reads each [Feed] and writes the difference into an ordinary list. Entries carry the time at which they
// end. All members keep the time of each feed's last download, so that a restart or a new leader does not repeat it.
// The package takes no part in checks.
//
// A [Follower] is safe for concurrent use.
package reputation

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/file/filetext"
	"github.com/weir-io/weir/internal/file/smallfile"
	"github.com/weir-io/weir/internal/file/yamlfile"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/records"
	"github.com/weir-io/weir/internal/policy/strictyaml"
)

// A Feed is a list, and the source that it follows.
type Feed struct {
	domain, list, action string
	file, url            string // one is empty
	selection            string // the services or regions to read; empty = all
	every, maxAge        time.Duration
	minEntries           int // 0 = half of those in force
}

// mark returns the actor of the feed's changes, which is also the note of its entries.
func (f *Feed) mark() string { return "feed:" + f.list }

// key identifies the settings that decide what the feed writes. It does not reveal the URL.
func (f *Feed) key() string {
	settings := []string{f.domain, f.list, f.action, f.file, f.url, f.selection}
	return fmt.Sprintf("%.16x", sha256.Sum256(fmt.Appendf(nil, "%q %d %d", settings, f.maxAge, f.minEntries)))
}

// Bounds of a file of feeds.
const (
	maxFeeds = 32
	maxDepth = 4
	maxFile  = 256 << 10            // bytes
	longest  = 365 * 24 * time.Hour // of every and max_age
)

var fieldNames = []string{"domain", "list", "file", "url", "every", "max_age", "action", "min_entries", "select"}

// ReadFeeds reads a file of feeds. Its errors name file and line, and quote no URL.
func ReadFeeds(path string) ([]Feed, error) {
	text, err := smallfile.Read(path)
	if err != nil {
		return nil, err
	}
	if len(text) > maxFile {
		return nil, fmt.Errorf("%s has more than %d KiB: give the file that names the feeds, not a list", path, maxFile>>10)
	}
	file, bad := yamlfile.Parse(text, yamlfile.Options{Depth: maxDepth})
	if bad != nil {
		bad.File = path
		return nil, errors.New(bad.String())
	}
	items, ok := yamlfile.Items(file, "feeds")
	if !ok || len(items) == 0 || len(items) > maxFeeds {
		return nil, fmt.Errorf("%s: want one field, feeds, with a list of 1 to %d, like\n"+
			"feeds:\n  - {domain: \"*\", list: drop, file: drop.txt}", path, maxFeeds)
	}
	var all []Feed
	var errs []error
	for _, item := range items {
		f, err := feedOf(item, filepath.Dir(path))
		if err == nil && slices.ContainsFunc(all, func(o Feed) bool { return o.domain == f.domain && o.list == f.list }) {
			err = fmt.Errorf("list %s of domain %s appears twice: give each feed its own", f.list, f.domain)
		}
		if all = append(all, f); err != nil {
			errs = append(errs, fmt.Errorf("%s:%d: %w", path, item.Line, err))
		}
	}
	return all, errors.Join(errs...)
}

func feedOf(item *strictyaml.Node, dir string) (Feed, error) {
	fields, err := yamlfile.Fields(item, "a feed", fieldNames)
	if err != nil {
		return Feed{}, err
	}
	f := Feed{
		domain: fields["domain"], list: fields["list"], action: strings.ToLower(cmp.Or(fields["action"], "none")),
		file: fields["file"], url: fields["url"], selection: fields["select"],
	}
	switch {
	case f.domain != document.Global && !bounds.IsName(f.domain):
		return f, fmt.Errorf(`domain is missing or no name: use %s, or "*" for all`, bounds.NameRule)
	case !bounds.IsName(f.list):
		return f, fmt.Errorf("list is missing or no name: use %s", bounds.NameRule)
	case !slices.Contains([]string{"none", "allow", "block"}, f.action):
		return f, fmt.Errorf("action %.16q is not one of none, allow, block", f.action)
	}
	if text := fields["min_entries"]; text != "" {
		if f.minEntries, err = strconv.Atoi(text); err != nil || f.minEntries < 1 || f.minEntries > records.MaxEntries {
			return f, fmt.Errorf("min_entries %.16q is not a number from 1 to %d", text, records.MaxEntries)
		}
	}
	if err := f.checkSource(dir); err != nil {
		return f, err
	}
	err = f.readTimes(fields)
	return f, err
}

// checkSource checks file and url, and looks for a relative file in dir.
func (f *Feed) checkSource(dir string) error {
	switch {
	case (f.file == "") == (f.url == ""):
		return errors.New("a feed has one source: give either file or url")
	case strings.Contains(f.file, "://"):
		return errors.New("file is an address: give it as url")
	case f.url != "":
		if u, err := url.Parse(f.url); err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" {
			return errors.New("url is no address: give one that begins with https:// or http://")
		}
	case !filepath.IsAbs(f.file):
		f.file = filepath.Join(dir, f.file)
	}
	return nil
}

func (f *Feed) readTimes(fields map[string]string) (err error) {
	every, least := "1h", "1m"
	if f.file != "" {
		every, least = "1m", "1s"
	}
	if f.every, err = duration("every", cmp.Or(fields["every"], every), least); err != nil {
		return err
	}
	if f.maxAge, err = duration("max_age", cmp.Or(fields["max_age"], "7d"), "1h"); err != nil {
		return err
	}
	if f.maxAge < 2*f.every {
		return fmt.Errorf("max_age is %v, so entries could end between two reads: give at least twice every", f.maxAge)
	}
	return nil
}

func duration(field, text, least string) (time.Duration, error) {
	shortest, _ := time.ParseDuration(least) // a constant
	d, err := document.ParseDuration(filetext.Units(text))
	if err != nil || d < shortest || d > longest {
		return 0, fmt.Errorf("%s %.16q is not a time from %s to 365d: write it like 30m, 12h or 7d", field, text, least)
	}
	return d, nil
}
