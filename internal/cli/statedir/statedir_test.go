package statedir

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	_ "github.com/weir-io/weir/internal/test/testenv"
)

func TestServicesShareNoFolder(t *testing.T) {
	t.Chdir(t.TempDir())
	here, err := filepath.Abs("limits.yaml")
	if err != nil {
		t.Fatal(err)
	}
	services := [][]Service{ // the rows are different services
		{{"serve", "127.0.0.1:7070", ""}, {"serve", "localhost:7070", ""}, {"serve", ":7070", ""}, {"serve", "[::]:7070", ""}},
		{{"serve", "127.0.0.1:7170", ""}},
		{{"serve", "127.0.0.2:7070", ""}},
		{{"serve", "127.0.0.1:7070", "limits.yaml"}, {"serve", "0.0.0.0:7070", "./limits.yaml"}, {"serve", ":7070", here}},
		{{"serve", "127.0.0.1:7070", "other/limits.yaml"}},
		{{"proxy", "127.0.0.1:7070", "limits.yaml"}},
		{{"proxy", "unix:/run/a.sock", "limits.yaml"}},
		{{"proxy", "unix:/run/b.sock", "limits.yaml"}},
	}
	rowOf := map[string]int{}
	for i, same := range services {
		folder := same[0].Folder("root")
		if earlier, taken := rowOf[folder]; taken {
			t.Errorf("%v and %v share %s", services[earlier][0], same[0], folder)
		}
		rowOf[folder] = i
		for _, s := range same {
			if got := s.Folder("root"); got != folder || s.IsTemporary() {
				t.Errorf("%v has %s, temporary %t; want %s", s, got, s.IsTemporary(), folder)
			}
		}
	}
}

// Another name would hide the data that users have stored.
func TestNamesStay(t *testing.T) {
	for s, want := range map[Service]string{
		{"serve", "127.0.0.1:7070", ""}:             "serve-7070",
		{"proxy", ":8000", "/etc/weir/limits.yaml"}: "proxy-8000-07915d644412",
	} {
		if got := s.Folder(""); got != want {
			t.Errorf("%v has %s, want %s", s, got, want)
		}
	}
}

func TestOthers(t *testing.T) {
	root := t.TempDir()
	own, moved := Service{"serve", ":7070", "new.yaml"}, Service{"serve", ":7070", "old.yaml"}
	for _, s := range []Service{own, moved, {"serve", ":707", ""}, {"proxy", ":7070", ""}} {
		if err := os.Mkdir(s.Folder(root), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	if got := own.Others(root); !slices.Equal(got, []string{moved.Folder(root)}) {
		t.Errorf("Others = %q, want only %s", got, moved.Folder(root))
	}
}
