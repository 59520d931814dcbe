package printable_test

import (
	"errors"
	"strings"
	"testing"
	"time"
	"unicode"

	"github.com/weir-io/weir/internal/base/printable"
)

func TestText(t *testing.T) {
	for _, c := range [][3]string{ // text, Text, Lines
		{"Mozilla/5.0 (X11) é 世界", "Mozilla/5.0 (X11) é 世界", "Mozilla/5.0 (X11) é 世界"},
		{`C:\new`, `C:\new`, `C:\new`},
		{"\x1b[2J\x07", `\x1b[2J\a`, `\x1b[2J\a`},
		{"one\ngood\t1", `one\ngood\t1`, "one\ngood\t1"},
		{"a\\\x1b\n", `a\\\x1b\n`, "a\\\\\\x1b\n"},
		{"\u202egnp.exe", `\u202egnp.exe`, `\u202egnp.exe`},
		{"\u0085\u009b31m", `\u0085\u009b31m`, `\u0085\u009b31m`},
		{"a\xffb\uFFFD", `a\xffb\ufffd`, `a\xffb\ufffd`},
		{"", "", ""},
	} {
		if got := printable.Text(c[0]); got != c[1] {
			t.Errorf("Text(%q) = %s, want %s", c[0], got, c[1])
		}
		if got := printable.Lines(c[0]); got != c[2] {
			t.Errorf("Lines(%q) = %q, want %q", c[0], got, c[2])
		}
	}
}

func TestCut(t *testing.T) {
	for _, c := range []struct {
		text  string
		width int
		want  string
	}{{"héllo", 5, "héllo"}, {"héllos", 5, "hé..."}, {"héllo", 2, "hé"}, {"a\x1b", 5, `a\x1b`}, {"ab\x1b", 5, "ab..."}, {"a", -1, ""}} {
		if got := printable.Cut(c.text, c.width); got != c.want {
			t.Errorf("Cut(%q, %d) = %q, want %q", c.text, c.width, got, c.want)
		}
	}
}

func TestSprintf(t *testing.T) {
	got := printable.Sprintf("%s: %v, %v, %d\n", "a\nb", errors.New("\x1b]0;x\x07"), time.Second, 7)
	if want := `a\nb: \x1b]0;x\a, 1s, 7` + "\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func FuzzText(f *testing.F) {
	for _, s := range []string{"", "a\\b\x00", "\xe2\x80", "\u2066x\u2069\r"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		for _, shown := range []string{printable.Text(s), printable.Cut(s, 9), strings.NewReplacer("\n", "", "\t", "").Replace(printable.Lines(s))} {
			for _, r := range shown {
				if unicode.IsControl(r) || unicode.Is(unicode.Cf, r) || r == unicode.ReplacementChar {
					t.Fatalf("%q is shown as %q", s, shown)
				}
			}
		}
	})
}
