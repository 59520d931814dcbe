//go:build slow && unix

package examples

import (
	"context"
	"encoding/hex"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/attribute/urlpath"
)

const (
	bySegment     = "by-segment"
	segmentPolicy = "  - {name: " + bySegment + ", routes: ['GET /projects/{project}/export'], key: [api_key, route.project], " +
		"limits: [{algorithm: sliding_log, rate: 1/24h}]}\n"
)

// segmentSpellings returns requests for a few projects, which differ in escapes, letter case and slashes.
func segmentSpellings() (all []spelling) {
	for project := range strings.FieldsSeq(`acme ACME %61cme %41%43me acme;v=1 acme%3Bv ;v acme%2Fshop ACME%2fshop acme%2F %2Facme
		acme%2F%2Fshop acme%252Fshop acme%5Cshop acme+shop acme%2Bshop acme%20shop %C3%A4 %c3%84`) {
		for _, target := range []string{"/projects/@/export", "/Projects/@/export/", "/projects//@/export", "/projects/@//export"} {
			all = append(all, spelling{"GET", strings.Replace(target, "@", project, 1), "a", keyField})
		}
	}
	return all
}

var projectField = regexp.MustCompile(`(?i)\nX-Project: (\w+)`)

// segmentsUncounted describes each request that a router has served as a project, and that the count of that project lacks.
func (j *judge) segmentsUncounted(t *testing.T, responses []string, servesUsual bool) (faults []string) {
	compared := 0
	for _, response := range responses {
		served, segment := servedField.FindStringSubmatch(response), projectField.FindStringSubmatch(response)
		if served == nil || segment == nil {
			continue
		}
		key, project := string(must(hex.DecodeString(served[2]))), string(must(hex.DecodeString(segment[1])))
		s, known := j.sent[key]
		// Routers replace or keep bytes that are not UTF-8, so such a project has no usual spelling.
		decoded, _ := url.PathUnescape(strings.Split(s.target, "?")[0])
		if !known || !utf8.ValidString(decoded) || strings.ContainsRune(project, utf8.RuneError) {
			continue
		}
		compared++
		if !j.hasCounted(key, project) {
			fault := fmt.Sprintf("%q was served as the project %q, whose count lacks it", s.target, project)
			faults = append(faults, longRun.ReplaceAllString(fault, "<long>"))
		}
	}
	t.Logf("%d requests were served as a project", compared)
	if servesUsual && compared == 0 {
		t.Error("the router has named no project")
	}
	return faults
}

// hasCounted reports whether a request for a project, in its usual spelling, finds the count of a key used.
func (j *judge) hasCounted(key, project string) bool {
	project = strings.ReplaceAll(strings.ToLower(project), "/", urlpath.KeptSlash)
	usual := &http.Request{Method: "GET", RequestURI: "/projects/" + url.PathEscape(project) + "/export"}
	attributes := append(client.HTTPAttributes(usual, nil), client.Attr("api_key", key))
	v := must(j.weir.Check(context.Background(), client.Request{Domain: "site", Peek: true, Attributes: attributes}))
	return slices.ContainsFunc(append(v.Others, v.LimitStatus), func(l client.LimitStatus) bool { return l.Policy == bySegment && !l.Allowed })
}
