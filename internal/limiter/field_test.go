package limiter_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
)

// TestFieldSteps decides requests as they came at real sites: testdata/field has a folder
// each, with the policies that were asked about.
func TestFieldSteps(t *testing.T) {
	for _, c := range []struct {
		dir  string
		want string // allowed/denied of each step
	}{
		{"block-for", "30/0 0/1 0/1 0/1 1/0"},
		{"quota-anchor", "3/1 3/1 0/1 3/0 3/0 3/1 3/0 3/1"},
		{"sliding-window-of-few", strings.Repeat("1/0 ", 12)},
		{"within-a-second", strings.Repeat("1/0 ", 20)},
	} {
		t.Run(c.dir, func(t *testing.T) {
			if got := steps(t, filepath.Join("testdata", "field", c.dir)); got != strings.TrimSpace(c.want) {
				t.Errorf("got  %s\nwant %s", got, c.want)
			}
		})
	}
}

// A step is a line of requests.jsonl: a request that comes n times at one moment, or a
// document that is put in force.
type step struct {
	T     time.Time         // when; or
	DT    string            // how long after the step before, as "250ms"
	Attrs map[string]string // of the request
	Hits  int64
	Peek  bool
	N     int    // 0 = once
	Apply string // name of a document beside requests.jsonl
}

// steps takes the requests of a folder through a limiter whose clock stands still between
// them, and returns how many of each step were allowed and denied, as "3/1 0/2".
func steps(t *testing.T, dir string) string {
	t.Helper()
	read := func(name string) []byte {
		text, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	policies := read("policies.yaml")
	doc, err := document.Parse("policies.yaml", policies)
	if err != nil {
		t.Fatal(err)
	}
	w := newWorld(t, string(policies))
	var got []string
	for lines := json.NewDecoder(bytes.NewReader(read("requests.jsonl"))); ; {
		var s step
		lines.DisallowUnknownFields()
		if err := lines.Decode(&s); errors.Is(err, io.EOF) {
			return strings.Join(got, " ")
		} else if err != nil {
			t.Fatalf("step %d: %v", len(got)+1, err)
		}
		switch {
		case !s.T.IsZero():
			w.local.Time.Store(s.T.UnixNano())
		case s.DT != "":
			after, err := time.ParseDuration(s.DT)
			if err != nil {
				t.Fatalf("step %d: %v", len(got)+1, err)
			}
			w.local.Time.Add(int64(after))
		}
		if s.Apply != "" {
			w.apply(t, string(read(s.Apply)))
			continue
		}
		r := limiter.Request{Domain: doc.Domain, Hits: s.Hits, Peek: s.Peek}
		for _, name := range slices.Sorted(maps.Keys(s.Attrs)) {
			r.Attributes = append(r.Attributes, policy.Attribute{Key: name, Value: s.Attrs[name]})
		}
		allowed, denied := 0, 0
		for range max(s.N, 1) {
			switch v := w.check(t, r); {
			case v.Err != nil:
				t.Fatalf("step %d: %v", len(got)+1, v.Err)
			case v.Allowed:
				allowed++
			default:
				denied++
			}
		}
		got = append(got, fmt.Sprintf("%d/%d", allowed, denied))
	}
}
