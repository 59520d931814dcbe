package state

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/billing/spending"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/records"
	"github.com/weir-io/weir/internal/security/auth"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

const (
	maxDomain  = 256  // bytes of a domain's name
	maxActor   = 256  // bytes of a change's actor
	maxReason  = 4096 // bytes of why
	maxCluster = 64   // bytes of a cluster's id
	secretSize = len(policy.Secret{})
)

// A State is all that the log has made up to one entry. It is immutable, and so is all
// that its fields refer to.
type State struct {
	Index       uint64 // of the newest entry
	Identity    Identity
	InlineHash  InlineHash
	Version     bucket.PolicyVersion      // of the policies; rises by one with each change that is made
	Domains     []*Domain                 // sorted by name, those that were emptied too
	History     []*Revision               // the newest is the last
	Unknown     []Entry                   // entries of kinds that this version does not know
	Records     *records.Table            // clients and lists; nil = none
	Emergencies []*weirv1.StoredEmergency // sorted by name; some may have ended
	Rollouts    []*weirv1.StoredRollout   // the newest of each domain, sorted by domain
	Warm        policy.Warm               // when the cold state of domains was ended
	Audit       *Audit                    // the end of the audit chain
	Table       *ring.Table               // never nil
	Principals  *auth.Table               // never nil
	Regions     *weirv1.StoredRegions     // nil if the cluster has never invited or joined another
	Spending    *spending.Table           // the checkpoints of prepaid balances; nil if there never was one
	Hashed      uint64                    // index of the last entry that replaced stored credentials by digests; 0 = none
	// Protocol is the newest peer protocol that all nodes have spoken. It is 0 until a release has recorded one.
	Protocol uint32

	principalChanges []ID // of the newest changes of principals

	textBytes int      // of the texts in Domains, with what they cost beside
	foreign   []record // of a snapshot, of kinds that this version does not know
}

// An Entry is a log entry that this version cannot apply. A newer version applies it when it reads
// the state from a snapshot.
type Entry struct {
	Index   uint64
	Version bucket.PolicyVersion // policy version that it took, 0 for none
	Raw     []byte
}

// New returns the state before the first entry.
func New() *State { return &State{Table: ring.Empty(0), Principals: noPrincipals} }

// Founded reports whether the cluster has an identity.
func (st *State) Founded() bool { return st.Identity.Cluster != "" }

// result returns the Result of an entry that succeeded.
func (st *State) result() Result {
	return Result{PolicyVersion: st.Version, Epoch: st.Table.Epoch, PrincipalsVersion: st.Principals.Version, Index: st.Index}
}

// A Position is where an entry stands in raft's log.
type Position struct{ Index, Term uint64 }

// Apply returns the state after the entry at index, and what the entry gave. It checks
// the envelope of an entry only and stores what it carries as it came: a document that
// does not compile must never stop the log, today or on replay by another version.
func (st *State) Apply(at Position, entry []byte) (*State, Result) {
	var c weirv1.Command
	next, res := st.apply(at, entry, &c)
	next.Audit = st.auditAfter(at.Index, c.GetAudit(), res)
	return next, res
}

// apply is Apply without the audit record. It reads the entry into c.
func (st *State) apply(at Position, entry []byte, c *weirv1.Command) (*State, Result) {
	next, index := *st, at.Index
	next.Index = index
	if err := proto.Unmarshal(entry, c); err != nil {
		return &next, st.Refuse(ErrInvalid, "entry %d is not a command: %v", index, err)
	}
	switch kind := c.GetKind().(type) {
	case *weirv1.Command_Init:
		return &next, next.initCluster(kind.Init)
	case *weirv1.Command_PinInlineHash:
		return &next, next.pinInlineHash(kind.PinInlineHash)
	case *weirv1.Command_Policies:
		return &next, next.changePolicies(originOf(c.GetOrigin()), kind.Policies)
	case *weirv1.Command_Records:
		return &next, next.changeRecords(originOf(c.GetOrigin()), kind.Records)
	case *weirv1.Command_Emergency:
		return &next, next.changeEmergency(originOf(c.GetOrigin()), kind.Emergency)
	case *weirv1.Command_StartRollout:
		return &next, next.startRollout(originOf(c.GetOrigin()), kind.StartRollout)
	case *weirv1.Command_MoveRollout:
		return &next, next.moveRollout(originOf(c.GetOrigin()), kind.MoveRollout)
	case *weirv1.Command_Warm:
		return &next, next.warm(originOf(c.GetOrigin()), kind.Warm)
	case *weirv1.Command_Principals:
		return &next, next.changePrincipals(kind.Principals)
	case *weirv1.Command_Regions:
		return &next, next.changeRegions(kind.Regions)
	case *weirv1.Command_Table:
		return &next, next.changeTable(at, kind.Table)
	case *weirv1.Command_Checkpoint:
		return &next, next.checkpoint(kind.Checkpoint)
	case *weirv1.Command_HashSecrets:
		return &next, next.hashSecrets(kind.HashSecrets)
	case *weirv1.Command_RaiseProtocol:
		return &next, next.raiseProtocol(kind.RaiseProtocol)
	case *weirv1.Command_Note:
		return &next, next.result()
	default:
		return &next, next.keep(index, entry, c.GetOrigin() != nil)
	}
}

// keep stores an entry of an unknown kind. One that takes a policy version does so here too:
// versions are equal on all nodes.
func (st *State) keep(index uint64, raw []byte, versioned bool) Result {
	e := Entry{Index: index, Raw: slices.Clone(raw)}
	if versioned {
		st.Version++
		e.Version = st.Version
	}
	st.Unknown = append(slices.Clone(st.Unknown), e)
	return st.Refuse(ErrUnknown, "entry %d is of a kind that this version does not know: it is kept for a newer one", index)
}

// catchUp applies the entries that were kept because an older version did not know them.
func (st *State) catchUp() {
	kept := st.Unknown
	st.Unknown = nil
	for _, e := range kept {
		at := *st
		at.Version = max(e.Version, 1) - 1
		after, res := at.apply(Position{Index: e.Index}, e.Raw, &weirv1.Command{}) // its place in the chain has passed
		if errors.Is(res.Err(), ErrUnknown) {
			st.Unknown = append(st.Unknown, e)
			continue
		}
		after.Index, after.Version, after.Unknown = st.Index, st.Version, st.Unknown
		*st = *after
	}
	slices.SortStableFunc(st.History, func(a, b *Revision) int { return cmp.Compare(a.Version, b.Version) })
}

func (st *State) initCluster(c *weirv1.InitCluster) Result {
	switch {
	case st.Founded():
		return st.Refuse(ErrIdentity, "the cluster has the id %s already", st.Identity.Cluster)
	case c.GetClusterId() == "" || len(c.GetClusterId()) > maxCluster:
		return st.Refuse(ErrInvalid, "a cluster id has 1 to %d bytes, not %d", maxCluster, len(c.GetClusterId()))
	case len(c.GetSecret()) != secretSize:
		return st.Refuse(ErrInvalid, "a cluster's secret has %d bytes, not %d", secretSize, len(c.GetSecret()))
	}
	st.Identity = Identity{Cluster: c.GetClusterId(), Secret: policy.Secret(c.GetSecret())}
	return st.result()
}

func (st *State) changePolicies(o Origin, c *weirv1.ChangePolicies) Result {
	if made, again := st.Made(o.ID); again {
		return made
	}
	if refused := st.check(&o, c.GetSeed(), domainsOf(c)); refused.Err() != nil {
		return refused
	}
	changed := st.put(slices.DeleteFunc(c.GetDocuments(), st.has), st.Version+1, &o)
	if len(changed) == 0 {
		return st.result()
	}
	kind := weirv1.ChangeKind_CHANGE_KIND_POLICIES
	if c.GetRollbackTo() != 0 {
		kind = weirv1.ChangeKind_CHANGE_KIND_ROLLBACK
	}
	st.record(&o, &Revision{Kind: kind, Domains: changed, RollbackTo: bucket.PolicyVersion(c.GetRollbackTo())})
	return st.result()
}

func domainsOf(c *weirv1.ChangePolicies) []string {
	domains := make([]string, len(c.GetDocuments()))
	for i, d := range c.GetDocuments() {
		domains[i] = d.GetDomain()
	}
	return domains
}

// Check returns the refusal of a change that is malformed or not for this state, else a
// result without error.
func (st *State) Check(c *Change) Result {
	if c.Principals != nil {
		_, res := st.tryPrincipals(&c.Origin, c.Principals)
		return res
	}
	if c.Regions != nil {
		return st.checkRegions(&c.Origin, c.Regions)
	}
	if c.Warm != nil {
		return st.checkWarm(&c.Origin, c.Warm)
	}
	if c.Move != nil {
		return st.checkMove(&c.Origin, c.Move)
	}
	domains := make([]string, len(c.Documents))
	for i, d := range c.Documents {
		domains[i] = d.Domain
	}
	return st.check(&c.Origin, c.Seed, domains)
}

func (st *State) check(o *Origin, seed bool, domains []string) Result {
	switch {
	case !st.Founded():
		return st.Refuse(ErrIdentity, "the cluster has no id yet: try again")
	case seed && st.Version > 0:
		return st.Refuse(ErrSeeded, "the cluster has policies already, version %d: a seed is for an empty one, use policy apply", st.Version)
	case len(o.Actor) > maxActor || len(o.Reason) > maxReason:
		return st.Refuse(ErrInvalid, "actor and reason have %d and %d bytes: at most %d and %d are kept", len(o.Actor), len(o.Reason), maxActor, maxReason)
	}
	seen := make(map[string]bool, len(domains))
	for _, d := range domains {
		switch {
		case d == "" || len(d) > maxDomain:
			return st.Refuse(ErrInvalid, "a domain has 1 to %d bytes, not %d", maxDomain, len(d))
		case seen[d]:
			return st.Refuse(ErrInvalid, "domain %q comes twice: a document is one domain, whole", d)
		case runs(st.Rollout(d)):
			r := st.Rollout(d).GetRollout()
			return st.Refuse(ErrRollout, "rollout %d of domain %s runs, at stage %s: end it first with weir policy rollout promote or abort", r.GetVersion(), d, r.GetStage())
		}
		seen[d] = true
	}
	return st.stale(o.IfVersion, domains)
}

// stale refuses a change of domains of which one changed after the version that the change was
// made for.
func (st *State) stale(ifVersion *bucket.PolicyVersion, domains []string) Result {
	if ifVersion == nil {
		return st.result()
	}
	if *ifVersion > st.Version {
		return st.Refuse(ErrStale, "the policies are at version %d, not yet at %d: read them again, then apply", st.Version, *ifVersion)
	}
	var changed []string
	for _, d := range domains {
		if v := st.changed(d); v > *ifVersion {
			changed = append(changed, fmt.Sprintf("%s at version %d", d, v))
		}
	}
	if len(changed) > 0 {
		return st.Refuse(ErrStale, "changed after version %d: %s: read the policies again, then apply", *ifVersion, strings.Join(changed, ", "))
	}
	return st.result()
}
