package strictjson_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/file/strictjson"
	"github.com/weir-io/weir/internal/test/errtest"
)

func TestDecode(t *testing.T) {
	for text, want := range map[string]string{
		"\ufeff" + `{"labels":{"a":"1","A":"2"}}`: "<nil>",
		`{"labels":{"a":"1","a":"2"}}`:            `labels: "a" is given twice`,
		`{"name":"a","NAME":"b"}`:                 `"name" is given twice`,
		`{"name":7}`:                              "name: a JSON number does not belong here: write a string in quotes",
		`[]`:                                      "a JSON array does not belong here: write an object",
		`{}}`:                                     "more behind",
		`{"NAME":"\ud800` + "\xff" + `"}`:         "<nil>",
		`{"labels":{"a\n":true}}`:                 `labels.a\n: a JSON bool does not belong here`,
		`{"labels":{"a":x}}`:                      "labels.a: not valid JSON: invalid character 'x'",
		`{"name":"a", }`:                          "a comma has no value behind it: remove it",
		`{"na_me":"a"}`:                           `unknown field "na_me"`,
		` `:                                       "it is empty",
		`{"name":`:                                "ends in the middle",
	} {
		var v struct {
			Name   string            `json:"name"`
			Labels map[string]string `json:"labels"`
		}
		if got := fmt.Sprint(strictjson.Decode([]byte(text), &v)); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

func TestItemsAreCountedBeforeTheyAreDecoded(t *testing.T) {
	for _, n := range []int{250_001, 1_400_000} {
		text := []byte("[{}" + strings.Repeat(",{}", n-1) + "]")
		var items []struct{ A, B, C, D string }
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		err := strictjson.Decode(text, &items)
		runtime.ReadMemStats(&after)
		if spent := (after.TotalAlloc - before.TotalAlloc) >> 20; !errtest.Contains(err, "more than 250000 items") || spent > 40 {
			t.Errorf("%d items: got %v in %d MiB, want an error in at most 40", n, err, spent)
		}
	}
}

func FuzzObjects(f *testing.F) {
	for text, want := range map[string]string{
		"\ufeff{}\r\n\r\n# no\r\n{}": "1{} 4{} ",
		"[\n {\n},\n {}\n]\n":        "2{\n} 4{} ",
		"[\n{},":                     "2{} 1! ",
		"id,tier\n{\n{}":             "1! 2! 3{} ",
	} {
		f.Add(text)
		if got := objects(text); got != want {
			f.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
	f.Fuzz(func(_ *testing.T, text string) { objects(text) })
}

func objects(text string) string {
	var b strings.Builder
	for o, err := range strictjson.Objects([]byte(text)) {
		if err != nil {
			o.Text = []byte("!")
		}
		fmt.Fprintf(&b, "%d%s ", o.Line, o.Text)
	}
	return b.String()
}
