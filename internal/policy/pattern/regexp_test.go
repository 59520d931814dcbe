package pattern

import (
	"math/rand/v2"
	"regexp"
	"testing"
)

func TestRegexpMatchesAsTheSet(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	text := func(parts ...string) (s string) {
		for range 1 + random.IntN(5) {
			s += parts[random.IntN(len(parts))]
		}
		return s
	}
	matched := 0
	for range 2000 {
		p, err := Parse(text("/", "a", ".", "*", "/**", `\*`), false)
		if err != nil {
			continue
		}
		set := One(p)
		expr, ok := set.Regexp()
		if !ok {
			continue
		}
		compiled := regexp.MustCompile("(?s)^(?:" + expr + ")$")
		for range 30 {
			value := text("/", "a", ".", "*", "\n")
			want := set.Matches(value, new(Address))
			if got := compiled.MatchString(value); got != want {
				t.Fatalf("%q as %q on %q: got %v, want %v", p.Text, expr, value, got, want)
			}
			if want {
				matched++
			}
		}
	}
	if matched < 500 {
		t.Errorf("only %d values matched", matched)
	}
}

func TestRegexpRefusesSlowGlobs(t *testing.T) {
	for glob, want := range map[string]bool{"/*/*/*/*/a": true, "**a**b**": true, "**a**b**c": false, "10.0.0.0/8": false} {
		p, err := Parse(glob, false)
		set := One(p)
		if _, got := set.Regexp(); err != nil || got != want {
			t.Errorf("%q: got %v, %v; want %v", glob, got, err, want)
		}
	}
}
