package watchapi

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/internal/api/render"
	"github.com/weir-io/weir/internal/billing/ledger"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/security/audit"
	"github.com/weir-io/weir/internal/security/audit/chain"
	"github.com/weir-io/weir/internal/watch"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// GetLedger returns one page of what the keys of metered policies have used.
func (s *Service) GetLedger(ctx context.Context, in *weirv1.GetLedgerRequest) (*weirv1.GetLedgerResponse, error) {
	if err := validNames("", in.GetPolicy()); err != nil {
		return nil, err
	}
	return s.cfg.Ledger.Get(ctx, in)
}

func (g server) GetLedger(ctx context.Context, in *weirv1.GetLedgerRequest) (*weirv1.GetLedgerResponse, error) {
	return withStatus(g.s.GetLedger(ctx, in))
}

// PurgeLedger deletes the rows of some keys. The audit record names the domain and the policy, and no key.
func (s *Service) PurgeLedger(ctx context.Context, in *weirv1.PurgeLedgerRequest) (out *weirv1.PurgeLedgerResponse, err error) {
	if err := validNames("", in.GetPolicy()); err != nil {
		return nil, err
	}
	preview := proto.CloneOf(in)
	preview.DryRun = true
	out, err = s.cfg.Ledger.Purge(ctx, preview)
	if err != nil || in.GetDryRun() {
		return out, err
	}
	record := chain.Record{Action: "keys.purge", Object: in.GetDomain() + "/" + cmp.Or(in.GetPolicy(), "*")}
	err = s.cfg.Recorder.Do(ctx, record, func() (err error) {
		out, err = s.cfg.Ledger.Purge(ctx, in)
		return err
	})
	if errors.Is(err, audit.ErrUnrecorded) {
		return nil, &limiter.Error{Code: limiter.Shed, Message: err.Error()}
	}
	return out, err
}

func (g server) PurgeLedger(ctx context.Context, in *weirv1.PurgeLedgerRequest) (*weirv1.PurgeLedgerResponse, error) {
	return withStatus(g.s.PurgeLedger(ctx, in))
}

// ledgerHTTP answers GET /v1/ledger: with one page in JSON, or with all of them in CSV.
func (s *Service) ledgerHTTP(w http.ResponseWriter, r *http.Request) {
	in := &weirv1.GetLedgerRequest{}
	query, err := s.readQuery(r, in, "format")
	switch format := strings.ToLower(query.Get("format")); {
	case err != nil:
	case format == "csv":
		err = s.WriteLedgerCSV(r.Context(), w, in)
	case format == "json" || format == "":
		page, err := s.GetLedger(r.Context(), in)
		write(w, page, err)
	default:
		err = watch.Invalid("format", "%.32q is not json or csv", format)
	}
	if err != nil {
		write(w, nil, err)
	}
}

// billingHTTP answers GET /v1/billing, in JSON or in CSV.
func (s *Service) billingHTTP(w http.ResponseWriter, r *http.Request) {
	in := &weirv1.GetBillingRequest{}
	query, err := s.readQuery(r, in, "format")
	format := strings.ToLower(query.Get("format"))
	if err == nil && format != "" && format != "json" && format != "csv" {
		err = watch.Invalid("format", "%.32q is not json or csv", format)
	}
	if err == nil && query.Has("since") && in.GetSince() == "" {
		err = watch.Invalid("since", "%s", ledger.EmptySince)
	}
	if err == nil {
		err = s.WriteBilling(r.Context(), w, in, format == "csv")
	}
	if err != nil {
		write(w, nil, err)
	}
}

// WriteBilling answers with the sums of all accounts. It returns an error only if it has written nothing.
func (s *Service) WriteBilling(ctx context.Context, w http.ResponseWriter, in *weirv1.GetBillingRequest, asCSV bool) error {
	bill, err := ledger.NewBill(in)
	if err != nil {
		return err
	}
	extend := func() { _ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(pageTime)) } // if it fails, so does the write
	if err := s.FillBill(ctx, bill, extend); err != nil {
		return err
	}
	if err := bill.CheckCopies(); err != nil {
		return &limiter.Error{Code: limiter.Shed, Message: err.Error()}
	}
	if err := bill.CheckKept(); err != nil {
		return watch.Invalid("since", "%v: weir billing --since prints what is left of them", err)
	}
	all := bill.Rows()
	if !asCSV {
		write(w, all, nil)
		return nil
	}
	if lossy := all.GetLossyPeriods(); all.GetLossy() { // a remark in the file would be read as a row
		w.Header().Set("Weir-Lossy", lossy.GetFirst()+".."+lossy.GetLast())
	}
	if all.GetNextSince() != "" {
		w.Header().Set("Weir-Next-Since", all.GetNextSince())
	}
	w.Header().Set("Content-Type", "text/csv; charset=utf-8")
	w.Header().Set("Content-Disposition", `attachment; filename="billing.csv"`)
	_ = render.BillingCSV(w, all, bill.Labels) // only the connection can fail
	return nil
}

// FillBill adds all pages of the ledger to a bill, and calls beforePage before it reads each.
func (s *Service) FillBill(ctx context.Context, bill *ledger.Bill, beforePage func()) error {
	for more := true; more; more = bill.Totals.GetCursor() != "" {
		beforePage()
		page, err := s.GetLedger(ctx, bill.Totals)
		if err == nil {
			err = bill.Add(page)
		}
		if err != nil {
			return err
		}
		bill.Totals.Cursor = page.GetNextCursor()
	}
	return nil
}

// pageTime is how long one page of an export may take to be read and sent.
const pageTime = time.Minute

// WriteLedgerCSV answers with all pages as a file. It returns an error only if it has written nothing. After a later
// one it aborts the response, so that no client takes it for whole.
func (s *Service) WriteLedgerCSV(ctx context.Context, w http.ResponseWriter, in *weirv1.GetLedgerRequest) error {
	control := http.NewResponseController(w)
	in.Limit = cmp.Or(in.GetLimit(), ledger.MaxRows)
	next := func(cursor string) (*weirv1.GetLedgerResponse, error) {
		_ = control.SetWriteDeadline(time.Now().Add(pageTime)) // it fails if the connection is gone, and so does the write
		in.Cursor = cursor
		page, err := s.GetLedger(ctx, in)
		ledger.Continue(in, page)
		return page, err
	}
	first, err := next(in.GetCursor())
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", "text/csv; charset=utf-8")
	w.Header().Set("Content-Disposition", `attachment; filename="ledger.csv"`)
	if render.LedgerCSV(w, first, next) != nil {
		_ = control.Flush()
		panic(http.ErrAbortHandler)
	}
	return nil
}
