package follow

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/files"
	"github.com/weir-io/weir/internal/policy/statelessdoc"
	"github.com/weir-io/weir/policystore"
	"github.com/weir-io/weir/policystore/history"
	"github.com/weir-io/weir/policystore/state"
)

// A set is the documents of valid files. It is immutable.
type set struct {
	docs     map[string]state.Document // by domain; as in the log, one without policies has no text
	digest   string                    // of the domains and texts; names of files do not count
	digests  map[string]string         // of each domain's text
	warnings []string
	unsent   []unsentAttribute // of the proxy
	skipped  []string          // the names of files that are no policy documents
	lists    []namedList       // those that the policies name
	// parsed has the documents of a stateless node, and is nil for other nodes.
	parsed []*document.Document
}

// A namedList is a list as the policies of a domain name it.
type namedList struct{ domain, name string }

// Validate returns why the files of a path cannot be followed, nil if they can.
func Validate(path string) error { return Proxy{}.Validate(path) }

// Validate returns why the proxy cannot follow the files of a path, nil if it can.
func (p Proxy) Validate(path string) error {
	r := reader{path: path, proxy: p}
	r.look()
	_, err := r.load()
	return err
}

// CheckPolicies reports what is wrong with the files of the setting policies, which may be empty.
func CheckPolicies(path string) error {
	if path == "" {
		return nil
	}
	if err := Validate(path); err != nil {
		return fmt.Errorf("--policies: %w", err)
	}
	return nil
}

// load returns the documents that the last look found.
func (r *reader) load() (*set, error) {
	if r.err != nil {
		return nil, r.err
	}
	var skipped []string
	parsed, err := document.LoadChange(files.WithoutForeign(r.texts, func(name string) { skipped = append(skipped, name) }))
	if err != nil {
		return nil, err
	}
	if err := r.proxy.checkDomain(r.path, parsed); err != nil {
		return nil, err
	}
	if r.stateless != nil {
		if len(parsed) == 0 { // a node that starts over would admit everything
			return nil, fmt.Errorf("%s has no policy document: give at least one", r.path)
		}
		if err := statelessdoc.Check(parsed...); err != nil {
			return nil, err
		}
	}
	s := &set{docs: make(map[string]state.Document, len(parsed)), digests: map[string]string{}, skipped: skipped}
	compiled, warnings, err := policy.CompileChange(parsed)
	if err != nil {
		return nil, err
	}
	if err := r.proxy.checkValues(parsed); err != nil {
		return nil, err
	}
	if err := r.proxy.checkAddress(parsed); err != nil {
		return nil, err
	}
	if s.unsent, err = r.proxy.unsent(parsed); err != nil {
		return nil, err
	}
	s.warnings = append(warnings, r.proxy.withoutEffect(compiled, parsed)...)
	for _, d := range parsed {
		doc := state.Document{Domain: d.Domain, File: d.File}
		if len(d.Policies) > 0 {
			doc.Text = string(d.Text)
		}
		s.docs[d.Domain], s.digests[d.Domain] = doc, digestOf(doc.Text)
		for _, name := range d.Lists() {
			s.lists = append(s.lists, namedList{d.Domain, name})
		}
	}
	h := sha256.New()
	for _, domain := range slices.Sorted(maps.Keys(s.docs)) {
		text := s.docs[domain].Text
		_, _ = fmt.Fprintf(h, "%q %d\n%s", domain, len(text), text) // a hash takes all
	}
	s.digest = fmt.Sprintf("%x", h.Sum(nil)[:8])
	if r.stateless != nil {
		s.parsed = parsed
		r.stateless.last.Store(s)
	}
	return s, nil
}

// digestOf returns the digest of a domain's text. Members compare these, so all releases must compute the same.
func digestOf(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:8])
}

// versions has, for some domains, the policy version of their newest text.
type versions map[string]bucket.PolicyVersion

// versionsIn returns the versions that the domains of the set have in a state.
func (s *set) versionsIn(st *state.State) versions {
	all := versions{}
	for domain := range s.docs {
		if d := st.Domain(domain); d != nil {
			all[domain] = d.Newest().Version
		}
	}
	return all
}

// fromFiles reports whether a domain has policies that files wrote, or that files were found equal to.
func fromFiles(d *state.Domain, equal versions) bool {
	if d == nil || d.Newest().Text.Empty() {
		return false
	}
	return policystore.ByFiles(d.Newest().Actor) || equal[d.Name] == d.Newest().Version
}

// A difference is what a state lacks to be equal to a set.
type difference struct {
	docs    []state.Document // for a change, sorted by domain
	emptied []string         // domains among them that lose all their policies
}

// differenceTo compares the set with a state. Domains that are from files and not in the set get the document of unlisted.
func (s *set) differenceTo(st *state.State, equal versions, unlisted func(*state.Domain) state.Document) (diff difference) {
	want := maps.Clone(s.docs)
	for _, d := range st.Domains {
		if _, listed := want[d.Name]; !listed && fromFiles(d, equal) {
			want[d.Name] = unlisted(d)
		}
	}
	for _, domain := range slices.Sorted(maps.Keys(want)) {
		doc := want[domain]
		if has(st, &doc) {
			continue
		}
		if doc.Text == "" {
			doc.Text, diff.emptied = history.Text(&doc), append(diff.emptied, domain)
		}
		diff.docs = append(diff.docs, doc)
	}
	return diff
}

// overwritten returns an error if a domain would be emptied because its file is now skipped, as after a failed download.
func (s *set) overwritten(st *state.State, emptied []string) error {
	for _, domain := range emptied {
		if _, listed := s.docs[domain]; listed || st.Domain(domain) == nil {
			continue
		}
		was := filepath.Base(st.Domain(domain).Newest().File) // nodes may have the files in different folders
		if i := slices.IndexFunc(s.skipped, func(name string) bool { return filepath.Base(name) == was }); i >= 0 {
			return fmt.Errorf("%s had the policies of %s, and is not a policy document any more: restore or remove it",
				s.skipped[i], domain)
		}
	}
	return nil
}

// has reports whether a text is the newest of its domain.
func has(st *state.State, doc *state.Document) bool {
	d := st.Domain(doc.Domain)
	if d == nil {
		return doc.Text == ""
	}
	text, err := d.Newest().Text.Unpack()
	return err == nil && text == doc.Text
}

func (d *difference) domains() []string {
	domains := make([]string, len(d.docs))
	for i, doc := range d.docs {
		domains[i] = doc.Domain
	}
	return domains
}

// byFiles reports whether files made the newest change of a domain that differs.
func (d *difference) byFiles(st *state.State) bool {
	return slices.ContainsFunc(d.docs, func(doc state.Document) bool {
		now := st.Domain(doc.Domain)
		return now != nil && policystore.ByFiles(now.Newest().Actor)
	})
}
