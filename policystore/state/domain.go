package state

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/billing/terms"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Bounds of the texts that a state keeps for history and rollback. The newest text of a domain is always kept.
const (
	maxTexts     = 100      // of one domain
	maxTextBytes = 64 << 20 // of all, compressed
	textOverhead = 256      // bytes that a text costs beside itself
)

// A Domain is what the log knows of one domain: its newest document and those before it.
type Domain struct {
	Name    string
	Texts   []*Version           // the oldest first, never empty
	Dropped bucket.PolicyVersion // newest version whose text is not kept any more, 0 if all are
}

// A Version is the text of a domain at one policy version, and the change that made it.
type Version struct {
	Text    Text   // empty: the domain was emptied
	File    string // where it came from, for messages; may be empty
	Version bucket.PolicyVersion
	Actor   string
	Reason  string
	Time    int64 // nanoseconds since the Unix epoch, by the leader's clock

	LimitHistory string // that of Document
	LimitBirths  string // likewise
	Calendars    string // likewise
	// Untracked marks an empty text that was migrated from release 0215ba2, whose snapshots kept no trace
	// of emptied domains. Only some nodes may have it, so it counts for neither if_version nor the hash.
	Untracked bool
}

// Newest returns the newest text.
func (d *Domain) Newest() *Version { return d.Texts[len(d.Texts)-1] }

// At returns the text that the domain had at a policy version, nil if it had none. It is an
// error if that text is not kept any more.
func (d *Domain) At(version bucket.PolicyVersion) (*Version, error) {
	for _, t := range slices.Backward(d.Texts) {
		if t.Version <= version {
			return t, nil
		}
	}
	if version != 0 && d.Dropped != 0 {
		return nil, fmt.Errorf("%w: the oldest text of domain %s that is kept is of version %d", ErrNotKept, d.Name, d.Texts[0].Version)
	}
	return nil, nil
}

// Document returns a version of a domain as it was written.
func (v *Version) Document(domain string) (*Document, error) {
	text, err := v.Text.Unpack()
	if err != nil {
		return nil, err
	}
	return &Document{Domain: domain, Text: text, File: v.File, Version: v.Version, Actor: v.Actor, Reason: v.Reason, Time: v.Time, LimitHistory: v.LimitHistory,
		LimitBirths: v.LimitBirths, Calendars: v.Calendars}, nil
}

// Calendars returns the earlier months of a domain's metered limits, also if it was emptied.
func (st *State) Calendars(domain string) terms.Calendars {
	if d := st.Domain(domain); d != nil {
		return terms.ReadCalendars(d.Newest().Calendars)
	}
	return terms.Calendars{}
}

// Domain returns what is known of a domain, nil if it never had a document.
func (st *State) Domain(name string) *Domain {
	if i, there := st.find(name); there {
		return st.Domains[i]
	}
	return nil
}

func (st *State) find(name string) (int, bool) {
	return slices.BinarySearchFunc(st.Domains, name, func(d *Domain, name string) int { return strings.Compare(d.Name, name) })
}

// Documents returns the newest documents as they were written, sorted by domain.
func (st *State) Documents() ([]*Document, error) {
	var docs []*Document
	for _, d := range st.Domains {
		if d.Newest().Text.Empty() {
			continue
		}
		doc, err := d.Newest().Document(d.Name)
		if err != nil {
			return nil, fmt.Errorf("domain %s: %w", d.Name, err)
		}
		docs = append(docs, doc)
	}
	return docs, nil
}

// Hash returns a hash of the newest documents. Nodes that differ in it at one policy version have
// not applied the same log.
func (st *State) Hash() string {
	h := sha256.New()
	for _, d := range st.Domains {
		if d.Newest().Untracked {
			continue
		}
		t := d.Newest().Text
		_, _ = fmt.Fprintf(h, "%d:%s %d %d\n", len(d.Name), d.Name, len(t.packed), t.sum) // a hash takes all
	}
	return hex.EncodeToString(h.Sum(nil)[:8])
}

// changed returns the version of the newest change of a domain, 0 if there was none.
func (st *State) changed(domain string) bucket.PolicyVersion {
	if d := st.Domain(domain); d != nil && !d.Newest().Untracked {
		return d.Newest().Version
	}
	return 0
}

// has reports whether a text is the newest of its domain already.
func (st *State) has(in *weirv1.StoredDocument) bool {
	if d := st.Domain(in.GetDomain()); d != nil {
		return d.Newest().Text == TextOf(in)
	}
	return TextOf(in).Empty()
}

// put makes texts the newest of their domains, and returns these domains.
func (st *State) put(texts []*weirv1.StoredDocument, version bucket.PolicyVersion, o *Origin) (changed []string) {
	domains := slices.Clone(st.Domains)
	next := *st
	next.Domains = domains
	for _, in := range texts {
		text := TextOf(in)
		made := &Version{
			Text: text, File: in.GetFile(), Version: version, Actor: o.Actor, Reason: o.Reason, Time: o.Time,
			LimitHistory: string(in.GetLimitHistory()), LimitBirths: string(in.GetLimitBirths()), Untracked: in.GetUntracked(),
			Calendars: in.GetCalendars(),
		}
		i, there := next.find(in.GetDomain())
		if there {
			was := domains[i]
			domains[i] = &Domain{Name: was.Name, Texts: append(slices.Clone(was.Texts), made), Dropped: was.Dropped}
		} else {
			domains = slices.Insert(domains, i, &Domain{Name: in.GetDomain(), Texts: []*Version{made}})
			next.Domains = domains
		}
		next.textBytes += text.Size() + textOverhead
		changed = append(changed, in.GetDomain())
		if len(next.Domains[i].Texts) > maxTexts {
			next.drop(i)
		}
	}
	if len(changed) == 0 {
		return nil
	}
	for next.textBytes > maxTextBytes {
		oldest := -1
		for i, d := range next.Domains {
			if len(d.Texts) > 1 && (oldest < 0 || d.Texts[0].Version < next.Domains[oldest].Texts[0].Version) {
				oldest = i
			}
		}
		if oldest < 0 {
			break
		}
		next.drop(oldest)
	}
	st.Domains, st.textBytes = next.Domains, next.textBytes
	return changed
}

// drop forgets the oldest text of a domain. st.Domains is not shared yet.
func (st *State) drop(i int) {
	was := st.Domains[i]
	st.textBytes -= was.Texts[0].Text.Size() + textOverhead
	st.Domains[i] = &Domain{Name: was.Name, Texts: slices.Clone(was.Texts[1:]), Dropped: was.Texts[0].Version}
}
