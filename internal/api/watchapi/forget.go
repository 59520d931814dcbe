package watchapi

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/attribute/credential"
	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/base/fanout"
	"github.com/weir-io/weir/internal/billing/ledger"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/security/audit"
	"github.com/weir-io/weir/internal/security/audit/chain"
	"github.com/weir-io/weir/internal/watch"
	"github.com/weir-io/weir/policystore"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// forgetTopic is answered with the number of entries that a member has erased.
var forgetTopic = fanout.LegacyTopic("watch.forget", fanout.JSON[forgetting](), fanout.JSON[uint32]())

// A forgetting is what members are asked to erase.
type forgetting struct {
	Domains          []string // nil = all
	Attribute, Value string
}

// Forget has all members erase a value. The audit record names the attribute, and not the value.
func (s *Service) Forget(ctx context.Context, in *weirv1.ForgetRequest) (out *weirv1.ForgetResponse, _ error) {
	domains, err := watch.Domains(ctx, in.GetDomain())
	switch {
	case err != nil:
		return nil, err
	case !bounds.IsName(in.GetAttribute()):
		return nil, watch.Invalid("attribute", "%.80q is not a name: use %s", in.GetAttribute(), bounds.NameRule)
	case in.GetValue() == "" || len(in.GetValue()) > bounds.MaxValue:
		return nil, watch.Invalid("value", "has %d bytes: give 1 to %d", len(in.GetValue()), bounds.MaxValue)
	}
	if err := validNames(in.GetDomain(), ""); err != nil {
		return nil, err
	}
	if in, err = s.withoutDigest(domains, in); err != nil {
		return nil, err
	}
	record := chain.Record{Action: "keys.forget", Object: cmp.Or(strings.Join(domains, ","), "*") + "/" + in.GetAttribute()}
	err = s.cfg.Recorder.Do(ctx, record, func() error {
		bills, unread := s.billsOf(ctx, domains, in.GetAttribute()+"="+in.GetValue())
		erased, err := watch.Ask(ctx, s.asker, forgetTopic, forgetting{domains, in.GetAttribute(), in.GetValue()})
		if err != nil {
			return err
		}
		out = &weirv1.ForgetResponse{Nodes: erased.Nodes, Missing: erased.Missing, Bills: bills, UnreadDomains: unread}
		for _, n := range erased.Of {
			out.Erased += uint64(n)
		}
		return s.forgetLabels(ctx, domains, in)
	})
	if errors.Is(err, audit.ErrUnrecorded) {
		return nil, &limiter.Error{Code: limiter.Shed, Message: err.Error()}
	}
	return out, err
}

// withoutDigest returns a request that has the label of a client in place of the digest of its id, which no statistics have.
func (s *Service) withoutDigest(domains []string, in *weirv1.ForgetRequest) (*weirv1.ForgetRequest, error) {
	if !credential.IsDigest(in.GetValue()) {
		return in, nil
	}
	for _, c := range s.cfg.Ledger.Named(domains, in.GetAttribute(), in.GetValue()) {
		if label := c.Aliases().Label(); label != "" {
			return &weirv1.ForgetRequest{Domain: in.GetDomain(), Attribute: in.GetAttribute(), Value: label}, nil
		}
	}
	return nil, watch.Invalid("value", "is a digest, and no client's record was written with its secret: give the secret itself")
}

// billsTimeout bounds the reading of a key's bills, so that it cannot prevent the erasure.
const billsTimeout = 3 * time.Second

// billsOf returns the rows of a key for its last closed and its open period, in some domains or with nil in all. unread
// has the domains of which a part of the ledger is out of reach.
func (s *Service) billsOf(ctx context.Context, domains []string, key string) (bills map[string]*weirv1.Billing, unread []string) {
	limit := billsTimeout
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline)/3)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	attribute, _, _ := strings.Cut(key, "=")
	named := func(part document.KeyPart) bool { return part.Attribute == attribute }
	metered := map[string]bool{}
	for _, p := range s.cfg.Policies().Policies {
		if p.Spec().Meter != nil && slices.ContainsFunc(p.Spec().Key, named) && (domains == nil || slices.Contains(domains, p.Domain)) {
			metered[p.Domain] = true
		}
	}
	bills = map[string]*weirv1.Billing{}
	for _, domain := range slices.Sorted(maps.Keys(metered)) {
		rows, err := s.recentRows(ctx, domain, key)
		if err != nil {
			unread = append(unread, domain)
		}
		if len(rows) > 0 {
			bills[domain] = &weirv1.Billing{Rows: rows}
		}
	}
	return bills, unread
}

// maxForgottenRows bounds the rows of a domain in the response to an erasure.
const maxForgottenRows = 1000

// recentRows returns the rows of a key for its last closed and its open period, and an error if there may be more.
func (s *Service) recentRows(ctx context.Context, domain, key string) (rows []*weirv1.BillingRow, _ error) {
	for _, period := range []string{ledger.Closed, "current"} {
		bill, err := ledger.NewBill(&weirv1.GetBillingRequest{Domain: domain, Period: period, Key: key})
		if err == nil {
			err = s.FillBill(ctx, bill, func() {})
		}
		if err != nil {
			return rows, err
		}
		rows = append(rows, bill.Rows().GetRows()...)
		if len(rows) > maxForgottenRows {
			return rows[:maxForgottenRows], errors.New("too many rows")
		}
	}
	return rows, nil
}

// forgetLabels erases the labels in the history of the clients that a request names.
func (s *Service) forgetLabels(ctx context.Context, domains []string, in *weirv1.ForgetRequest) error {
	var change policystore.Change
	for _, c := range s.cfg.Ledger.Named(domains, in.GetAttribute(), in.GetValue()) {
		if c.WithoutPastLabels(s.cfg.Clock.Now()) != nil {
			name := &weirv1.RecordName{Domain: c.Domain, Name: c.ID}
			change.Records = append(change.Records, &weirv1.RecordChange{What: &weirv1.RecordChange_ForgetLabels{ForgetLabels: name}})
		}
	}
	if len(change.Records) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, forgetTimeout)
	defer cancel()
	if _, err := s.cfg.Log.Apply(ctx, change); err != nil {
		return &limiter.Error{Code: limiter.Shed, Message: "the client's earlier labels are not erased yet: try again: " + err.Error()}
	}
	return nil
}

// forgetTimeout bounds that change, which may wait for an election.
const forgetTimeout = 30 * time.Second

// Erasures returns a number that grows whenever this node has erased a value. Rows that were read before may still show it.
func (s *Service) Erasures() uint64 { return s.erasures.Load() }

// answerForget erases a value at this node. The value may be plain text, or a label as it is shown.
func (s *Service) answerForget(_ context.Context, q forgetting) (uint32, error) {
	defer s.erasures.Add(1)
	if addr, ok := httpattr.ParseAddr(q.Value); ok && q.Attribute == "client_ip" {
		q.Value = addr.String() // as checks spell it
	}
	var failed error
	erased := 0
	for _, label := range slices.Compact(append([]string{q.Value}, s.Forms(q.Attribute, q.Value)...)) {
		names, err := s.cfg.Ledger.Forget(q.Domains, q.Attribute, label)
		erased, failed = erased+names, cmp.Or(failed, err)
		if s.cfg.Usage == nil {
			continue
		}
		erased += s.cfg.Usage.Forget(q.Domains, q.Attribute, label) + s.cfg.Violations.Forget(q.Domains, q.Attribute, label)
		if s.cfg.Incidents != nil {
			erased += s.cfg.Incidents.Forget(q.Domains, q.Attribute, label)
		}
	}
	return uint32(erased), failed
}
