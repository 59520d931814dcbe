package keyring

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestParse(t *testing.T) {
	a, b := New(), New()
	line := func(k Key) string { return strings.TrimSpace(string(Text(k))) }
	for name, text := range map[string]string{
		"as written": string(Text(a, b)),
		"Windows":    "\ufeff" + line(a) + "\r\n" + line(b),
		"edited":     "# new\n  " + line(a) + " \n\n" + strings.TrimRight(line(b), "=") + "\n" + line(a),
	} {
		if got, err := Parse([]byte(text)); err != nil || !slices.Equal(got, []Key{a, b}) {
			t.Errorf("%s: Parse = %d keys, %v; want the two keys in order", name, len(got), err)
		}
	}
	many := make([]Key, MaxKeys+1)
	for i := range many {
		many[i] = New()
	}
	for text, want := range map[string]string{
		"# none\n":                     "there is no key",
		line(a) + "\n" + line(b) + "!": "line 2 is not a key",
		line(a)[:24]:                   "has 18 bytes",
		string(Text(many...)):          "more than 16",
	} {
		_, err := Parse([]byte(text))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), line(a)[:8]) {
			t.Errorf("Parse: error %v, want %q and no part of a key", err, want)
		}
	}
}

func TestKeysAreNotPrinted(t *testing.T) {
	if got := fmt.Sprintf("%v %x %s", New(), New(), []Key{New()}); got != "[key] [key] [[key]]" {
		t.Errorf("printed keys = %q", got)
	}
}
