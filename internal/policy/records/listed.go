package records

import (
	"fmt"
	"strings"
)

// A listing shows a secret id or value as its hash, a dash, and six digits that name the key of that hash, such as
// #3fa9c1d20b7e-51c0de. Another cluster thus knows that it cannot match the hash. That form is never stored.

// KeyNameLength is the number of digits that name the key of a listed hash.
const KeyNameLength = 6

// CutListed returns the parts of a listed hash. ok is false if the text is not one.
func CutListed(text string) (hash, keyName string, ok bool) {
	hash, keyName, _ = strings.Cut(text, "-")
	return hash, keyName, IsHash(hash) && len(keyName) == KeyNameLength && strings.Trim(keyName, "0123456789abcdef") == ""
}

// IsListed reports whether a text is a listed hash.
func IsListed(text string) bool {
	_, _, ok := CutListed(text)
	return ok
}

// Short returns a listed hash without the name of its key, and any other text as it is.
func Short(text string) string {
	if hash, _, ok := CutListed(text); ok {
		return hash
	}
	return text
}

// CheckUnlisted returns an error if the table has a listed hash, which no request can match outside of its cluster.
func (t *Table) CheckUnlisted() error {
	const advice = "is the hash of a secret, which only its cluster can match: list the records with --with-secrets"
	for c := range t.Clients("") {
		if IsListed(c.ID) {
			return fmt.Errorf("client %s %s", c.ID, advice)
		}
	}
	for l := range t.Lists("") {
		for _, e := range l.Entries {
			if IsListed(e.Value) {
				return fmt.Errorf("the value %s of list %s %s", e.Value, l.Name, advice)
			}
		}
	}
	return nil
}
