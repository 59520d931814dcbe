package manual

// renamed has the present name of each page that a release had under another name. No entry is ever removed, because
// bookmarks and other sites keep the old address.
var renamed = map[string]string{
	"docs/client.md":            "docs/go.md",
	"docs/clients.md":           "docs/client-records.md",
	"docs/copies.md":            "docs/persistence.md",
	"docs/figures.md":           "docs/statistics.md",
	"docs/http.md":              "docs/proxy-reference.md",
	"docs/internals/clients.md": "docs/internals/writing-a-client.md",
	"docs/reference.md":         "docs/policy-fields.md",
	"docs/routes.md":            "docs/endpoints.md",
	"docs/tokens.md":            "docs/jwt.md",
	"docs/versions.md":          "docs/policy-versions.md",
	"docs/words.md":             "docs/glossary.md",
	"docs/internals/v0.1.0.md":  "docs/upgrading.md",
}

// PresentName returns the name of the page that a release had under the given name. Any other name is returned as it is.
func PresentName(name string) string {
	if present, found := renamed[name]; found {
		return present
	}
	return name
}
