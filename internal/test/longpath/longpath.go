// Package longpath has request targets with an escaped slash whose paths cannot be the value of an attribute. The tests of
// each front end send them, so that all front ends count them alike.
package longpath

import "strings"

// Policies is the document for [Cases]. It denies each request below /pkg and /img that is not exempt.
const Policies = `domain: site
policies:
  - name: closed
    routes: [/projects/*/export, /users/*/*/keys, /files/*.json, /reports/*/quarterly-statement-of-accounts, /deep/**/end]
    key: []
    limits: [{algorithm: token_bucket, rate: 0/s}]
  - {name: others, group: g, match: {path: [/pkg/**, /img/**]}, key: [], limits: [{algorithm: token_bucket, rate: 0/s}]}
  - {name: free, group: g, priority: 1, match: {path: [/pkg/*/*, /img/**.jpg]}, key: [], limits: unlimited}
`

// A Case is a request target, and whether [Policies] allow it.
type Case struct {
	Name, Target string
	Allowed      bool
}

// Cases returns the targets.
func Cases() []Case {
	long, deep := strings.Repeat("x", 3000), strings.Repeat("/a", 1500)
	const escaped = "%71%75%61%72%74%65%72%6c%79%2d%73%74%61%74%65%6d%65%6e%74%2d%6f%66%2d%61%63%63%6f%75%6e%74%73"
	return []Case{
		{"a signed URL", "/fit/300/https%3A%2F%2Fb.example%2Fa.jpg%3Ft%3D" + long, true},
		{"many segments", "/fit/a%2Fb" + deep, true},
		{"many escaped slashes", "/fit/" + strings.Repeat("a%2F", 1000), true},
		{"exempt under each reading", "/img/a%2F" + long + ".jpg", true},
		{"a route that needs one decoding", "/projects/a%2F" + long + "/%2565xport", true},
		{"a route with the slash in its segment", "/projects/a%2F" + long + "/export", false},
		{"a route with the slash between segments", "/users/a%2f" + long + "/keys", false},
		{"a route for the end of the segment", "/files/a%2F" + long + ".json", false},
		{"a route around many segments", "/deep/a%2Fb" + deep + "/end", false},
		{"padded with escaped slashes", "/projects/" + strings.Repeat("a%2F", 1000) + "/export", false},
		{"padded with slashes", "/projects" + strings.Repeat("/", 3000) + "a%2Fb/export", false},
		{"padded with a parameter", "/projects/a%2Fb/export;" + long, false},
		{"padded with escapes", "/reports/a%2F" + strings.Repeat("%78", 1000) + "/" + escaped, false},
		{"padded with percent signs", "/projects/a%2F" + strings.Repeat("%25", 1000) + "/export", false},
		{"exempt under one reading", "/pkg/a%2F" + long, false},
		{"not UTF-8", "/fit/a%2F%ff" + long, true},
		{"not UTF-8, on a route", "/files/a%2F%ff" + long + ".json", false},
	}
}
