package cases_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/cases"
	"github.com/weir-io/weir/internal/policy/document"
)

// A block is an example of a page: a text behind ```yaml and what stands after it.
type block struct {
	name, kind string
	text       string
}

func blocks(t *testing.T, path string) (all []block) {
	t.Helper()
	var current *block
	line := 0
	for text := range strings.Lines(string(read(t, path))) {
		line++
		switch {
		case current == nil && strings.HasPrefix(text, "```yaml"):
			current = &block{name: fmt.Sprintf("%s:%d", path, line), kind: strings.TrimSpace(strings.TrimPrefix(text, "```yaml"))}
		case current != nil && strings.HasPrefix(text, "```"):
			all, current = append(all, *current), nil
		case current != nil:
			current.text += text
		}
	}
	return all
}

// TestRecipes applies the documents of docs/recipes.md and holds each to the tests behind it.
func TestRecipes(t *testing.T) {
	const path = "../../../docs/recipes.md"
	var snapshot *policy.Snapshot
	documents, tested := 0, 0
	for _, b := range blocks(t, path) {
		if b.kind == "tests" {
			rows, err := cases.Parse(b.name, []byte(b.text))
			if err != nil {
				t.Error(err)
			}
			for i := range rows {
				if differs, err := rows[i].Run(snapshot, nil, noon); err != nil || len(differs) > 0 {
					t.Errorf("%s: row %d: %v %s", b.name, rows[i].Row, err, strings.Join(differs, "; "))
				}
			}
			tested++
			continue
		}
		docs, err := document.ParseAll(b.name, []byte(b.text))
		if err != nil {
			t.Error(err)
			continue
		}
		if snapshot, _, err = policy.Compile(nil, docs, 1, policy.Secret{}); err != nil {
			t.Error(err)
		}
		documents++
	}
	if documents != 14 || tested != documents {
		t.Errorf("%s: %d documents, %d with tests", path, documents, tested)
	}
}

// noon is the time of examples without one, in nanoseconds: a Monday.
const noon = 1_803_902_400_000_000_000
