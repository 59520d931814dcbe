package manual

// renamed has the present name of each page that a release had under another name. No entry is ever removed, because
// bookmarks and other sites keep the old address.
var renamed = map[string]string{
	"docs/internals/v0.1.0.md": "docs/upgrading.md",
}

// PresentName returns the name of the page that a release had under the given name. Any other name is returned as it is.
func PresentName(name string) string {
	if present, found := renamed[name]; found {
		return present
	}
	return name
}
