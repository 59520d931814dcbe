package dashboard

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/pattern"
	"github.com/weir-io/weir/internal/policy/records"
	"github.com/weir-io/weir/internal/watch"
	"github.com/weir-io/weir/internal/watch/label"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const keyPath = Path + "keys/one"

// The parameters of a key's page that hold attributes: those of the key, and those that the user adds.
const (
	keyPrefix   = "key."
	addedPrefix = "with."
)

// A subject is the key that a page is about. Watching knows a key as it is spelt and shown, but limits are asked
// with a request. So a subject has a request that is counted under its key, or says why there is none.
type subject struct {
	Domain, Policy string
	Key            map[string]string // as the policy spells it
	Added          map[string]string // by the user
	Lacks          bool              // the address does not have the whole key
	Violations     []*weirv1.Violation

	In         string            // the domain of the request; * if a policy of all domains is asked without one
	Attributes map[string]string // of the request
	Unasked    string            // why there is no request
	Uncounted  string            // why its limits cannot be shown or reset

	spec *document.Policy // nil if no such policy is in force

	whole  map[string]string      // has the values that are known behind the hashes of Key
	search string                 // is the parameter that has revealed one of them
	hash   *bucket.Hash           // is set if only this leads to the key's buckets
	policy *policy.CompiledPolicy // is that of hash
}

// keyViolations is how many violations a key's page shows.
const keyViolations = 10

// subjectOf reads the key from the address.
func subjectOf(ctx context.Context, q *request) (*subject, error) {
	domain, refused := limiter.Confine(q.Caller(), q.Query.Get("domain"))
	if refused != nil {
		return nil, refused
	}
	s := &subject{Domain: domain, Policy: q.Query.Get("policy")}
	if domain != document.Global && !bounds.IsName(domain) || s.Policy == "" || len(s.Policy) > label.MaxValue {
		return nil, watch.Invalid("", "a key belongs to a domain and a policy: give the names of both")
	}
	var err error
	if s.Key, err = attributesOf(q.Query, keyPrefix); err != nil {
		return nil, err
	}
	if s.Added, err = attributesOf(q.Query, addedPrefix); err != nil {
		return nil, err
	}
	snapshot := q.cfg.Policies()
	s.spec, s.In = specIn(snapshot, domain, s.Policy), domain
	if domain == document.Global {
		s.In = cmp.Or(s.Key[document.DomainAttribute], s.Added[document.DomainAttribute], domain)
	}
	if err := s.complete(strings.TrimSpace(q.Query.Get("value"))); err != nil || s.Lacks {
		return s, err
	}
	given := s.spell()
	s.findViolations(ctx, q)
	s.makeRequest(s.reveal(newRevealer(q), given))
	s.Uncounted = cmp.Or(s.Unasked, s.whyUncounted(snapshot, q.cfg.Limiter.Facts()))
	left := func(p *policy.CompiledPolicy) bool {
		return p.Spec() == s.spec && s.spec.Shares && planOf(q, s.In, s.value(snapshot.ClientAttribute(s.In))).hasLeft(p)
	}
	if slices.ContainsFunc(snapshot.Policies, left) { // inspecting the shared buckets would give them this plan's numbers
		s.Uncounted = "The client has left this plan. Its counts went on to the present one, which the customer's page shows."
		return s, nil
	}
	if s.Unasked != "" && s.spec != nil && len(s.spec.Limits) > 0 && !slices.ContainsFunc(snapshot.Policies, s.countsApart) {
		s.policy = snapshot.Policies[slices.IndexFunc(snapshot.Policies, func(p *policy.CompiledPolicy) bool { return p.Spec() == s.spec })]
		if s.hash = keyHash(ctx, q, s.policy, s.Key); s.hash != nil {
			s.Uncounted = ""
		}
	}
	return s, nil
}

// reveal replaces the hashes among some values by what they stand for, as far as that is known.
func (s *subject) reveal(r *revealer, given map[string]string) map[string]string {
	s.whole = map[string]string{}
	for name, shown := range given {
		if value := r.value(s.In, name, shown); value != shown {
			if given[name], s.whole[name] = value, value; value == r.searched {
				s.search = r.q.Query.Get(searchParameter)
			}
			if s.lacksAlias(r.q, name, value) {
				given[name] = shown
			}
		}
	}
	return given
}

// value returns that of an attribute of the key, or its hash if only that is known.
func (s *subject) value(name string) string { return cmp.Or(s.whole[name], s.Key[name]) }

// account returns the key's client, or nil if the key does not have its id as a record would.
func (s *subject) account(q *request) *account {
	clients := q.clients(s.In)
	id := s.value(clients.Attribute)
	altered := s.part(clients.Attribute).Canon.String() != "" || label.Hashed(id) && !records.IsHash(id)
	if id == "" || s.In == document.Global || altered && clients.Find(id) == nil {
		return nil
	}
	return accountOf(q, s.In, id)
}

// Shown returns the hash of a value that was revealed, and any other value as it is.
func (s *subject) Shown(value string) string {
	for name, whole := range s.whole {
		if value == whole {
			return s.Key[name]
		}
	}
	return value
}

// ShownAttributes returns the attributes of the request without the values that were revealed.
func (s *subject) ShownAttributes() map[string]string {
	shown := map[string]string{}
	for name, value := range s.Attributes {
		shown[name] = s.Shown(value)
	}
	return shown
}

// attributesOf returns the parameters that begin with a prefix and have a value.
func attributesOf(query url.Values, prefix string) (map[string]string, error) {
	attributes := map[string]string{}
	for parameter := range query {
		name, ok := strings.CutPrefix(parameter, prefix)
		switch value := query.Get(parameter); {
		case !ok || value == "":
		case !bounds.IsName(name):
			return nil, watch.Invalid("", "%.80q is not the name of an attribute: use %s", name, bounds.NameRule)
		case len(value) > bounds.MaxValue || !utf8.ValidString(value):
			return nil, watch.Invalid(name, "a value is UTF-8 of at most %d bytes", bounds.MaxValue)
		case len(attributes) == bounds.MaxAttributes:
			return nil, watch.Invalid("", "a request has at most %d attributes: leave some out", bounds.MaxAttributes)
		default:
			attributes[name] = value
		}
	}
	return attributes, nil
}

func specIn(snapshot *policy.Snapshot, domain, name string) *document.Policy {
	for _, p := range snapshot.Policies {
		if p.Domain == domain && p.Name == name {
			return p.Spec()
		}
	}
	return nil
}

// complete gives the key the attributes of its policy's key and no others. A value without a name is the first one's.
func (s *subject) complete(value string) error {
	if s.spec == nil {
		if len(s.Key) == 0 {
			return &limiter.Error{Code: limiter.NotFound, Message: fmt.Sprintf(
				"domain %s has no policy %q: see the names under Policies", s.Domain, s.Policy)}
		}
		return nil
	}
	if len(value) > bounds.MaxValue || !utf8.ValidString(value) {
		return watch.Invalid("value", "a value is UTF-8 of at most %d bytes", bounds.MaxValue)
	}
	key := map[string]string{}
	for _, part := range s.spec.Key {
		key[part.Attribute], value = cmp.Or(s.Key[part.Attribute], value), ""
		s.Lacks = s.Lacks || key[part.Attribute] == ""
	}
	for name := range s.Key {
		if _, ok := key[name]; !ok {
			return watch.Invalid("", "the key of policy %s does not name %s, or not any more: look the key up again", s.Policy, name)
		}
	}
	s.Key = key
	return nil
}

// part returns the part of the policy's key for an attribute. Without a policy, it has no steps.
func (s *subject) part(name string) *document.KeyPart {
	if s.spec != nil {
		if at := slices.IndexFunc(s.spec.Key, func(p document.KeyPart) bool { return p.Attribute == name }); at >= 0 {
			return &s.spec.Key[at]
		}
	}
	return &document.KeyPart{Attribute: name}
}

// spell brings a key that was typed to the policy's spelling. It returns values that a request can have for it.
func (s *subject) spell() map[string]string {
	given := maps.Clone(s.Key)
	for name, value := range given {
		part := s.part(name)
		if ip, err := pattern.CanonicalIP(value); err == nil && name == document.ClientIP {
			value = ip
		}
		templates := part.Canon.Templates()
		switch network, err := netip.ParsePrefix(value); {
		case err == nil && part.Spell(network.Addr().String()) == value:
			given[name] = network.Addr().String()
		case label.Hashed(value), templates != nil && slices.Contains(templates.Texts(), value):
		default:
			s.Key[name] = cmp.Or(part.Spell(value), value)
		}
	}
	return given
}

// findViolations finds the newest violations of the key. The service filters by one attribute only.
func (s *subject) findViolations(ctx context.Context, q *request) {
	in := &weirv1.ListViolationsRequest{Domain: s.Domain, Policy: s.Policy, Limit: mostRanks}
	if names := slices.Sorted(maps.Keys(s.Key)); len(names) > 0 {
		in.Attribute = names[0] + ":" + s.Key[names[0]]
	}
	list, err := q.cfg.Watch.ListViolations(ctx, in)
	q.optional(err)
	isOther := func(key map[string]string) bool {
		for name, value := range s.Key {
			if !q.standsFor(name, value, key[name]) {
				return true
			}
		}
		return len(key) != len(s.Key)
	}
	for _, v := range list.GetViolations() {
		if len(s.Violations) < keyViolations && !isOther(v.GetKey()) {
			s.Violations = append(s.Violations, v)
		}
	}
}

// makeRequest joins the key, the attributes of its latest violation and those that the user has added.
func (s *subject) makeRequest(given map[string]string) {
	if s.Policy == limiter.InlinePolicy {
		s.Unasked = "This key has an inline limit, which its callers send, so no policy describes it. " +
			"It cannot be inspected, reset or blocked here."
		return
	}
	s.Attributes = map[string]string{}
	if len(s.Violations) > 0 {
		maps.Copy(s.Attributes, s.Violations[0].GetAttributes())
		maps.DeleteFunc(s.Attributes, func(_, value string) bool { return label.Hashed(value) })
	}
	maps.Copy(s.Attributes, s.Added)
	for _, name := range slices.Sorted(maps.Keys(given)) {
		if label.Hashed(given[name]) {
			s.Unasked = "Only a hash of " + name + " is kept, since the value is secret or too long. " +
				"Search for the whole value under Customers."
		}
		if known := s.Attributes[name]; known == "" || s.part(name).Spell(known) != s.Key[name] {
			s.Attributes[name] = given[name]
		}
	}
	delete(s.Attributes, document.DomainAttribute)
}

// whyUncounted says why the request does not lead to the key's buckets, "" if it does.
func (s *subject) whyUncounted(snapshot *policy.Snapshot, facts policy.Facts) string {
	switch {
	case s.spec == nil && isRecord(s.Policy):
		return "A list or a client's record denies before any limit is checked, so nothing is counted here."
	case s.spec == nil:
		return "No active policy has this name, so there are no limits to show."
	case len(s.spec.Limits) == 0:
		return "The policy is unlimited, so it counts nothing."
	case s.In != s.Domain && specIn(snapshot, s.In, s.Policy) != nil:
		return "Domain " + s.In + " has a policy of the same name, which would be taken for this one."
	case slices.ContainsFunc(snapshot.Policies, s.countsApart):
		return "A rollout changes the key or the id of this policy, and the candidate's counts cannot be found by name until it ends."
	}
	var r policy.Reader
	r.Load(snapshot, facts, s.In, s.request().Attributes)
	for i := range s.spec.Key {
		if part := &s.spec.Key[i]; string(r.AppendPart(nil, part)) != s.value(part.Attribute) {
			return "The attributes below do not give this value of " + part.Attribute +
				", which weir derives or normalises itself. Add those of a request that has it."
		}
	}
	return ""
}

// countsApart reports whether a policy has the name of the subject's, and other buckets.
func (s *subject) countsApart(p *policy.CompiledPolicy) bool {
	return p.Domain == s.Domain && p.Name == s.Policy && (p.Spec().ID != s.spec.ID || !sameKey(p.Spec(), s.spec))
}

func sameKey(p, o *document.Policy) bool {
	return slices.EqualFunc(p.Key, o.Key, func(a, b document.KeyPart) bool { return a.String() == b.String() })
}

// isRecord reports whether the policy of a violation stands for a list or a client's record.
func isRecord(policy string) bool { return policy == "client" || strings.HasPrefix(policy, "list:") }

// hasPolicyPage reports whether the policy of a key or a violation is one of a document.
func hasPolicyPage(policy string) bool { return !isRecord(policy) && policy != limiter.InlinePolicy }

// keyAddress returns the address of the page of a key.
func keyAddress(domain, policy string, key map[string]string) string {
	return (&subject{Domain: domain, Policy: policy, Key: key}).Address("")
}

func (s *subject) request() limiter.Request {
	r := limiter.Request{Domain: s.In}
	for _, name := range slices.Sorted(maps.Keys(s.Attributes)) {
		r.Attributes = append(r.Attributes, policy.Attribute{Key: name, Value: s.Attributes[name]})
	}
	return r
}

// Query returns the parameters that name the subject, without one added attribute.
func (s *subject) Query(without string) string {
	query := url.Values{"domain": {s.Domain}, "policy": {s.Policy}}
	if s.search != "" {
		query.Set(searchParameter, s.search)
	}
	for name, value := range s.Added {
		if name != without {
			query.Set(addedPrefix+name, value)
		}
	}
	return query.Encode() + keyQuery(s.Key)
}

// Address returns the address of the subject's page, or of an action below it.
func (s *subject) Address(action string) string { return keyPath + action + "?" + s.Query("") }
