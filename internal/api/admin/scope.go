package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/internal/attack/respond"
	"github.com/weir-io/weir/internal/file/filetext"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/patch"
	"github.com/weir-io/weir/internal/security/auth"
	"github.com/weir-io/weir/policystore"
	"github.com/weir-io/weir/policystore/state"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// visible returns a function that reports whether the caller may see a domain. Lists leave out the others.
func visible(ctx context.Context) func(domain string) bool {
	caller := auth.CallerOf(ctx)
	return func(domain string) bool { return !caller.Limited() || caller.Scope.Covers(domain) }
}

// listed is visible for a list that may be asked for one domain. It is an error if that is not the caller's.
func listed(ctx context.Context, asked string) (func(domain string) bool, *limiter.Error) {
	if asked == "" {
		return visible(ctx), nil
	}
	return func(domain string) bool { return domain == asked }, confineAll(ctx, asked)
}

// confine returns the domain that the caller of ctx means, or why it may not use it.
func confine(ctx context.Context, domain string) (string, *limiter.Error) {
	return limiter.Confine(auth.CallerOf(ctx), domain)
}

// confineAll returns the refusal of the first domain that is not the caller's.
func confineAll(ctx context.Context, domains ...string) *limiter.Error {
	for _, domain := range domains {
		if domain == "" && auth.CallerOf(ctx).Limited() {
			domain = auth.AllDomains // only a request may leave its domain out
		}
		if _, refused := confine(ctx, domain); refused != nil {
			return refused
		}
	}
	return nil
}

// confineDocuments refuses documents of domains that are not the caller's. It fills in the domain of each, to
// which the leader then holds the text.
func confineDocuments(ctx context.Context, docs []policystore.Document) *limiter.Error {
	if !auth.CallerOf(ctx).Limited() {
		return nil
	}
	for i := range docs {
		d := &docs[i]
		if d.Domain == "" {
			parsed, err := document.Parse(d.File, []byte(d.Text))
			if err != nil {
				return changeError(ctx, err)
			}
			d.Domain = parsed.Domain
		}
		if refused := confineAll(ctx, d.Domain); refused != nil {
			return refused
		}
	}
	return nil
}

// confineSources is confineDocuments for texts that may hold several documents. It leaves faults to the caller.
func confineSources(ctx context.Context, sources []document.Source) *limiter.Error {
	if !auth.CallerOf(ctx).Limited() {
		return nil
	}
	docs, _ := document.Load(sources)
	for _, d := range docs {
		if refused := confineAll(ctx, d.Domain); refused != nil {
			return refused
		}
	}
	return nil
}

// confineRecords refuses changes of records in domains that are not the caller's. It skips a record whose
// domain cannot be read, unless the records are normalized.
func confineRecords(ctx context.Context, changes []*weirv1.RecordChange, normalized bool) *limiter.Error {
	if !auth.CallerOf(ctx).Limited() {
		return nil
	}
	for _, change := range changes {
		if domain := domainOfRecord(change); domain != "" || normalized && change.GetWhat() != nil {
			if refused := confineAll(ctx, domain); refused != nil {
				return refused
			}
		}
	}
	return nil
}

// confineLookup returns a request for records with the domain that its caller means.
func confineLookup(ctx context.Context, in *weirv1.GetRecordsRequest) (*weirv1.GetRecordsRequest, *limiter.Error) {
	domain, refused := confine(ctx, in.GetDomain())
	if refused == nil && domain != in.GetDomain() {
		in = proto.CloneOf(in)
		in.Domain = domain
	}
	return in, refused
}

// domainOfRecord returns the domain of a change of records, "" if it names none.
func domainOfRecord(change *weirv1.RecordChange) string {
	var text []byte
	switch what := change.GetWhat().(type) {
	case *weirv1.RecordChange_Client:
		text = what.Client
	case *weirv1.RecordChange_ClientFields:
		_, of, _ := patch.Parse(what.ClientFields)
		return of.Domain
	case *weirv1.RecordChange_List:
		text = what.List
	case *weirv1.RecordChange_RemoveClient:
		return what.RemoveClient.GetDomain()
	case *weirv1.RecordChange_ForgetLabels:
		return what.ForgetLabels.GetDomain()
	case *weirv1.RecordChange_RemoveList:
		return what.RemoveList.GetDomain()
	case *weirv1.RecordChange_Entries:
		return what.Entries.GetList().GetDomain()
	}
	var record struct{ Domain string }
	if json.Unmarshal(filetext.Decode(text), &record) != nil {
		return ""
	}
	return record.Domain
}

// confineEmergency refuses to start or end an emergency that has a domain which is not the caller's.
func (a *Admin) confineEmergency(ctx context.Context, change *weirv1.ChangeEmergency) *limiter.Error {
	if !auth.CallerOf(ctx).Limited() {
		return nil
	}
	if change.GetForNanos() == 0 {
		now := new(a.cfg.Limiter.Facts()).Date()
		for _, stored := range a.cfg.Policies.State().Emergencies {
			if e := stored.GetEmergency(); e.GetName() == change.GetName() && e.GetUntilNanos() > now {
				return confineAll(ctx, e.GetDomains()...)
			}
		}
		// The leader is not asked: if this node lags, it may have one of that name in any domain.
		return &limiter.Error{Code: limiter.NotFound,
			Message: fmt.Sprintf("emergency %.64q does not run: `weir policy emergency list` shows those that do", change.GetName())}
	}
	if respond.IsResponse(change.GetName()) { // it could take the name that another domain's response needs
		return &limiter.Error{Code: limiter.InvalidArgument, Field: "name",
			Message: "is reserved for the response to an incident: choose another, or use `weir security apply`"}
	}
	var domains []string
	for _, d := range change.GetDocuments() {
		domains = append(domains, d.GetDomain())
	}
	for _, target := range change.GetBypass() {
		domain, _, _ := strings.Cut(target, "/")
		domains = append(domains, domain)
	}
	return confineAll(ctx, domains...)
}

// kept returns a copy of items with those that keep accepts.
func kept[T any](items []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(items), func(item T) bool { return !keep(item) })
}

// ownPart returns what the caller may see of a change, nil for nothing.
func ownPart(r *state.Revision, sees func(string) bool) *state.Revision {
	if sees(auth.AllDomains) {
		return r
	}
	own := *r
	if own.Domains = kept(r.Domains, sees); len(own.Domains) == 0 {
		return nil
	}
	if len(own.Domains) < len(r.Domains) {
		own.Plan = kept(r.Plan, func(line string) bool {
			before, _, named := strings.Cut(line, "/") // "~ shop/gold: …" or "- client shop/acme"
			return named && sees(before[strings.LastIndexByte(before, ' ')+1:])
		})
	}
	return &own
}

// ownEmergency returns what the caller may see of an emergency, nil for nothing.
func ownEmergency(e *weirv1.Emergency, sees func(string) bool) *weirv1.Emergency {
	own := kept(e.GetDomains(), sees)
	if len(own) == len(e.GetDomains()) {
		return e
	}
	if len(own) == 0 {
		return nil
	}
	e = proto.CloneOf(e)
	e.Domains, e.Bypass = own, kept(e.GetBypass(), func(target string) bool {
		domain, _, _ := strings.Cut(target, "/")
		return sees(domain)
	})
	return e
}
