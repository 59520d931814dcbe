package watchapi

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/bounds"
	"github.com/weir-io/weir/httpattr"
	"github.com/weir-io/weir/internal/base/ask"
	"github.com/weir-io/weir/internal/security/audit"
	"github.com/weir-io/weir/internal/security/audit/chain"
	"github.com/weir-io/weir/internal/watch"
	"github.com/weir-io/weir/limiter"
	"github.com/weir-io/weir/policystore"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// forgetTopic is answered with the number of entries that a member has erased.
var forgetTopic = ask.LegacyTopic("watch.forget", ask.JSON[forgetting](), ask.JSON[uint32]())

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
	record := chain.Record{Action: "keys.forget", Object: cmp.Or(strings.Join(domains, ","), "*") + "/" + in.GetAttribute()}
	err = s.cfg.Recorder.Do(ctx, record, func() error {
		erased, err := watch.Ask(ctx, s.asker, forgetTopic, forgetting{domains, in.GetAttribute(), in.GetValue()})
		if err != nil {
			return err
		}
		out = &weirv1.ForgetResponse{Nodes: erased.Nodes, Missing: erased.Missing}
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

// answerForget erases a value at this node. The value may be plain text, or a label as it is shown.
func (s *Service) answerForget(_ context.Context, q forgetting) (uint32, error) {
	if addr, ok := httpattr.ParseAddr(q.Value); ok && q.Attribute == "client_ip" {
		q.Value = addr.String() // as checks spell it
	}
	var failed error
	erased := 0
	for _, label := range slices.Compact([]string{q.Value, s.cfg.Namer.Value(s.cfg.Policies(), q.Attribute, q.Value)}) {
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
