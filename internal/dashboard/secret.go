package dashboard

import (
	"cmp"
	"context"
	"encoding/base64"
	"maps"
	"slices"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/attribute/credential"
	"github.com/weir-io/weir/internal/billing/ledger"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/watch"
	"github.com/weir-io/weir/internal/watch/label"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Watching keeps only the hash of a secret value. Pages get at the key behind it in three ways: the user has searched
// for the value, a client's record has it, or a violation or the ledger knows where its buckets are.

// searchParameter carries what the user has searched for. It is encrypted, because addresses end up in logs.
const searchParameter = "search"

func (q *request) searchPurpose() []byte { return []byte("search by " + q.Visitor.Name) }

func (q *request) sealSearch(text string) (string, error) {
	jar, err := jarOf(q.cfg.DeriveKey)
	if err != nil {
		return "", err
	}
	sealed := jar.aead.Seal(nil, nil, []byte(text), q.searchPurpose())
	return base64.RawURLEncoding.EncodeToString(sealed), nil
}

// searched returns what the user has searched for, or "" if the address has no search.
func (q *request) searched() (string, error) {
	if q.Query.Get(searchParameter) == "" {
		return "", nil
	}
	jar, err := jarOf(q.cfg.DeriveKey)
	if err != nil {
		return "", err
	}
	sealed, _ := base64.RawURLEncoding.DecodeString(q.Query.Get(searchParameter)) // a part of it does not open
	text, err := jar.aead.Open(nil, nil, sealed, q.searchPurpose())
	if err != nil {
		return "", watch.Invalid("", "the address of a search works only for the user who made it: search again")
	}
	return string(text), nil
}

// A revealer finds the values behind hashes, for one load of a page.
type revealer struct {
	q        *request
	searched string
}

func newRevealer(q *request) *revealer {
	searched, _ := q.searched() // another user's search reveals nothing
	return &revealer{q: q, searched: searched}
}

// value returns the value that a label stands for, or the label if that is unknown.
func (r *revealer) value(domain, attribute, shown string) string {
	cfg := &r.q.cfg
	switch {
	case !label.Hashed(shown):
		return shown
	case r.searched != "" && r.q.standsFor(attribute, r.searched, shown):
		return r.searched
	case attribute != cfg.Policies().ClientAttribute(domain):
		return shown
	}
	if record := r.q.clients(domain).Stored(shown); record != nil {
		return record.ID
	}
	return shown
}

// labelOf returns a value as pages show it.
func (q *request) labelOf(attribute, value string) string {
	if label.Hashed(value) {
		return value
	}
	return cmp.Or(q.labelOfDigest(value), q.cfg.Watch.Label(attribute, value))
}

// labelOfDigest returns the label of the id that a record of any domain stores as a digest. It returns "" for other values.
func (q *request) labelOfDigest(value string) string {
	if !credential.IsDigest(value) {
		return ""
	}
	for domain := range q.cfg.Records().Domains {
		if shown := q.cfg.Records().Aliases(domain, value).Label(); shown != "" {
			return shown
		}
	}
	return ""
}

// lacksAlias reports whether a value is a digest that does not lead to the buckets of the subject's policy.
func (s *subject) lacksAlias(q *request, attribute, value string) bool {
	if !credential.IsDigest(value) || s.spec == nil || len(s.spec.Limits) == 0 {
		return false
	}
	var choice policy.Choice
	err := q.cfg.Policies().ByName(q.cfg.Limiter.Facts(), s.In, s.Policy, []policy.Attribute{{Key: attribute, Value: value}}, &choice)
	return err != nil || choice.LacksAlias()
}

// formsOf returns all labels that checks may have given a value.
func (q *request) formsOf(attribute, value string) []string {
	if label.Hashed(value) {
		return []string{value}
	}
	if shown := q.labelOfDigest(value); shown != "" {
		return []string{shown}
	}
	return q.cfg.Watch.Forms(attribute, value)
}

// standsFor reports whether a label is one of a value.
func (q *request) standsFor(attribute, value, shown string) bool {
	return slices.Contains(q.formsOf(attribute, value), shown)
}

// keyHash returns where the buckets of a key are, if a violation or the ledger tells that.
func keyHash(ctx context.Context, q *request, p *policy.CompiledPolicy, key map[string]string) *bucket.Hash {
	if len(key) == 0 {
		return nil
	}
	name := slices.Min(slices.Collect(maps.Keys(key)))
	for other, value := range key {
		if label.Hashed(value) {
			name = other // it is likely to select the fewest keys
		}
	}
	in := &weirv1.ListViolationsRequest{Domain: p.Domain, Policy: p.Name, Attribute: name + ":" + key[name]}
	if hash, ok := q.cfg.Watch.KeyHash(ctx, in, key); ok {
		return &hash
	}
	if !metered(p) {
		return nil
	}
	for row := range ledgerRows(ctx, q, &weirv1.GetLedgerRequest{Domain: p.Domain, Policy: p.Spec().CountName(), Key: name + "=" + key[name]}) {
		if hash := ledger.KeyHash(p, row); hash != nil && maps.Equal(row.GetKey(), key) {
			return hash
		}
	}
	return nil
}
