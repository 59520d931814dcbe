package state

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/security/auth"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// An ID names a change of policies. It is random.
type ID [16]byte

// An Origin holds the author and the precondition of a change.
type Origin struct {
	// ID names the change: one that is proposed again because its answer was lost is made
	// once.
	ID        ID
	IfVersion *bucket.PolicyVersion // refused with ErrStale if a domain that changes did so after this version; nil = any
	Actor     string                // the author, for the history
	Reason    string                // why, for the history
	Time      int64                 // nanoseconds since the Unix epoch, set by the leader
	Plan      []string              // what changes, a line each, for the history; set by the leader

	// Credential and Address are those of the caller, for the audit log.
	Credential, Address string
}

// A Change is a request to change the policies of the cluster. Domains that it does not name stay as they are.
type Change struct {
	Origin
	Documents  []Document
	Seed       bool                 // refused with ErrSeeded unless the cluster never had policies
	RollbackTo bucket.PolicyVersion // the version whose documents these are, 0 if they are new
	Usage      bucket.Carry         // what becomes of the counts of limits whose numbers change
	Force      bool                 // the change may move counts, refill quotas, or change what clients have left of prepaid balances

	// Lead is by how much Time is ahead of a wall clock that was set back. The leader sets it, and the log does not hold it.
	Lead time.Duration

	// Records, in place of documents, change clients or lists.
	Records []*weirv1.RecordChange
	// History says what Records keep of the past of clients. The leader sets it.
	History *weirv1.KeepHistory
	// Emergency, in place of documents, starts or ends one.
	Emergency *weirv1.ChangeEmergency
	// Rollout makes the documents candidates that are rolled out on these terms.
	Rollout *weirv1.RolloutTerms
	// Move, in place of documents, steps, promotes or aborts a rollout.
	Move *weirv1.MoveRollout
	// Warm, in place of documents, ends the cold state of a domain or of all.
	Warm *weirv1.Warm
	// Principals, in place of documents, changes a principal.
	Principals *auth.Change
	// Regions, in place of documents, changes this region or its peers.
	Regions *weirv1.ChangeRegions
	// Note, in place of all else, only adds a record to the audit log.
	Note *weirv1.AuditWords
}

// A Document is the policies of one domain as they were written.
type Document struct {
	Domain string // taken from the text if a change leaves it empty
	Text   string // YAML; in the log, no text empties the domain
	File   string // where it came from, for messages; may be empty

	// The change that made the document what it is. A Change leaves these fields empty.
	Version bucket.PolicyVersion
	Actor   string
	Reason  string
	Time    int64 // nanoseconds since the Unix epoch, by the leader's clock

	// LimitHistory is that of document.Document. The leader sets it, the state only keeps it.
	LimitHistory string
	// AbortHistory, of a candidate, is the result of document.AbortHistory. The leader sets it.
	AbortHistory string
	// LimitBirths is that of document.Document. The leader sets it, the state only keeps it.
	LimitBirths string
	// Calendars is that of document.Document. The leader sets it.
	Calendars string
}

// An Identity is what the first entry of a log gives its cluster.
type Identity struct {
	Cluster string // id, empty before the first entry
	Secret  policy.Secret
	// Recovery is the suffix that the newest recovery has given the cluster's name, empty if there was none.
	Recovery string
}

// Name returns what the cluster is called among its nodes: see package lineage.
func (i Identity) Name() string { return i.Cluster + i.Recovery }

// Proto returns the document as the protocol writes it.
func (d *Document) Proto() *weirv1.Document {
	return &weirv1.Document{Domain: d.Domain, Text: d.Text, Version: uint64(d.Version), File: d.File, Actor: d.Actor, ChangeReason: d.Reason, TimeNanos: d.Time}
}

// Entry returns the log entry that makes the change.
func (c *Change) Entry() ([]byte, error) { return encode(c.command()) }

func (c *Change) command() *weirv1.Command {
	if c.Note != nil {
		return noteCommand(c.Note)
	}
	if c.Emergency != nil {
		return &weirv1.Command{Kind: &weirv1.Command_Emergency{Emergency: c.Emergency}, Origin: c.proto()}
	}
	if c.Principals != nil {
		return c.principalsCommand()
	}
	if c.Regions != nil {
		return c.regionsCommand()
	}
	if c.Warm != nil {
		return &weirv1.Command{Kind: &weirv1.Command_Warm{Warm: c.Warm}, Origin: c.proto()}
	}
	if c.Move != nil {
		return &weirv1.Command{Kind: &weirv1.Command_MoveRollout{MoveRollout: c.Move}, Origin: c.proto()}
	}
	if len(c.Records) > 0 {
		changes := &weirv1.ChangeRecords{Changes: c.Records, History: c.History}
		return &weirv1.Command{Kind: &weirv1.Command_Records{Records: changes}, Origin: c.proto()}
	}
	m := &weirv1.ChangePolicies{Seed: c.Seed, RollbackTo: uint64(c.RollbackTo), Usage: uint32(c.Usage), Force: c.Force}
	for _, d := range c.Documents {
		m.Documents = append(m.Documents, &weirv1.StoredDocument{
			Domain: d.Domain, Packed: []byte(Pack(d.Text).packed), File: d.File, LimitHistory: []byte(d.LimitHistory), AbortHistory: []byte(d.AbortHistory),
			LimitBirths: []byte(d.LimitBirths), Calendars: d.Calendars,
		})
	}
	if c.Rollout != nil {
		return &weirv1.Command{Kind: &weirv1.Command_StartRollout{StartRollout: &weirv1.StartRollout{Policies: m, Terms: c.Rollout}}, Origin: c.proto()}
	}
	return &weirv1.Command{Kind: &weirv1.Command_Policies{Policies: m}, Origin: c.proto()}
}

func (o *Origin) proto() *weirv1.Origin {
	return &weirv1.Origin{
		ChangeId: o.ID[:], IfVersion: (*uint64)(o.IfVersion), Actor: o.Actor, ChangeReason: o.Reason, TimeNanos: o.Time, Plan: o.Plan,
		Credential: o.Credential, Address: o.Address,
	}
}

func originOf(m *weirv1.Origin) Origin {
	if m == nil {
		return Origin{}
	}
	o := Origin{IfVersion: (*bucket.PolicyVersion)(m.IfVersion), Actor: m.GetActor(), Reason: m.GetChangeReason(), Time: m.GetTimeNanos(), Plan: m.GetPlan()}
	o.Credential, o.Address = m.GetCredential(), m.GetAddress()
	copy(o.ID[:], m.GetChangeId())
	return o
}

// DecodeChange reads what Change.Entry wrote. An entry of another kind is an error.
func DecodeChange(entry []byte) (*Change, error) {
	var m weirv1.Command
	if err := proto.Unmarshal(entry, &m); err != nil {
		return nil, fmt.Errorf("decode a change: %w", err)
	}
	if p := m.GetPrincipals(); p != nil {
		return &Change{Origin: originOf(p.GetOrigin()), Principals: principalChangeOf(p)}, nil
	}
	if r := m.GetRegions(); r != nil {
		return &Change{Origin: originOf(r.GetOrigin()), Regions: r}, nil
	}
	if m.GetNote() != nil && m.GetAudit() != nil {
		return &Change{Note: m.GetAudit()}, nil
	}
	policies := cmp.Or(m.GetPolicies(), m.GetStartRollout().GetPolicies())
	if m.GetOrigin() == nil || policies == nil && m.GetEmergency() == nil && m.GetRecords() == nil && m.GetMoveRollout() == nil && m.GetWarm() == nil {
		return nil, fmt.Errorf("the entry is of kind %T, not a change of policies", m.GetKind())
	}
	c := &Change{
		Origin: originOf(m.GetOrigin()), Records: m.GetRecords().GetChanges(), Emergency: m.GetEmergency(), Rollout: m.GetStartRollout().GetTerms(), Move: m.GetMoveRollout(),
		Seed: policies.GetSeed(), RollbackTo: bucket.PolicyVersion(policies.GetRollbackTo()), Usage: bucket.Carry(min(policies.GetUsage(), uint32(bucket.Afresh))),
		Warm: m.GetWarm(), Force: policies.GetForce(),
	}
	for _, d := range policies.GetDocuments() {
		text, err := TextOf(d).Unpack()
		if err != nil {
			return nil, err
		}
		c.Documents = append(c.Documents, Document{Domain: d.GetDomain(), Text: text, File: d.GetFile(), LimitHistory: string(d.GetLimitHistory())})
	}
	return c, nil
}

// Entry returns the log entry that names a cluster.
func (i Identity) Entry() ([]byte, error) {
	return encode(&weirv1.Command{Kind: &weirv1.Command_Init{Init: &weirv1.InitCluster{ClusterId: i.Cluster, Secret: i.Secret[:]}}})
}

func encode(c *weirv1.Command) ([]byte, error) {
	b, err := proto.Marshal(c)
	if err != nil {
		return nil, fmt.Errorf("encode a log entry: %w", err)
	}
	return b, nil
}

// FilesActor begins the actor of a change that followed files made. The path comes after it.
const FilesActor = "files:"

// ByFiles reports whether an actor stands for followed files.
func ByFiles(actor string) bool { return strings.HasPrefix(actor, FilesActor) }
