package reputation

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func write(t *testing.T, dir, name, text string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestReadFeeds(t *testing.T) {
	dir := t.TempDir()
	got, err := ReadFeeds(write(t, dir, "feeds.yaml", "\ufeff# ours\r\nfeeds:\r\n"+
		"  - {domain: '*', list: 'bot:a', file: a.txt}\r\n"+
		"  - {domain: shop, list: b, url: 'https://b.test/', every: 12H, max_age: 2d, action: Block, min_entries: 3}\r\n"))
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []Feed{
		{domain: "*", list: "bot:a", action: "none", file: filepath.Join(dir, "a.txt"), every: time.Minute, maxAge: 168 * time.Hour},
		{domain: "shop", list: "b", action: "block", url: "https://b.test/", every: 12 * time.Hour, maxAge: 48 * time.Hour, minEntries: 3},
	} {
		if got[i] != want {
			t.Errorf("feed %d is %+v, want %+v", i, got[i], want)
		}
	}
}

func TestWrongFeeds(t *testing.T) {
	const named = "domain: d, list: l, "
	for fields, want := range map[string]string{
		"list: l, file: f":                                ":2: domain is missing",
		strings.Repeat(" ", maxFile):                      "more than 256 KiB",
		"domain: d, file: f":                              "list is missing",
		"domain: d, list: l":                              "either file or url",
		named + "file: f, url: 'http://u:SECRET@a.test'":  "either file or url",
		named + "url: 'ftp://u:SECRET@a.test'":            "url is no address",
		named + "url: 'http://u:SECRET@a.test:x'":         "url is no address",
		named + "url: \"http://u:SECRET@a.test":           "feeds.yaml:2",
		named + "file: 'http://u:SECRET@a.test'":          "give it as url",
		named + "url: 'http://a.test', every: 5s":         "from 1m to",
		named + "file: f, every: 60":                      "like 30m",
		named + "file: f, max_age: 1m":                    "from 1h to",
		named + "file: f, every: 4d":                      "twice every",
		named + "file: f, action: deny":                   "none, allow, block",
		named + "file: f, min_entries: 0":                 "from 1 to",
		named + "file: f, maxage: 1d":                     "unknown field",
		named + "file: f}\n  - {" + named + "file: other": ":3: list l of domain d appears twice",
		named + "file: f}\nother: {":                      "want one field",
	} {
		_, err := ReadFeeds(write(t, t.TempDir(), "feeds.yaml", "feeds:\n  - {"+fields+"}\n"))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "SECRET") {
			t.Errorf("%s: %v, want %q and no secret", fields, err, want)
		}
	}
}
