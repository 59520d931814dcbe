package statedir

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	_ "github.com/weir-io/weir/internal/test/testenv"
	"github.com/weir-io/weir/policystore/datadir"
)

// service reads "COMMAND ADDR POLICIES UPSTREAM DOMAINS...", with - for an empty field.
func service(text string) Service {
	f := strings.Fields(text + " - -")
	field := func(i int) string { return strings.TrimPrefix(f[i], "-") }
	s := Service{Command: f[0], Addr: f[1], Policies: field(2), Upstream: field(3)}
	s.Domains = slices.DeleteFunc(f[4:], func(domain string) bool { return domain == "-" })
	return s
}

// start does what a node does with its folder. The folder is in use until stop is called.
func start(t *testing.T, text string, roots ...string) (folder string, stop func()) {
	t.Helper()
	folder = service(text).Folder(roots)
	dir, err := datadir.Open(folder, "")
	if err == nil {
		err = service(text).Claim(folder)
	}
	if err != nil {
		t.Fatal(err)
	}
	return folder, func() {
		if err := dir.Close(); err != nil {
			t.Error(err)
		}
	}
}

func run(t *testing.T, text string, roots ...string) string {
	t.Helper()
	folder, stop := start(t, text, roots...)
	stop()
	return folder
}

func TestEachServiceKeepsItsOwnFolder(t *testing.T) {
	t.Chdir(t.TempDir())
	services := [][]string{ // the rows are different services
		{"serve 127.0.0.1:7070", "serve localhost:7070", "serve :7070", "serve [::]:7070"},
		{"serve 127.0.0.1:7170"},
		{"serve 127.0.0.2:7070"},
		{"serve :7070 a.yaml - shop", "serve 0.0.0.0:7070 ./a.yaml - store", "serve :7070 42/b.yaml - store blog", "serve :7070 c.yaml - blog"},
		{"serve :7070 other/a.yaml - mail"},
		{"serve :7070 a.yaml - chat"},
		{"serve :7170 c.yaml - blog"},
		{"proxy :7070 c.yaml http://a blog", "proxy :8000 c.yaml http://a blog", "proxy :8000 42/d.yaml http://b blog"},
		{"proxy :8001 42/d.yaml http://b mail"},
		{"proxy :8002 42/d.yaml http://c blog"},
		{"proxy unix:a.sock a.yaml http://d blog"},
		{"proxy unix:b.sock a.yaml http://e blog"},
	}
	root := t.TempDir()
	var folders []string
	for _, same := range services {
		folder := run(t, same[0], root)
		if at := slices.Index(folders, folder); at >= 0 {
			t.Errorf("%q and %q share %s", services[at][0], same[0], folder)
		}
		folders = append(folders, folder)
		for _, s := range same {
			if got := run(t, s, root); got != folder || service(s).IsTemporary() {
				t.Errorf("%q has %s, temporary %t; want %s", s, got, service(s).IsTemporary(), folder)
			}
		}
	}
	for i, same := range services {
		if got := run(t, same[len(same)-1], root); got != folders[i] {
			t.Errorf("after all have run, %q has %s, want %s", same[len(same)-1], got, folders[i])
		}
	}
}

func TestTwoProxiesOfOneUpstream(t *testing.T) {
	const blue, green = "proxy :8000 a.yaml http://a shop", "proxy :8001 a.yaml http://a shop"
	root := t.TempDir()
	first, stop := start(t, blue, root)
	second := run(t, green, root)
	stop()
	if first == second || run(t, green, root) != second || run(t, blue, root) != first {
		t.Errorf("the proxies do not each keep a folder: they began with %s and %s", first, second)
	}
}

// Another name would hide the data that release v0.11.0 has stored.
func TestNamesStay(t *testing.T) {
	for s, want := range map[string]string{"serve 127.0.0.1:7070": "serve-7070", "proxy :8000 /etc/weir/limits.yaml": "proxy-8000-07915d644412"} {
		unit, home := t.TempDir(), t.TempDir()
		if err := os.Mkdir(filepath.Join(home, want), 0o700); err != nil {
			t.Fatal(err)
		}
		if got := service(s).Folder([]string{unit, home}); got != filepath.Join(home, want) {
			t.Errorf("%q has %s, want %s in %s", s, got, want, home)
		}
	}
}

func TestRootsOfAUnit(t *testing.T) {
	t.Setenv("STATE_DIRECTORY", "/var/lib/shop:/var/lib/other")
	if got, err := Roots(); len(got) != 2 || got[0] != "/var/lib/shop/weir" {
		t.Errorf("with a home: %q, %v; want the unit's folder and the user's", got, err)
	}
	t.Setenv("HOME", "")
	if got, err := Roots(); !slices.Equal(got, []string{"/var/lib/shop/weir"}) {
		t.Errorf("without a home: %q, %v; want the unit's folder", got, err)
	}
}
