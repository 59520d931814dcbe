package active

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/attribute/credential"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/patch"
	"github.com/weir-io/weir/internal/policy/records"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A Hasher replaces the credentials in changes of records by their digests, before those changes reach the log.
type Hasher struct {
	policies *policy.Snapshot
	known    *records.Table
	// secret reports whether the values of an attribute are credentials.
	secret func(attribute string) bool

	aliasers map[string]func(id, link string) policy.Aliases // by domain
	// aliases has those of the clients that were named by their ids, by their digests.
	aliases map[records.Position]policy.Aliases
	// attributes has those of the lists that earlier changes have written.
	attributes map[records.Position]string
}

// NewHasher returns a Hasher for the records and the policies of one moment.
func NewHasher(policies *policy.Snapshot, known *records.Table, secret func(attribute string) bool) *Hasher {
	return &Hasher{
		policies: policies, known: known, secret: secret, attributes: map[records.Position]string{},
		aliasers: map[string]func(string, string) policy.Aliases{}, aliases: map[records.Position]policy.Aliases{},
	}
}

func (cp *Compiler) hasher(policies *policy.Snapshot, known *records.Table) *Hasher {
	if cp.cfg.Hasher == nil {
		return NewHasher(policies, known, func(string) bool { return false })
	}
	return cp.cfg.Hasher(policies, known)
}

// Stored returns a change that hashes the stored credentials of up to most clients, or else those of one list. It returns
// nil if there are none.
func (h *Hasher) Stored(most int) *weirv1.HashSecrets {
	secrets, isSecret := &weirv1.HashSecrets{}, map[string]bool{}
	for c := range h.known.ReadableClients {
		if _, asked := isSecret[c.Domain]; !asked {
			isSecret[c.Domain] = h.secret(h.policies.ClientAttribute(c.Domain))
			if isSecret[c.Domain] {
				secrets.Domains = append(secrets.Domains, c.Domain)
			}
		}
		if isSecret[c.Domain] {
			aliases := h.aliasesOf(c.Domain, c.ID, c)
			secrets.Clients = append(secrets.Clients, &weirv1.SecretClient{Domain: c.Domain, Id: c.ID, Aliases: []byte(aliases)})
		}
		if len(secrets.Clients) == most {
			break
		}
	}
	if slices.Sort(secrets.Domains); secrets.Domains != nil {
		return secrets
	}
	for at := range h.known.ReadableLists(h.secret) {
		return &weirv1.HashSecrets{Domains: []string{at.Domain}, Lists: []*weirv1.RecordName{{Domain: at.Domain, Name: at.Name}}}
	}
	return nil
}

// aliasesOf returns the aliases of an id. was is the client's last record, or nil.
func (h *Hasher) aliasesOf(domain, id string, was *records.Client) policy.Aliases {
	if h.aliasers[domain] == nil {
		h.aliasers[domain] = h.policies.Aliaser(domain)
	}
	return h.aliasers[domain](id, cmp.Or(was, &records.Client{ID: id}).Link(h.policies))
}

// changes returns copies of some changes with the ids and values that are stored. It passes on what it cannot read.
func (h *Hasher) changes(asked []*weirv1.RecordChange) ([]*weirv1.RecordChange, error) {
	changes := make([]*weirv1.RecordChange, len(asked))
	for i, change := range asked {
		changes[i] = &weirv1.RecordChange{What: change.GetWhat(), IfVersion: change.GetIfVersion(), IfAbsent: change.GetIfAbsent()}
		hash := h.client
		at, isList := targetOf(change)
		if isList {
			hash = h.list
		}
		if err := hash(changes[i], at); err != nil {
			return nil, fmt.Errorf("record %d: %w", i+1, err)
		}
	}
	return changes, checkRemovals(asked, changes)
}

// checkRemovals refuses changes that write a client by its credential, and remove it by its digest. Their sender has taken
// the digest in a listing for another client. hashed has the same changes as they are stored.
func checkRemovals(asked, hashed []*weirv1.RecordChange) error {
	removed := map[records.Position]int{}
	for i, change := range asked {
		if gone := change.GetRemoveClient(); credential.IsDigest(gone.GetName()) {
			removed[records.Position{Domain: gone.GetDomain(), Name: gone.GetName()}] = i
		}
	}
	if len(removed) == 0 {
		return nil
	}
	for i, change := range hashed {
		if change.GetClient() == nil && change.GetClientFields() == nil {
			continue
		}
		stored, _ := targetOf(change)
		removal, isRemoved := removed[stored]
		if !isRemoved {
			continue
		}
		if given, _ := targetOf(asked[i]); given != stored {
			return fmt.Errorf("record %d removes the client that record %d writes, since listings show a secret id as its SHA-256 digest: "+
				"upgrade the weir command, or compare the listing with the digests of your ids", removal+1, i+1)
		}
	}
	return nil
}

func (h *Hasher) client(change *weirv1.RecordChange, at records.Position) error {
	was := h.known.KnownClient(at.Domain, at.Name)
	hashed := was != nil && was.ID != at.Name
	isNewSecret := was == nil && records.Readable(at.Name) && h.secret(h.policies.ClientAttribute(at.Domain))
	if (!hashed && !isNewSecret) || records.CheckID(at.Name) != nil {
		return nil
	}
	id := credential.Digest(at.Name)
	h.aliases[records.Position{Domain: at.Domain, Name: id}] = h.aliasesOf(at.Domain, at.Name, was)
	name := &weirv1.RecordName{Domain: at.Domain, Name: id}
	switch what := change.GetWhat().(type) {
	case *weirv1.RecordChange_Client:
		change.What = &weirv1.RecordChange_Client{Client: WithID(what.Client, id)}
	case *weirv1.RecordChange_ClientFields:
		change.What = &weirv1.RecordChange_ClientFields{ClientFields: WithID(what.ClientFields, id)}
	case *weirv1.RecordChange_RemoveClient:
		change.What = &weirv1.RecordChange_RemoveClient{RemoveClient: name}
	case *weirv1.RecordChange_ForgetLabels:
		change.What = &weirv1.RecordChange_ForgetLabels{ForgetLabels: name}
	}
	return nil
}

// WithID returns the JSON of a client's record, or of a patch, with another id. It returns other text as it is.
func WithID(text []byte, id string) []byte {
	var fields map[string]json.RawMessage
	if json.Unmarshal(text, &fields) != nil || fields == nil {
		return text
	}
	maps.DeleteFunc(fields, func(name string, _ json.RawMessage) bool { return strings.EqualFold(name, "id") })
	fields["id"] = patch.Encode(id)
	return patch.Encode(fields)
}

func (h *Hasher) list(change *weirv1.RecordChange, at records.Position) error {
	if entries := change.GetEntries(); entries != nil {
		return h.entries(change, entries, at)
	}
	var head struct{ Attribute string }
	if json.Unmarshal(change.GetList(), &head) == nil {
		h.attributes[at] = head.Attribute
	}
	if !h.secret(head.Attribute) {
		return nil
	}
	l, err := records.ParseList(change.GetList())
	if err != nil {
		return err
	}
	l.HashValues()
	change.What = &weirv1.RecordChange_List{List: patch.Encode(l)}
	return nil
}

func (h *Hasher) entries(change *weirv1.RecordChange, asked *weirv1.EntriesChange, at records.Position) error {
	attribute, replaced := h.attributes[at]
	hashes := h.secret(cmp.Or(attribute, h.known.ListAttribute(at.Domain, at.Name)))
	stored := func(value string) string {
		if has := h.known.StoredValue(at.Domain, at.Name, value); has != "" && !replaced {
			return has
		}
		if _, err := records.NormalValue("", value); err == nil && hashes && records.ReadableValue(value) {
			return credential.Digest(value)
		}
		return value
	}
	next := &weirv1.EntriesChange{List: asked.GetList(), Add: slices.Clone(asked.GetAdd())}
	for _, value := range asked.GetRemove() {
		next.Remove = append(next.Remove, stored(value))
	}
	for i, raw := range next.Add {
		e, _ := records.ParseEntry(raw) // the log refuses a bad entry
		if value := stored(e.Value); value != e.Value {
			e.Value = value
			next.Add[i] = patch.Encode(e)
		}
	}
	change.What = &weirv1.RecordChange_Entries{Entries: next}
	return nil
}

// changedAliases returns the aliases of a client if its stored record has others, or else "".
func (h *Hasher) changedAliases(at records.Position) policy.Aliases {
	if aliases := h.aliases[at]; aliases != h.known.Aliases(at.Domain, at.Name) {
		return aliases
	}
	return ""
}
