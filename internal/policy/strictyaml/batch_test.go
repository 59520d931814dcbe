package strictyaml

import (
	"reflect"
	"strings"
	"testing"
)

// Policies that are loaded together have the values, places and problems that they have when each is loaded alone.
func FuzzBatchesChangeNothing(f *testing.F) {
	for _, policies := range []string{
		"- {name: a}\n- name: b\n  key: [c, d]\n\n# comment\n- {name: e}",
		"  - a: |+\n      text\n\n  - b: >\n      text\n# comment\n  - c: |\n      text",
		"- a: 1\r\n  b:\r\n- c: 'two\r\n   lines'\r\n",
		"-\n- # blank\n- text\n- [a]\n- a: 1\n",
		"- a: \"open\n- b: closed\"\n- c: 1\n",
		"- {a: 1\n- b: 2}\n- {c:3}\n",
		"- &first {a: 1}\n- <<: *first\n  b: *none\n- ? c\n- {ip: 2001:db8::}\nlast: *first\n",
		"- {a: 1}: b\n- {body: Error: slow}\n",
		strings.Repeat("- {name: "+strings.Repeat("a", maxBatch/3)+"}\n", 5),
	} {
		f.Add(policies, false)
		f.Add(policies, true)
	}
	f.Fuzz(func(t *testing.T, text string, legacy bool) {
		read := func(batched bool) (all []any) {
			r := &Reader{Legacy: legacy}
			rest, policies, ok := r.Divide([]byte("policies:\n"+text), 1)
			if !ok {
				return nil
			}
			if !batched {
				for _, p := range policies {
					p.batch = nil
				}
			}
			for _, p := range append([]*Piece{rest}, policies...) {
				all = append(all, r.Parse(p))
			}
			return append(all, r.Problems, r.Ambiguous(), r.Size())
		}
		if got, want := read(true), read(false); !reflect.DeepEqual(got, want) {
			t.Errorf("%q: got %+v\nwant %+v", text, got, want)
		}
	})
}

func TestPoliciesAreLoadedTogether(t *testing.T) {
	var r Reader
	_, policies, _ := r.Divide([]byte("policies:\n- {name: a}\n- name: b\n"), 1)
	r.Parse(policies[0])
	if policies[1].batch.docs[policies[1]] == nil {
		t.Error("the second policy was not loaded with the first")
	}
}
