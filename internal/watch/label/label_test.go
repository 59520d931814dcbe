package label_test

import (
	"maps"
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/watch/label"
)

var hashed = regexp.MustCompile(`^#[0-9a-f]{12}$`)

func snapshot(t testing.TB, secret byte) *policy.Snapshot {
	s, _, err := policy.Compile(nil, nil, 1, policy.Secret{secret})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestSecrets(t *testing.T) {
	n, s := label.New(label.Config{Secrets: []string{"api_key", "Token", "_"}}), snapshot(t, 1)
	for attribute, secret := range map[string]bool{
		"api_key": true, "apiKey": true, "header.X-Api-Key": true, "refresh_token": true, "user": false, "key": false,
	} {
		if got := n.Value(s, attribute, "v"); hashed.MatchString(got) != secret || !secret && got != "v" {
			t.Errorf("the label of %s is %q; hashed should be %v", attribute, got, secret)
		}
	}
	own := n.Value(s, "token", "a")
	if own != n.Value(snapshot(t, 1), "token", "a") || own == n.Value(snapshot(t, 2), "token", "a") || own == n.Value(s, "token", "b") {
		t.Error("a hash must follow from the value and the cluster's secret, and from both")
	}
	if got := label.New(label.Config{NoText: true}).Value(s, "user", strings.Repeat("a", 500)); !hashed.MatchString(got) {
		t.Errorf("without text the label is %q", got)
	}
}

func TestLongAndInvalidValues(t *testing.T) {
	n, s := label.New(label.Config{}), snapshot(t, 1)
	for value, kept := range map[string]string{
		strings.Repeat("a", 201): strings.Repeat("a", 187),
		strings.Repeat("é", 101): strings.Repeat("é", 93),
		"ab\xffcd":               "ab",
	} {
		got := n.Value(s, "path", value)
		if rest, ok := strings.CutPrefix(got, kept); !ok || !hashed.MatchString(rest) || got == n.Value(s, "path", value+"x") {
			t.Errorf("the label of %q is %q, want %q and a hash of the whole", value, got, kept)
		}
	}
	if whole := strings.Repeat("a", label.MaxValue); n.Value(s, "path", whole) != whole {
		t.Error("a value of MaxValue bytes was cut")
	}
}

func FuzzSet(f *testing.F) {
	f.Add("7", "s3cret")
	f.Add("", strings.Repeat("é", 300))
	f.Add("\x04user\xff", "\x00")
	f.Add(strings.Repeat("\U0001F600", 51), "")
	n, s := label.New(label.Config{Secrets: []string{"token"}}), snapshot(f, 1)
	f.Fuzz(func(t *testing.T, user, token string) {
		var set label.Set
		want := map[string]string{}
		for _, pair := range [][2]string{{"user", user}, {"token", token}} {
			open, from := set.Begin(pair[0])
			set = label.Set(n.Finish(s, "", pair[0], append(open, pair[1]...), from)).End(from)
			text := n.Value(s, pair[0], pair[1])
			if want[pair[0]] = text; len(text) > label.MaxValue || !utf8.ValidString(text) || !set.Has(pair[0], text) {
				t.Errorf("the label of %q is %q, in the set %q", pair, text, set)
			}
		}
		if got := set.Map(); !maps.Equal(got, want) || !hashed.MatchString(got["token"]) || set.Has("user", want["user"]+"x") {
			t.Errorf("Map = %q, want %q", got, want)
		}
		size := 0
		for name, value := range label.Set(user).All() { // any bytes, as a peer may send them
			size += 2 + len(name) + len(value)
		}
		if size > len(user) {
			t.Errorf("%q has pairs of %d bytes", user, size)
		}
	})
}

func TestHashed(t *testing.T) {
	n, s := label.New(label.Config{Secrets: []string{"token"}}), snapshot(t, 1)
	for _, value := range []string{"7", "#7", "page#0123456789ab", strings.Repeat("a", label.MaxValue)} {
		if label.Hashed(n.Value(s, "user", value)) || !label.Hashed(n.Value(s, "token", value)) {
			t.Errorf("%q: Hashed is wrong about its labels", value)
		}
	}
	for pad := range 4 {
		if cut := n.Value(s, "user", strings.Repeat("a", pad)+strings.Repeat("😀", 60)); !label.Hashed(cut) {
			t.Errorf("Hashed(%q) = false, but it is cut", cut)
		}
	}
}
