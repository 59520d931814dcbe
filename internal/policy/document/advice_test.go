package document_test

import (
	"strings"
	"testing"
)

func TestWarnings(t *testing.T) {
	for _, tt := range []struct{ match, want string }{
		{`path: "*bot*"`, `test.yaml:3:29: policies[0].match.path: "*bot*" matches no path, since paths begin with a slash and * does not cross one: write "**bot**"`},
		{`path: ["/v1/*", "bot*"]`, `write "bot**"`},
		{`path: 'a\*b*'`, `write "a\\*b**"`},
		{`user_agent: ["*bot*", curl]`, ""}, // its stars cross slashes
		{`path: "/v1/*/items"`, ""},
		{`path: "*/items"`, ""},
		{`path: "**items"`, ""},
		{`client: "*bot*"`, ""},
	} {
		d := parse(t, doc("shop", "name: a, match: {"+tt.match+"}"))
		got := d.Warnings.Error()
		if tt.want == "" && got != "" || !strings.Contains(got, tt.want) {
			t.Errorf("%s: %q, want %q", tt.match, got, tt.want)
		}
	}
}

func TestNoteOfDefaultBurst(t *testing.T) {
	for _, tt := range []struct{ limits, want string }{
		{"{algorithm: token_bucket, rate: 15/1m}", "this one admits 15 at once and up to 29 within the first 1m; write a smaller burst for an even pace, or take sliding_window for at most 15 in any such time"},
		{"{algorithm: token_bucket, rate: 7/90m}, {algorithm: token_bucket, rate: 7/s}", "up to 13 within the first 1h30m"},
		{"{algorithm: token_bucket, rate: 7/90m}, {algorithm: token_bucket, rate: 7/s}", "(2 limits of the document are alike)"},
		{"{algorithm: token_bucket, rate: 15/1m, burst: 15}", ""},
		{"{algorithm: token_bucket, rate: 1/1m}", ""},
		{"{algorithm: sliding_window, rate: 15/1m}", ""},
	} {
		got := parse(t, doc("shop", "name: a, limits: ["+tt.limits+"]")).Notes.Error()
		if tt.want == "" && got != "" || !strings.Contains(got, tt.want) {
			t.Errorf("%s: %q, want %q", tt.limits, got, tt.want)
		}
	}
}
