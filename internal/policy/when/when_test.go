package when

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/test/errtest"
)

// A request is attributes by name, and lists of texts under "list:NAME".
type request map[string]string

// An input asks a request what a condition wants to know.
type input struct {
	names []string
	request
}

func (in *input) Attribute(i int) string    { return in.request[in.names[i]] }
func (in *input) Lookup(name string) string { return in.request[name] }
func (in *input) InList(list, text string) bool {
	return strings.Contains(in.request["list:"+list], "|"+text+"|")
}

func TestHolds(t *testing.T) {
	r := request{"x-beta": "1", "user_agent": "curl/8", "path": "/v1/a", "städte": "Köln", "list:bots": "|curl/8|wget|"}
	for _, tt := range []struct {
		text string
		want bool
		cel  bool // evaluated by CEL
	}{
		{`attr["x-beta"] == "1"`, true, false},
		{`attr["x-beta"] == "1" && !inList("bots", attr["user_agent"])`, false, false},
		{`attr["nope"] == ""`, true, false},
		{`attr["nope"] != "1"`, true, false},
		{`"nope" in attr || "x-beta" in attr`, true, false},
		{`"nope" in attr`, false, false},
		{`attr.path.startsWith("/v1/") && attr.path.endsWith("a")`, true, false},
		{`attr["user_agent"].contains("URL")`, false, false},
		{`attr["user_agent"].matches("^curl/[0-9]+$")`, true, false},
		{`attr["x-beta"] in ["0", "1"]`, true, false},
		{`attr["path"] in ["a","b","c","d","e","f","g","h","i","/v1/a"]`, true, false},
		{`size(attr["städte"]) == 4 && attr["städte"].size() < 5`, true, false},
		{`attr["path"] > "/v1" && attr["path"] <= "/v1/a"`, true, false},
		{`attr[attr["path"]] == ""`, true, false},
		{`true`, true, false},
		{`attr["path"] + "b" == "/v1/ab"`, true, true},
		{`int(attr["x-beta"]) + 1 == 2`, true, true},
		{`attr["x-beta"] == "1" ? attr["path"] == "" : false`, false, true},
		{`attr["path"].matches("a") || 1 / int(attr["x-beta"]) == 7`, true, true},
		{`inList("bots", "w" + "get")`, true, true},
	} {
		c, err := Compile(tt.text)
		if err != nil {
			t.Errorf("%s: %v", tt.text, err)
			continue
		}
		if got, err := c.Holds(&input{c.Names(), r}); got != tt.want || err != nil {
			t.Errorf("%s: %v, %v, want %v", tt.text, got, err, tt.want)
		}
		if c.cel != nil != tt.cel {
			t.Errorf("%s: evaluated by CEL: %v, want %v", tt.text, c.cel != nil, tt.cel)
		}
	}
}

func TestErrorAtRunTime(t *testing.T) {
	c, err := Compile(`int(attr["n"]) > 3`)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := c.Holds(&input{c.Names(), request{"n": "many"}}); got || !errtest.Contains(err, "type conversion error") {
		t.Errorf("%v, %v, want an error", got, err)
	}
}

func TestNamesAndLists(t *testing.T) {
	c, err := Compile(`attr["a"] == attr.b && (inList("x", attr["a"]) || attr["c"] + "" == "d")`)
	if err != nil {
		t.Fatal(err)
	}
	if strings.Join(c.Names(), " ") != "a b c" || strings.Join(c.Lists(), " ") != "x" {
		t.Errorf("attributes %v, lists %v", c.Names(), c.Lists())
	}
}

func TestRefused(t *testing.T) {
	for _, tt := range []struct{ name, text, want string }{
		{"syntax", `attr["a"] ==`, "Syntax error"},
		{"unknown name", `request.path == "a"`, "undeclared reference to 'request'"},
		{"type", `attr["a"] == 1`, "no matching overload"},
		{"no truth value", `attr["a"]`, "is of type string"},
		{"attr as a whole", `attr == attr`, `attr is read by name`},
		{"size of attr", `size(attr) > 3`, `attr is read by name`},
		{"pattern from a request", `attr["a"].matches(attr["b"])`, "may cost"},
		{"bad pattern", `attr["a"].matches("[")`, "error parsing regexp"},
		{"list from a request", `inList(attr["a"], "b")`, "must be a constant"},
		{"macro", `["a"].exists(x, x == "a")`, "undeclared reference"},
		{"too long", strings.Repeat(" ", maxBytes) + "true", "at most 4096"},
		{"no UTF-8", "attr[\"\xff\"] == \"\"", "not UTF-8"},
		{"parentheses", strings.Repeat("(", 1000) + "true" + strings.Repeat(")", 1000), "recursion"},
		{"lists", strings.Repeat("[", 200) + strings.Repeat("]", 200) + " == []", "recursion"},
		{"costly", `attr["a"].matches("` + strings.Repeat("(a*)*", 700) + `")`, "may cost"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			began := time.Now()
			_, err := Compile(tt.text)
			var problem *Error
			if !errors.As(err, &problem) || !strings.Contains(problem.Message, tt.want) {
				t.Errorf("%v, want %q", err, tt.want)
			}
			if took := time.Since(began); took > 20*time.Second { // unbounded work takes minutes
				t.Errorf("took %v", took)
			}
		})
	}
	var problem *Error
	if _, err := Compile("true &&\n  attr[\"a\"] == 1"); !errors.As(err, &problem) || problem.Line != 2 || problem.Column != 13 {
		t.Errorf("%+v, want line 2, column 13", problem)
	}
}

// TestFormsAllocateNothing holds the common forms to what the hot path can afford.
func TestFormsAllocateNothing(t *testing.T) {
	c, err := Compile(`attr["x-beta"] == "1" && attr["method"] in ["GET", "HEAD"] && !inList("bots", attr["user_agent"]) && attr["path"].startsWith("/v1/")`)
	if err != nil {
		t.Fatal(err)
	}
	in := &input{c.Names(), request{"x-beta": "1", "method": "GET", "path": "/v1/a"}}
	if n := testing.AllocsPerRun(100, func() { _, _ = c.Holds(in) }); n > 1 { // the list's name is composed by the test's input
		t.Errorf("%v allocations", n)
	}
}

// FuzzForms compares the Go form of an expression with CEL.
func FuzzForms(f *testing.F) {
	for _, text := range []string{
		`attr["a"] == "1" && !inList("l", attr["b"])`, `"a" in attr || attr.b.startsWith("x")`, `size(attr["a"]) >= 2`,
		`attr["a"] in ["", "b"] == true`, `attr["a"].matches("^[a-c]+$") || attr["b"] < attr["a"]`, `attr[attr["a"]].contains("")`,
		`!(attr["a"] != "é") && true`, `attr["a"].size() == size("é")`,
	} {
		f.Add(text, "1", "xé", "c")
	}
	f.Fuzz(func(t *testing.T, text, a, b, c string) {
		compiled, err := Compile(text)
		if err != nil || compiled.form == nil {
			return
		}
		if len(a) > bounds.MaxValue || len(b) > bounds.MaxValue {
			return
		}
		env, err := environment()
		if err != nil {
			t.Fatal(err)
		}
		checked, issues := env.Compile(text)
		if issues.Err() != nil {
			t.Fatal(issues.Err())
		}
		program, err := env.Program(checked)
		if err != nil {
			t.Fatal(err)
		}
		in := &input{compiled.Names(), request{"a": a, "b": b, "c": c, "list:l": "|" + c + "|"}}
		want, err := evaluate(program, in)
		if err != nil {
			t.Fatalf("%q failed in CEL alone: %v", text, err)
		}
		if got := compiled.form(in); got != want {
			t.Fatalf("%q of a=%q b=%q c=%q: %v, CEL says %v", text, a, b, c, got, want)
		}
	})
}

func BenchmarkHolds(b *testing.B) {
	for _, text := range []string{`attr["x-beta"] == "1"`, `attr["x-beta"] == "1" && attr["method"] in ["GET", "HEAD"] && attr["path"].startsWith("/v1/")`, `int(attr["x-beta"]) == 1`} {
		b.Run(text, func(b *testing.B) {
			c, err := Compile(text)
			if err != nil {
				b.Fatal(err)
			}
			in := &input{c.Names(), request{"x-beta": "1", "method": "GET", "path": "/v1/a"}}
			b.ReportAllocs()
			for b.Loop() {
				if ok, err := c.Holds(in); !ok || err != nil {
					b.Fatal(ok, err)
				}
			}
		})
	}
}

func BenchmarkCompile(b *testing.B) {
	for b.Loop() {
		if _, err := Compile(`attr["x-beta"] == "1" && attr["method"] in ["GET", "HEAD"]`); err != nil {
			b.Fatal(err)
		}
	}
}
