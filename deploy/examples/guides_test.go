//go:build slow && unix

package examples

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"
)

// blocksOf returns the code blocks of a page that are in a language.
func blocksOf(page, language string) (all []string) {
	for _, m := range regexp.MustCompile("(?s)```"+language+"\n(.*?)```").FindAllSubmatch(must(os.ReadFile(page)), -1) {
		all = append(all, string(m[1]))
	}
	return all
}

// A condition says to which requests a policy applies.
type condition struct {
	Routes []string       `json:"routes,omitempty"`
	Match  map[string]any `json:"match,omitempty"`
	When   string         `json:"when,omitempty"`
}

func (c condition) selectsRoute() bool {
	return c.Routes != nil || c.Match["path"] != nil || c.Match["method"] != nil || strings.Contains(c.When, `attr["path"]`)
}

// guidesPolicies returns a document with each condition on paths or methods that the manual shows, and some for the
// other handlers. A policy is named after the first page with its condition, and admits one request of each api_key.
func guidesPolicies(t *testing.T) string {
	document := "domain: site\npolicies:\n"
	add := func(name string, c condition) {
		object := string(must(json.Marshal(c)))
		if members := ", " + object[1:]; !strings.Contains(document, "]"+members) {
			document += fmt.Sprintf("  - {name: %s, key: [api_key], limits: [{algorithm: sliding_log, rate: 1/24h}]%s\n", name, members)
		}
	}
	add("home", condition{Match: map[string]any{"path": "/"}})
	add("export", condition{Routes: []string{"GET /projects/*/export"}})
	lists := regexp.MustCompile(`(?m)^policies:\n +[-#]( .*\n)+`)
	for _, page := range append(must(filepath.Glob("../../docs/*.md")), "../../README.md", "../../examples/web.yaml") {
		for i, list := range lists.FindAll(must(os.ReadFile(page)), -1) {
			var shown struct{ Policies []condition }
			if err := yaml.Unmarshal(list, &shown); err != nil {
				t.Fatalf("%s: %v", page, err)
			}
			for k, c := range shown.Policies {
				if c.selectsRoute() {
					add(fmt.Sprintf("%s-%d-%d", filepath.Base(page), i+1, k+1), c)
				}
			}
		}
	}
	return document
}
