package schemas

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/routers"
)

const routesPage = "../../../docs/endpoints.md"

var rewrite = flag.Bool("rewrite", false, "write docs/endpoints.md from the calls of TestContract")

const routesHead = `# HTTP endpoints by example

<!-- Generated in internal/test/schemas by: go test -run TestContract -rewrite -->

This page has one request to each route, and the response of a real node. A test has sent them in sequence, with this document
in the domain ` + "`shop`" + `. Lists are cut to their first item. [The API](api.md) has the rules, and the
[OpenAPI description](../internal/api/openapi/openapi.yaml) has every field.
`

// An example is the first successful call of an operation.
type example struct {
	route                   *routers.Route
	call, body, contentType string
	header                  http.Header
	response                []byte
}

func (e *example) heading() string { return "\n### " + e.route.Method + " " + e.route.Path + "\n" }

// checkRoutesPage expects that the page has each operation, with a response that the description still allows. The figures
// of responses differ from run to run, so it does not compare those.
func checkRoutesPage(t *testing.T, examples []example) {
	if *rewrite {
		if err := os.WriteFile(routesPage, routesText(examples), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	page, err := os.ReadFile(routesPage)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range examples {
		_, section, found := strings.Cut(string(page), e.heading())
		section, _, _ = strings.Cut(section, "\n### ")
		if !found {
			t.Errorf("%s lacks %s: run this test with -rewrite", routesPage, strings.TrimSpace(e.heading()))
		}
		_, shown, isJSON := strings.Cut(section, "```json\n")
		content := e.route.Operation.Responses.Status(http.StatusOK).Value.Content.Get("application/json")
		if !isJSON || content == nil {
			continue
		}
		var response any
		if err := json.NewDecoder(strings.NewReader(shown)).Decode(&response); err != nil || content.Schema.Value.VisitJSON(response) != nil {
			t.Errorf("%s has an outdated response of %s: run this test with -rewrite", routesPage, e.call)
		}
	}
}

// routesText returns the page, with a section for each tag of the description.
func routesText(examples []example) []byte {
	b := bytes.NewBufferString(routesHead + "\n```text\n" + shop + "```\n")
	tags := []string{"checks"}
	for _, e := range examples {
		if tag := e.route.Operation.Tags[0]; !slices.Contains(tags, tag) {
			tags = append(tags, tag)
		}
	}
	for _, tag := range tags {
		fmt.Fprintf(b, "\n## %s\n", strings.ToUpper(tag[:1])+tag[1:])
		for _, e := range examples {
			if e.route.Operation.Tags[0] == tag {
				fmt.Fprintf(b, "%s\n%s.\n\n```sh\n%s\n```\n\n%s\n", e.heading(), e.route.Operation.Summary, e.curl(), e.shownResponse())
			}
		}
	}
	return b.Bytes()
}

func (e *example) curl() string {
	method, path, _ := strings.Cut(e.call, " ")
	command := "curl -s"
	if method != http.MethodGet {
		command += " -X " + method
	}
	command += " 'http://127.0.0.1:7072" + path + "'"
	if e.body != "" {
		command += " -H 'Content-Type: " + e.contentType + "' \\\n  --data-binary '" + e.body + "'"
	}
	return command
}

func (e *example) shownResponse() string {
	const shownLines = 6
	text := strings.TrimSpace(string(e.response))
	switch {
	case e.header.Get("Content-Type") == "text/event-stream":
		return "The response is a stream of server-sent events, which does not end."
	case e.route.Path == "/v1/openapi.json":
		return "The response is the description."
	case text == "":
		return "The status is 200, and the response has no body."
	case json.Valid(e.response):
		return "```json\n" + wrapped(firstItems(e.response)) + "\n```"
	}
	if lines := strings.Split(text, "\n"); len(lines) > shownLines {
		text = strings.Join(lines[:shownLines], "\n") + "\n…"
	}
	return "```text\n" + text + "\n```"
}

// firstItems returns valid JSON with only the first item of each list. It keeps the order of fields.
func firstItems(value json.RawMessage) string {
	d := json.NewDecoder(bytes.NewReader(value))
	open, _ := d.Token()
	var parts []string
	for open == json.Delim('{') && d.More() {
		name, _ := d.Token()
		var inner json.RawMessage
		_ = d.Decode(&inner) // the value is valid
		parts = append(parts, fmt.Sprintf("%q: %s", name, firstItems(inner)))
	}
	var first json.RawMessage
	switch {
	case open == json.Delim('{'):
		return "{" + strings.Join(parts, ",\n") + "}"
	case open == json.Delim('[') && d.More() && d.Decode(&first) == nil:
		return "[" + firstItems(first) + "]"
	}
	return regexp.MustCompile(`^\[\s*\]$`).ReplaceAllString(strings.TrimSpace(string(value)), "[]")
}

// wrapped joins lines while they fit into 110 columns.
func wrapped(text string) string {
	lines := []string{""}
	for part := range strings.SplitSeq(text, "\n") {
		if last := len(lines) - 1; lines[last] == "" || len(lines[last])+len(part) < 110 {
			lines[last] += " " + part
		} else {
			lines = append(lines, " "+part)
		}
	}
	return strings.Join(lines, "\n")[1:]
}
