// Package admin reads and changes what a cluster enforces, and shows what the cluster is: the
// service weir.v1.Admin and the paths below /v1/policies.
//
// An [Admin] is safe for concurrent use and starts no goroutine. It translates: policies are
// planned and changed by package policystore, buckets are read by package limiter.
package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/adapt"
	"github.com/weir-io/weir/internal/api/codec"
	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/attribute/reserved"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/errreason"
	"github.com/weir-io/weir/internal/base/shed"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/membership/quorum"
	"github.com/weir-io/weir/internal/membership/stateless"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/records"
	"github.com/weir-io/weir/internal/security/audit"
	"github.com/weir-io/weir/internal/watch/directory"
	"github.com/weir-io/weir/internal/watch/label"
	"github.com/weir-io/weir/policystore"
	"github.com/weir-io/weir/policystore/history"
	"github.com/weir-io/weir/policystore/state"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

// Policies reads and changes what the cluster enforces.
type Policies interface {
	Documents() ([]*policystore.Document, *policy.Snapshot)
	Plan(change policystore.Change) ([]document.PlanEntry, []string, error)
	Apply(ctx context.Context, change policystore.Change) (policystore.Result, error)
	State() *state.State
	Quarantined() []policystore.Quarantined
	Records() *records.Table
}

// Members changes who is in the cluster. Its errors are gRPC's, with messages for the operator.
type Members interface {
	// Drain has the rows of a member move to others, or with undo to it again. It returns the
	// epoch of the table that says so.
	Drain(ctx context.Context, id string, undo bool) (epoch ring.Epoch, err error)
	// Remove forgets a member that does not answer.
	Remove(ctx context.Context, id string) (epoch ring.Epoch, err error)
	// SnapshotLag returns how many seconds the snapshot of a member is behind, nil if it writes
	// none.
	SnapshotLag(id string) *uint32
	// Version returns the version of weir that a member runs, empty while it does not answer.
	Version(id string) string
	// Quarantined returns documents that a member cannot put in force, each as DOMAIN@VERSION.
	Quarantined(id string) []string
	// Replicas returns how many copies of partitions a member has begun to get and are not complete,
	// and how old the newest counts are that all its replicas have. known is false if it does not
	// answer.
	Replicas(id string) (filling uint32, lag time.Duration, known bool)
	// Skew returns by how much the clock of a member is ahead of the median of all. known is false if it
	// does not answer.
	Skew(id string) (ahead time.Duration, known bool)
}

// Log is what there is to see of the replicated log.
type Log interface {
	Leader() (id, addr string)
	Servers() ([]ring.Server, error)
	ClusterID() string
}

var (
	_ Policies = (*policystore.Store)(nil)
	_ Log      = (*policystore.Store)(nil)
)

// Config is what an Admin is made of.
type Config struct {
	NodeID   string
	Limiter  *limiter.Limiter
	Policies Policies
	Rollouts Rollouts
	Log      Log
	Members  Members                 // nil = they cannot be changed
	Snapshot func() *policy.Snapshot // the policies this node applies
	Table    func() *ring.Table      // the table this node routes by
	Clock    clock.Clock

	Regulator *adapt.Regulator // nil = no limit adapts
	// PendingSeed returns an error while this node has documents for an empty cluster; nil = it has none.
	PendingSeed func() error
	// NoDataDir is set if this node has no data directory.
	NoDataDir bool
	// Stateless is set if the cluster may start over. The response to each manual change then has a warning.
	Stateless bool
	// WithoutGeo returns the members that have no geographic database; nil = none lacks one.
	WithoutGeo func(context.Context) []string
	// Followed returns an error that says why, if one of the domains follows files; nil = none does.
	Followed func(ctx context.Context, domains []string) error
	// RotateGossipKeys gives all members a new gossip key, and returns their ids; nil = there is no gossip.
	RotateGossipKeys func(context.Context) ([]string, error)
	// Encrypter encrypts exports with the data key; nil = the node has none.
	Encrypter Encrypter
	// Export passes the counts of a partition to send, as the chunks of a snapshot; nil = nothing is exported.
	Export func(ctx context.Context, partition int, send func(chunk []byte) error) error
	// Cold returns in how many partitions a member supposes lost counts, nil if it does not say; nil = none says.
	Cold func(id string) *uint32
	// Recorder puts the changes that are no entries of the log into the audit log; nil = nothing does.
	Recorder *audit.Recorder
	// Shed counts the exports that are refused as too many; nil = nothing does.
	Shed *shed.Counts
	// Customers finds the records of clients whose ids are secrets; nil = no id is one.
	Customers *directory.Directory
}

// Admin answers the calls of weir.v1.Admin and the requests below /v1/policies.
type Admin struct {
	weirv1.UnimplementedAdminServer
	cfg     Config
	exports atomic.Int32 // calls of ExportSnapshot that are being served
}

var _ weirv1.AdminServer = (*Admin)(nil)

// New returns an Admin: register it with the gRPC server and mount it on the HTTP server.
func New(cfg Config) *Admin {
	cfg.Customers = cmp.Or(cfg.Customers, directory.New(label.New(label.Config{})))
	return &Admin{cfg: cfg}
}

// writeTimeout bounds a change. Without a leader the log itself gives up within 2 s; a
// leader that is there is given time to compile a hundred thousand policies.
const writeTimeout = time.Minute

// ApplyPolicies plans a change and makes it, unless only the plan is wanted.
func (a *Admin) ApplyPolicies(ctx context.Context, in *weirv1.ApplyPoliciesRequest) (*weirv1.ApplyPoliciesResponse, error) {
	out, err := a.apply(ctx, in)
	if err != nil {
		return nil, a.refusal(err, changeOfStale(in, err))
	}
	return out, nil
}

// refusal returns the status of a change that was not made, with the conflict if it is stale.
func (a *Admin) refusal(bad *limiter.Error, change *policystore.Change) error {
	if bad.Code == problem.Stale {
		if detailed, err := status.Convert(problem.Status(bad)).WithDetails(a.conflict(change)); err == nil {
			return detailed.Err()
		}
	}
	return problem.Status(bad)
}

// conflict says what came between the version that a change was made for and now.
func (a *Admin) conflict(change *policystore.Change) *weirv1.Conflict {
	theirs, yours := history.Conflict(a.cfg.Policies.State(), change)
	return &weirv1.Conflict{Theirs: planProto(theirs), Yours: planProto(yours)}
}

// maxConflict is how many policies a conflict names on each side: the details of a status have
// to fit into a header.
const maxConflict = 20

func planProto(plan []document.PlanEntry) []*weirv1.PlanEntry {
	out := &weirv1.ApplyPoliciesResponse{}
	addPlan(out, plan[:min(len(plan), maxConflict)])
	return out.Plan
}

// changeOfStale returns the change of a request that was refused as stale, and nil of any other.
func changeOfStale(in *weirv1.ApplyPoliciesRequest, bad *limiter.Error) *policystore.Change {
	if bad == nil || bad.Code != problem.Stale {
		return nil
	}
	return changeFrom(in)
}

func changeFrom(in *weirv1.ApplyPoliciesRequest) *policystore.Change {
	change := &policystore.Change{Origin: policystore.Origin{IfVersion: (*bucket.PolicyVersion)(in.IfVersion), Actor: in.GetActor(), Reason: in.GetChangeReason()}}
	change.Force = in.GetForce()
	for _, d := range in.GetDocuments() {
		change.Documents = append(change.Documents, policystore.Document{Domain: d.GetDomain(), Text: d.GetText(), File: d.GetFile()})
	}
	return change
}

func (a *Admin) apply(ctx context.Context, in *weirv1.ApplyPoliciesRequest) (*weirv1.ApplyPoliciesResponse, *limiter.Error) {
	if len(in.GetDocuments()) == 0 {
		return nil, &limiter.Error{Code: limiter.InvalidArgument, Field: "documents", Message: "there are none: send the documents to apply; one with `policies: []` empties its domain"}
	}
	// Millions of empty documents fit into a message, so they are refused before they are copied.
	if i := slices.IndexFunc(in.GetDocuments(), func(d *weirv1.Document) bool { return d.GetText() == "" }); i >= 0 {
		_, err := document.Parse(cmp.Or(in.GetDocuments()[i].GetFile(), fmt.Sprintf("document %d", i+1)), nil)
		return nil, changeError(ctx, err)
	}
	change := *changeFrom(in)
	bad := confineDocuments(ctx, change.Documents)
	if bad != nil {
		return nil, bad
	}
	if change.Usage, bad = usageOf(in.GetUsage()); bad != nil {
		return nil, bad
	}
	return a.change(ctx, change, in.GetDryRun())
}

// usageOf reads what becomes of the counts.
func usageOf(word string) (bucket.Carry, *limiter.Error) {
	carry, err := document.ParseCarry(word)
	if err != nil {
		return 0, &limiter.Error{Code: limiter.InvalidArgument, Field: "usage", Message: err.Error()}
	}
	return carry, nil
}

// namesPlace reports whether a document may name an attribute that a geo database gives.
func namesPlace(d policystore.Document) bool {
	return strings.Contains(d.Text, reserved.Country) || strings.Contains(d.Text, reserved.Continent) || strings.Contains(d.Text, reserved.ASN)
}

// hasMeter reports whether a valid document has a metered policy.
func hasMeter(d policystore.Document) bool {
	parsed, err := document.Parse(d.File, []byte(d.Text))
	return err == nil && slices.ContainsFunc(parsed.Policies, func(p document.Policy) bool { return p.Meter != nil })
}

// change plans a change and makes it, unless only the plan is wanted.
func (a *Admin) change(ctx context.Context, change policystore.Change, dryRun bool) (*weirv1.ApplyPoliciesResponse, *limiter.Error) {
	if bad := a.awaitStart(ctx); bad != nil {
		return nil, bad
	}
	version := a.cfg.Snapshot().Version
	plan, warnings, err := a.cfg.Policies.Plan(change)
	if err != nil {
		return nil, changeError(ctx, err)
	}
	if a.cfg.WithoutGeo != nil && slices.ContainsFunc(change.Documents, namesPlace) {
		if ids := a.cfg.WithoutGeo(ctx); len(ids) > 0 {
			warnings = append(warnings, "geo_db is not set on "+strings.Join(ids, ", ")+
				": there, geo.country, geo.continent and geo.asn have values only if requests send them")
		}
	}
	if a.cfg.NoDataDir && slices.ContainsFunc(change.Documents, hasMeter) {
		warnings = append(warnings, "a policy is metered, but node "+a.cfg.NodeID+" has no data directory: "+
			"if all nodes stop, the ledger, balances and client records may be lost; start every node with --data-dir")
	}
	warnings = append(warnings, a.statelessWarnings()...)
	if dryRun && a.cfg.Followed != nil && len(plan) > 0 {
		if err := a.cfg.Followed(ctx, domainsOf(plan)); err != nil {
			warnings = append(warnings, err.Error())
		}
	}
	if !dryRun {
		bound, cancel := context.WithTimeout(ctx, writeTimeout)
		defer cancel()
		result, err := a.cfg.Policies.Apply(bound, change)
		if err != nil {
			return nil, changeError(ctx, err)
		}
		version = result.PolicyVersion
	}
	out := &weirv1.ApplyPoliciesResponse{PolicyVersion: uint64(version), Warnings: warnings}
	addPlan(out, plan)
	return out, nil
}

// statelessWarnings returns the warning about a manual change, if the cluster is stateless.
func (a *Admin) statelessWarnings() []string {
	if !a.cfg.Stateless {
		return nil
	}
	return []string{stateless.ManualChangeWarning}
}

// domainsOf returns the domains that a plan changes.
func domainsOf(plan []document.PlanEntry) []string {
	domains := make([]string, len(plan))
	for i := range plan {
		domains[i] = plan[i].Domain
	}
	return slices.Compact(domains)
}

// maxPlan is how many bytes of a plan are told, some less than an answer may have: a
// change that was made must not fail because it is long.
const maxPlan = bounds.MaxAnswer * 3 / 4

// addPlan adds a plan to an answer, as far as there is room.
func addPlan(out *weirv1.ApplyPoliciesResponse, plan []document.PlanEntry) {
	size := 0
	for i := range plan {
		p := &plan[i]
		entry := &weirv1.PlanEntry{
			Domain: p.Domain, Policy: p.Policy, Action: weirv1.PlanEntry_Action(p.Action), Changes: p.Changes, FreshKeys: p.FreshKeys,
		}
		if size += proto.Size(entry); size > maxPlan {
			out.Warnings = append(out.Warnings, fmt.Sprintf("the plan is too long to be shown whole: %d more policies change", len(plan)-i))
			return
		}
		out.Plan = append(out.Plan, entry)
	}
}

// changeError classes what the log says of a change it did not make. ctx is the caller's.
func changeError(ctx context.Context, err error) *limiter.Error {
	problems, invalid := errors.AsType[document.Problems](err)
	switch {
	case errors.Is(err, policystore.ErrUnknown):
		return &limiter.Error{Code: problem.Conflict, Reason: errreason.UpgradePending, Message: err.Error()}
	case invalid:
		return &limiter.Error{Code: limiter.InvalidArgument, Message: problems.Error(), Problems: problems}
	case errors.Is(err, policystore.ErrInvalid) && strings.Contains(err.Error(), policystore.ErrNoRecord.Error()): // over the wire its text is left
		return &limiter.Error{Code: limiter.NotFound, Message: err.Error()}
	case errors.Is(err, policystore.ErrInvalid):
		return &limiter.Error{Code: limiter.InvalidArgument, Message: err.Error()}
	case errors.Is(err, policystore.ErrStale):
		return &limiter.Error{Code: problem.Stale, Message: err.Error()}
	case errors.Is(err, policystore.ErrRollout), errors.Is(err, policystore.ErrFollowed):
		return &limiter.Error{Code: problem.Conflict, Message: err.Error()}
	case errors.Is(err, policystore.ErrAudit):
		return &limiter.Error{Code: limiter.Shed, Message: err.Error()}
	case ctx.Err() != nil:
		return &limiter.Error{Code: limiter.DeadlineExceeded, Message: "the deadline passed before the change was confirmed; it may still take effect: " + err.Error()}
	case errors.Is(err, policystore.ErrNoLeader), errors.Is(err, policystore.ErrNotLeader), errors.Is(err, policystore.ErrClosed), errors.Is(err, policystore.ErrLags),
		errors.Is(err, context.DeadlineExceeded):
		return &limiter.Error{Code: limiter.Shed, Message: err.Error()}
	}
	return &limiter.Error{Code: limiter.Internal, Message: err.Error()}
}

// GetPolicies returns the documents in force.
func (a *Admin) GetPolicies(ctx context.Context, in *weirv1.GetPoliciesRequest) (*weirv1.GetPoliciesResponse, error) {
	out, err := a.policies(ctx, in.GetDomain(), bucket.PolicyVersion(in.GetVersion()))
	if err == nil && in.Cursor != nil {
		err = cutDocuments(out, in.GetCursor())
	}
	if err != nil {
		return nil, problem.Status(err)
	}
	if n := proto.Size(out); n > bounds.MaxAnswer {
		return nil, problem.Status(&limiter.Error{Code: problem.TooLarge, Field: "domain",
			Message: fmt.Sprintf("all documents together have %d bytes, and a response holds at most %d: use a cursor, request one domain at a time, or use GET /v1/policies", n, bounds.MaxAnswer)})
	}
	return out, nil
}

// policies returns the documents of one domain, or all for "", as they were at a version; 0
// stands for those in force.
func (a *Admin) policies(ctx context.Context, domain string, version bucket.PolicyVersion) (*weirv1.GetPoliciesResponse, *limiter.Error) {
	wanted, refused := listed(ctx, domain)
	if refused != nil {
		return nil, refused
	}
	if version != 0 {
		return a.policiesAt(domain, wanted, version)
	}
	docs, snapshot := a.cfg.Policies.Documents()
	out := &weirv1.GetPoliciesResponse{PolicyVersion: uint64(snapshot.Version), PolicyHash: snapshot.Hash}
	for _, d := range docs {
		if wanted(d.Domain) {
			out.Documents = append(out.Documents, d.Proto())
		}
	}
	for _, q := range a.cfg.Policies.Quarantined() {
		if wanted(q.Domain) {
			out.Quarantined = append(out.Quarantined, &weirv1.Quarantined{Domain: q.Domain, Version: uint64(q.Version), Reason: q.Reason})
		}
	}
	if domain != "" && len(out.Documents) == 0 {
		return nil, noPolicies(domain)
	}
	return out, nil
}

func noPolicies(domain string) *limiter.Error {
	return &limiter.Error{Code: limiter.NotFound, Field: "domain", Message: fmt.Sprintf("there are no policies of domain %q: `weir policy get` lists those there are", domain)}
}

func (a *Admin) policiesAt(domain string, wanted func(string) bool, version bucket.PolicyVersion) (*weirv1.GetPoliciesResponse, *limiter.Error) {
	st := a.cfg.Policies.State()
	out := &weirv1.GetPoliciesResponse{PolicyVersion: uint64(version)}
	names := []string{domain}
	if domain == "" {
		names = nil
		for _, d := range st.Domains {
			if wanted(d.Name) {
				names = append(names, d.Name)
			}
		}
	}
	for _, name := range names {
		d, err := history.Named(st, name, version)
		if err != nil {
			return nil, versionError(err)
		}
		if d.Text != "" {
			out.Documents = append(out.Documents, d.Proto())
		}
	}
	if domain != "" && len(out.Documents) == 0 {
		return nil, &limiter.Error{Code: limiter.NotFound, Field: "domain", Message: fmt.Sprintf("domain %q had no policies at version %d: `weir policy history %s` lists its changes", domain, version, domain)}
	}
	return out, nil
}

// InspectKey shows the buckets a request would charge and who owns them.
func (a *Admin) InspectKey(ctx context.Context, in *weirv1.InspectKeyRequest) (*weirv1.InspectKeyResponse, error) {
	r := limiter.Request{Domain: in.GetDomain(), Attributes: codec.Attributes(in.GetAttributes())}
	if _, bad := a.addCustomer(ctx, &r, in.GetCustomer()); bad != nil {
		return nil, problem.Status(bad)
	}
	out, bad := a.inspect(ctx, r, in.GetPolicy())
	if bad != nil {
		return nil, problem.Status(bad)
	}
	out.Customer = a.customerOf(ctx, &r)
	return out, nil
}

// BucketStatusOf returns the message, without its owner, for a limit that was inspected at a time.
func BucketStatusOf(s *limiter.LimitStatus, at int64) (*weirv1.BucketStatus, error) {
	out := &weirv1.BucketStatus{Status: &weirv1.LimitStatus{}, Partition: uint32(s.Hash.Partition())}
	if err := proto.Unmarshal(codec.AppendLimitStatus(nil, s, at), out.Status); err != nil {
		return nil, &limiter.Error{Code: limiter.Internal, Message: "encode the status of a bucket: " + err.Error()}
	}
	if s.Degraded == 0 {
		out.Debt = uint64(s.Debt)
	}
	return out, nil
}

func (a *Admin) inspect(ctx context.Context, r limiter.Request, policyName string) (*weirv1.InspectKeyResponse, *limiter.Error) {
	found, err := a.cfg.Limiter.Inspect(ctx, r, policyName)
	if err != nil {
		return nil, problem.Of(err)
	}
	table := a.cfg.Table()
	out := &weirv1.InspectKeyResponse{PolicyVersion: uint64(found.Version)}
	for i := range found.Limits {
		bucket, err := BucketStatusOf(&found.Limits[i], found.At)
		if err != nil {
			return nil, problem.Of(err)
		}
		if owner := table.Rows[bucket.Partition].Owner; owner != ring.None && int(owner) < len(table.Members) {
			bucket.Owner = table.Members[owner].ID
		}
		out.Buckets = append(out.Buckets, bucket)
	}
	return out, nil
}

// ListMembers shows the nodes of the table.
func (a *Admin) ListMembers(context.Context, *weirv1.ListMembersRequest) (*weirv1.ListMembersResponse, error) {
	table, snapshot := a.cfg.Table(), a.cfg.Snapshot()
	members, _ := a.members(table)
	for _, m := range members {
		if a.cfg.Members != nil {
			m.SnapshotLagSeconds = a.cfg.Members.SnapshotLag(m.GetNodeId())
			m.Quarantined = a.cfg.Members.Quarantined(m.GetNodeId())
			m.Version = a.cfg.Members.Version(m.GetNodeId())
			if ahead, known := a.cfg.Members.Skew(m.GetNodeId()); known {
				m.ClockSkewSeconds = new(ahead.Round(time.Millisecond).Seconds())
			}
		}
	}
	leader, _ := a.cfg.Log.Leader()
	out := &weirv1.ListMembersResponse{
		Members: members, NodeId: a.cfg.NodeID, Leader: leader, ClusterId: a.cfg.Log.ClusterID(),
		TableEpoch: uint64(table.Epoch), PolicyVersion: uint64(snapshot.Version), PolicyHash: snapshot.Hash,
	}
	a.addQuorum(out)
	return out, nil
}

var errFixedMembers = status.Error(codes.Unimplemented, "the members of this server cannot be changed")

// DrainMember moves the partitions of a member to others.
func (a *Admin) DrainMember(ctx context.Context, in *weirv1.DrainMemberRequest) (*weirv1.DrainMemberResponse, error) {
	if a.cfg.Members == nil {
		return nil, errFixedMembers
	}
	record := a.memberRecord("members.drain", in.GetNodeId(), "leaving")
	if in.GetUndo() {
		record.Action, record.After = "members.undrain", "up"
	}
	ctx = quorum.WithSearchStart(ctx, time.Now())
	var epoch ring.Epoch
	err := a.recorded(ctx, record, func() (err error) {
		epoch, err = a.cfg.Members.Drain(ctx, in.GetNodeId(), in.GetUndo())
		return err
	})
	if err != nil {
		return nil, err
	}
	return &weirv1.DrainMemberResponse{Epoch: uint64(epoch)}, nil
}

// RemoveMember forgets a member that will not come back.
func (a *Admin) RemoveMember(ctx context.Context, in *weirv1.RemoveMemberRequest) (*weirv1.RemoveMemberResponse, error) {
	if a.cfg.Members == nil {
		return nil, errFixedMembers
	}
	ctx = quorum.WithSearchStart(ctx, time.Now())
	var epoch ring.Epoch
	err := a.recorded(ctx, a.memberRecord("members.remove", in.GetNodeId(), "none"), func() (err error) {
		epoch, err = a.cfg.Members.Remove(ctx, in.GetNodeId())
		return err
	})
	if err != nil {
		return nil, err
	}
	return &weirv1.RemoveMemberResponse{Epoch: uint64(epoch)}, nil
}

// GetTable shows which node owns which partition.
func (a *Admin) GetTable(context.Context, *weirv1.GetTableRequest) (*weirv1.GetTableResponse, error) {
	table := a.cfg.Table()
	members, rows := a.members(table)
	return &weirv1.GetTableResponse{Epoch: uint64(table.Epoch), Members: members, Rows: rows}, nil
}

// members returns a table's members, with their place in raft, and its rows.
func (a *Admin) members(table *ring.Table) ([]*weirv1.Member, []*weirv1.Row) {
	members, rows := state.TableToProto(table)
	suffrage := map[string]string{}
	servers, err := a.cfg.Log.Servers() // the list is empty if raft cannot report it
	if err == nil {
		for _, s := range servers {
			suffrage[s.ID] = "non-voter"
			if s.Voter {
				suffrage[s.ID] = "voter"
			}
		}
	}
	for _, m := range members {
		m.RaftSuffrage = "none"
		if s, ok := suffrage[m.GetNodeId()]; ok {
			m.RaftSuffrage = s
		}
		if a.cfg.Cold != nil {
			m.Cold = a.cfg.Cold(m.GetNodeId())
		}
		if a.cfg.Members == nil {
			continue
		}
		if filling, lag, known := a.cfg.Members.Replicas(m.GetNodeId()); known {
			m.Filling, m.ReplicaLagSeconds = &filling, new(lag.Seconds())
		}
	}
	return members, rows
}
