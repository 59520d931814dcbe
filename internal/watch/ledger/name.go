package ledger

import (
	"fmt"
	"iter"
	"math"
	"strings"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/limiter"
	"github.com/weir-io/weir/policy"
)

// A name says what a bucket stands for. It is stored as texts that each follow their length in one byte: policy, limit,
// unit and zone, and then pairs of an attribute and its label. An attribute begins with keyTag or clientTag.
// The name of a global limit ends in its [globalSuffix].
type name struct {
	policy, limit string
	suffix        string
	unit, zone    string // are empty for hits and for UTC
	key, client   map[string]string
}

const (
	keyTag    = "k"
	clientTag = "c"
	headTexts = 4
)

// globalSuffix tells the hashes apart that a global limit has had. It is empty for a regional limit.
func globalSuffix(r *bucket.Rule) string {
	if !r.Global {
		return ""
	}
	return fmt.Sprintf("|%08x", uint32(r.Hash.Lo))
}

// suffixesOf returns the present suffixes of the limits of a domain, by the names of policy and limit.
func suffixesOf(s *policy.Snapshot, domain string) map[[2]string]string {
	all := map[[2]string]string{}
	for _, p := range s.Policies {
		if p.Domain == domain && p.Arm == policy.Current {
			for _, l := range p.Limits {
				all[[2]string{p.Name, l.Name}] = globalSuffix(l.Rule)
			}
		}
	}
	return all
}

func appendText(b []byte, text string) []byte {
	text = text[:min(len(text), math.MaxUint8)]
	return append(append(b, byte(len(text))), text...)
}

func cutText(s string) (text, rest string) {
	if s == "" || int(s[0]) >= len(s) {
		return "", ""
	}
	end := 1 + int(s[0])
	return strings.ToValidUTF8(s[1:end], "?"), s[end:]
}

func (n *name) appendHead(b []byte) []byte {
	return appendText(appendText(appendText(appendText(b, n.policy), n.limit+n.suffix), n.unit), n.zone)
}

// Name is a [limiter.Namer]. It leaves out the pairs for which a name has no room.
func (l *Ledger) Name(snapshot *policy.Snapshot, request *policy.Reader, s *limiter.LimitStatus) string {
	spec := s.Policy.Spec()
	n := name{policy: spec.Name, limit: s.Limit.Name, suffix: globalSuffix(s.Limit.Rule), unit: s.Limit.Cost.Attribute}
	if spec.Meter.Zone != time.UTC {
		n.zone = spec.Meter.Zone.String()
	}
	b := n.appendHead(make([]byte, 0, 128))
	add := func(tag, attribute, value string) {
		label := l.cfg.Namer.Value(snapshot, attribute, value)
		if longer := appendText(appendText(b, tag+attribute), label); len(longer) <= bucket.MaxName {
			b = longer
		}
	}
	ofOneClient := false
	for i := range spec.Key {
		part := &spec.Key[i]
		add(keyTag, part.Attribute, string(request.AppendPart(nil, part)))
		ofOneClient = ofOneClient || part.Attribute == snapshot.ClientAttribute(s.Policy.Domain)
	}
	if ofOneClient {
		for _, a := range request.Client() {
			add(clientTag, a.Key, a.Value)
		}
	}
	return string(b)
}

// pairsOf yields the tagged attributes of a stored name, with their labels.
func pairsOf(stored string) iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		for range headTexts {
			_, stored = cutText(stored)
		}
		for stored != "" {
			tagged, rest := cutText(stored)
			label, rest := cutText(rest)
			if tagged == "" || !yield(tagged, label) {
				return
			}
			stored = rest
		}
	}
}

func parseName(stored string) name {
	n, rest := name{key: map[string]string{}, client: map[string]string{}}, stored
	for _, text := range [headTexts]*string{&n.policy, &n.limit, &n.unit, &n.zone} {
		*text, rest = cutText(rest)
	}
	if at := strings.IndexByte(n.limit, '|'); at >= 0 {
		n.limit, n.suffix = n.limit[:at], n.limit[at:]
	}
	for tagged, label := range pairsOf(stored) {
		if attribute, ok := strings.CutPrefix(tagged, keyTag); ok {
			n.key[attribute] = label
		} else {
			n.client[strings.TrimPrefix(tagged, clientTag)] = label
		}
	}
	return n
}
