package yamlfile_test

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	oracle "go.yaml.in/yaml/v3"

	"github.com/weir-io/weir/internal/file/yamlfile"
	"github.com/weir-io/weir/internal/policy/strictyaml"
)

// A writer writes a random document with anchors, aliases, merge keys and block text. All its scalars are strings.
type writer struct {
	*rand.Rand
	strings.Builder
	isMapping map[string]bool // by the anchors that may be used
	open      map[string]bool // anchors whose value is being written
}

func (w *writer) pick(words ...string) string { return words[w.IntN(len(words))] }

var anchorNames = []string{"a", "b", "id001", "usual-limits", "x_1"}

// alias returns an alias, "" if there is none of that kind.
func (w *writer) alias(ofMapping bool) string {
	name := w.pick(anchorNames...)
	if mapping, ok := w.isMapping[name]; !ok || w.open[name] || (ofMapping && !mapping) {
		return ""
	}
	return "*" + name
}

// anchored calls write, at times behind an anchor.
func (w *writer) anchored(mapping bool, write func()) {
	name := w.pick(anchorNames...)
	if w.IntN(3) > 0 || w.open[name] {
		write()
		return
	}
	w.WriteString(" &" + name)
	w.open[name] = true
	write()
	w.open[name], w.isMapping[name] = false, mapping
}

// entries calls each for the entries of a mapping. merge is the value of a merge key, and empty for other names.
func (w *writer) entries(each func(i int, name string, merge string)) {
	for i, n := range w.Perm(5)[:1+w.IntN(3)] {
		first, second := w.alias(true), w.alias(true)
		switch {
		case n > 1 || first == "":
			each(i, fmt.Sprint("k", n), "")
		case n == 1:
			each(i, `"k 1"`, "")
		case second == "":
			each(i, "<<", first)
		default:
			each(i, "<<", "["+first+", "+second+"]")
		}
	}
}

func (w *writer) flow(depth int) {
	switch alias, kind := w.alias(false), w.IntN(4); {
	case kind == 0 && alias != "":
		w.WriteString(" " + alias)
	case kind == 1 && depth > 0:
		w.anchored(false, func() {
			w.WriteString(" [")
			for i := range w.IntN(3) {
				w.WriteString(strings.Repeat(",", min(i, 1)))
				w.flow(depth - 1)
			}
			w.WriteString("]")
		})
	case kind == 2 && depth > 0:
		w.anchored(true, func() {
			w.WriteString(" {")
			w.entries(func(i int, name, merge string) {
				w.WriteString(strings.Repeat(", ", min(i, 1)) + name + ":")
				if merge == "" {
					w.flow(depth - 1)
				} else {
					w.WriteString(" " + merge)
				}
			})
			w.WriteString("}")
		})
	default:
		w.anchored(false, func() { w.WriteString(" " + w.pick("x", "100/s", "a b", `"*q"`, "'&r'", "a && b", "a > b")) })
	}
}

// value writes what follows a colon or dash at a column, up to the end of its last line.
func (w *writer) value(column, depth int, afterDash bool) {
	margin := strings.Repeat(" ", column+2)
	switch kind := w.IntN(8); {
	case kind == 0:
		w.anchored(false, func() { w.blockText(margin) })
	case kind == 1:
		w.anchored(false, func() { w.WriteString(" " + w.pick("a >\n"+margin+"b", "'a |\n"+margin+"b'") + "\n") })
	case kind <= 3 && depth > 0:
		w.mapping(column+2, depth-1, afterDash)
	case kind == 4 && depth > 0:
		if !afterDash && w.IntN(2) == 0 {
			margin = margin[2:]
		}
		w.anchored(false, func() {
			w.WriteString(w.pick("\n", " # note\n"))
			for range 1 + w.IntN(2) {
				w.WriteString(margin + "-")
				w.value(len(margin), depth-1, true)
			}
		})
	default:
		w.flow(depth)
		w.WriteString(w.pick("\n", "\n", " # note\n", "\n\n"))
	}
}

func (w *writer) mapping(column, depth int, afterDash bool) {
	start := w.Len()
	w.anchored(true, func() {
		w.entries(func(i int, name, merge string) {
			switch {
			case i == 0 && afterDash && w.Len() == start:
				w.WriteString(" ")
			case i == 0:
				w.WriteString("\n" + strings.Repeat(" ", column))
			default:
				w.WriteString(strings.Repeat(" ", column))
			}
			w.WriteString(name + ":")
			if merge == "" {
				w.value(column, depth, false)
			} else {
				w.WriteString(" " + merge + "\n")
			}
		})
	})
}

func (w *writer) blockText(margin string) {
	header := w.pick("|", ">") + w.pick("", "-", "+", "2", "2-", "+2")
	w.WriteString(w.pick(" ", " ", "\n"+margin) + header + w.pick("\n", " # note\n") + w.pick("", "\n"))
	w.WriteString(margin + "first\n")
	for range w.IntN(5) {
		w.WriteString(w.pick("", margin, margin+"a: |", margin+"- b ", margin+"  deeper", margin+"# text", margin+`"it's" *a &b {c:d}`) + "\n")
	}
}

func randomDocument(seed uint64) string {
	w := &writer{Rand: rand.New(rand.NewPCG(seed, 0)), isMapping: map[string]bool{}, open: map[string]bool{}}
	w.WriteString("before:")
	w.value(0, 2, false)
	w.WriteString("policies:\n")
	margin := w.pick("", "  ")
	for range 1 + w.IntN(4) {
		w.WriteString(margin + "-")
		w.mapping(len(margin)+2, 2, true)
	}
	w.WriteString("behind:")
	w.value(0, 2, false)
	return w.String()
}

// inPieces reads a text as a policy document is read.
func inPieces(text string) (any, error) {
	var r strictyaml.Reader
	rest, pieces, _ := r.Divide([]byte(text), 1)
	root, _ := yamlfile.Strings(r.Parse(rest)).(map[string]any)
	var policies []any
	for _, p := range pieces {
		policies = append(policies, yamlfile.Strings(r.Parse(p)))
	}
	if root != nil {
		root["policies"] = policies
	}
	return root, r.Problems.Err()
}

func TestFormsMeanWhatAnotherLibraryReads(t *testing.T) {
	for seed := range uint64(300) {
		text := randomDocument(seed)
		var want any
		if err := oracle.Unmarshal([]byte(text), &want); err != nil {
			t.Fatalf("seed %d: the oracle: %v\n%s", seed, err, text)
		}
		if got, err := inPieces(text); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("seed %d, as a document: %v\n got %q\nwant %q\n%s", seed, err, got, want, text)
		}
		file, bad := yamlfile.Parse([]byte(text), yamlfile.Options{Depth: 12, BareColons: true})
		if bad != nil {
			t.Fatalf("seed %d, as settings: %v\n%s", seed, bad, text)
		}
		if got := yamlfile.Strings(file[0]); !reflect.DeepEqual(got, want) {
			t.Fatalf("seed %d, as settings:\n got %q\nwant %q\n%s", seed, got, want, text)
		}
	}
}
