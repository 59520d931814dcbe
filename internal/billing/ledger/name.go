package ledger

import (
	"cmp"
	"fmt"
	"iter"
	"strings"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/attribute/credential"
	"github.com/weir-io/weir/internal/billing/rowname"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy"
)

// A name says what a bucket stands for, in the form of package rowname. An attribute begins with keyTag or clientTag.
// The name of a global limit ends in its [globalSuffix].
type name struct {
	rowname.Head
	suffix      string
	key, client map[string]string
	// id is that of the policy. It is empty if it equals the name, and in the names of release v0.4.0.
	id string
	// link finds the record of a client whose key was forgotten, or whose label that record lacks. It is empty in other names.
	link string
}

const (
	keyTag    = rowname.KeyTag
	clientTag = "c"
	linkTag   = "l"
)

// globalSuffix tells the hashes apart that a global limit has had. It is empty for a regional limit.
func globalSuffix(r *bucket.Rule) string {
	if !r.Global {
		return ""
	}
	return fmt.Sprintf("|%08x", uint32(r.Hash.Lo))
}

func (n *name) appendHead(b []byte) []byte {
	h := n.Head
	h.Limit += n.suffix
	return h.Append(b)
}

// appendID ends a name.
func (n *name) appendID(b []byte) []byte {
	if n.id == "" {
		return b
	}
	return rowname.AppendText(append(b, 0), n.id)
}

// Name is a [limiter.Namer]. It leaves out the pairs for which a name has no room.
func (l *Ledger) Name(snapshot *policy.Snapshot, request *policy.Reader, s *limiter.LimitStatus) string {
	spec := s.Policy.Spec()
	n := name{Head: rowname.HeadOf(spec.CountName(), s.Limit.Name, s.Limit.Cost.Attribute, s.Limit.Zone), suffix: globalSuffix(s.Limit.Rule)}
	n.Tag = s.Limit.Tag
	if spec.ID != n.Policy {
		n.id = spec.ID
	}
	b, room := n.appendHead(make([]byte, 0, 128)), bucket.MaxName-len(n.appendID(nil))
	credentials := request.Value(credential.Attribute)
	add := func(tag, attribute, value string) {
		label := string(l.cfg.Namer.Finish(snapshot, credentials, attribute, []byte(value), 0))
		if longer := rowname.AppendText(rowname.AppendText(b, tag+attribute), label); len(longer) <= room {
			b = longer
		}
	}
	ofOneClient := false
	request.SelectReading(s.Policy, s.Hash)
	for i := range spec.Key {
		part := &spec.Key[i]
		add(keyTag, part.Attribute, string(request.AppendPart(nil, part)))
		ofOneClient = ofOneClient || part.Attribute == snapshot.ClientAttribute(s.Policy.Domain)
	}
	if ofOneClient {
		record := l.cfg.Records().KnownClient(s.Policy.Domain, request.Value(snapshot.ClientAttribute(s.Policy.Domain)))
		if record.Unlabelled() && len(appendLink(b, record.Link(snapshot))) <= room {
			b = appendLink(b, record.Link(snapshot))
		}
		for _, a := range request.Client() {
			add(clientTag, a.Key, a.Value)
		}
	}
	return string(n.appendID(b))
}

// pairsOf yields the tagged attributes of a stored name, with their labels. The last tag is empty if the name ends in
// the field of an id, which is the label then.
func pairsOf(stored string) iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		for _, rest := rowname.CutHead(stored); rest != ""; {
			var tagged, label string
			tagged, rest = rowname.CutText(rest)
			label, rest = rowname.CutText(rest)
			if !yield(tagged, label) || tagged == "" {
				return
			}
		}
	}
}

func parseName(stored string) name {
	n := name{key: map[string]string{}, client: map[string]string{}}
	n.Head, _ = rowname.CutHead(stored)
	if at := strings.IndexByte(n.Limit, '|'); at >= 0 {
		n.Limit, n.suffix = n.Limit[:at], n.Limit[at:]
	}
	for tagged, label := range pairsOf(stored) {
		if attribute, ok := strings.CutPrefix(tagged, keyTag); ok {
			n.key[attribute] = label
		} else if tagged == linkTag {
			n.link = label
		} else if tagged != "" {
			n.client[strings.TrimPrefix(tagged, clientTag)] = label
		} else {
			n.id = cmp.Or(label, n.Policy)
		}
	}
	return n
}

// policies finds the policies of one domain that rows name.
type policies struct {
	byName, byID map[string]*policy.CompiledPolicy
	// limits are by their policy's id and their name.
	limits map[[2]string]*policy.CompiledLimit
}

func policiesOf(s *policy.Snapshot, domain string) policies {
	all := policies{map[string]*policy.CompiledPolicy{}, map[string]*policy.CompiledPolicy{}, map[[2]string]*policy.CompiledLimit{}}
	for _, p := range s.Policies {
		if p.Domain == domain && p.Arm == policy.Current {
			all.byName[p.Name], all.byID[p.Spec().ID] = p, p
			for i := range p.Limits {
				all.limits[[2]string{p.Spec().ID, p.Limits[i].Name}] = &p.Limits[i]
			}
		}
	}
	return all
}

// of returns the policy in force that a name stands for, also if it was renamed since. It returns nil if it was removed.
func (all policies) of(n *name) *policy.CompiledPolicy {
	if n.id != "" {
		return all.byID[n.id]
	}
	return cmp.Or(all.byID[n.Policy], all.byName[n.Policy])
}

// sameCount reports whether a policy has a name or an id, or shares its counts with the policy of that name.
func (all policies) sameCount(p *policy.CompiledPolicy, name string) bool {
	named := all.byName[name]
	return p.Spec().CountName() == name || named != nil && named.Spec().ID == p.Spec().ID
}

// suffix returns the present suffix of a name's limit.
func (all policies) suffix(n *name) string {
	if l := all.limit(n); l != nil {
		return globalSuffix(l.Rule)
	}
	return ""
}

// limit returns the limit in force that a name stands for, or nil.
func (all policies) limit(n *name) *policy.CompiledLimit {
	if p := all.of(n); p != nil {
		return all.limits[[2]string{p.Spec().ID, n.Limit}]
	}
	return nil
}
