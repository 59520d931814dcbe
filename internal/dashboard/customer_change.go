package dashboard

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/billing/terms"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy/document"
	recordpatch "github.com/weir-io/weir/internal/policy/patch"
	"github.com/weir-io/weir/internal/watch"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const changeClientCall = "PATCH /v1/clients/{domain}/{name}"

// postChange changes some fields of one client's record. It shows the customer again if that needs a confirmation, or has failed.
func postChange(ctx context.Context, q *request) (any, error) {
	domain, id := q.Query.Get("domain"), q.Query.Get("value")
	_, refused := watch.Domains(ctx, domain)
	if err := cmp.Or(refused, validSearch(id)); err != nil {
		return nil, err
	}
	if domain == "" || id == "" {
		return nil, watch.Invalid("", "the address names no client: send the form again from the customer's page")
	}
	a := accountOf(q, domain, newRevealer(q).value(domain, q.clients(domain).Attribute, id))
	patch, failure := a.patch(func(field string) string { return strings.TrimSpace(q.form.Get(field)) }, q.Date())
	if failure == nil && !q.form.Has("ask") {
		var answer *weirv1.ChangeRecordsResponse
		answer, failure = a.apply(ctx, q, patch)
		if failure != nil && errorOf(failure).Code == limiter.PermissionDenied && patch["access"] == recordpatch.Previous {
			if answer, failure = a.apply(ctx, q, fields{"access": nil}); failure == nil {
				answer.Warnings = append(answer.Warnings, "the customer is not exempt again, because an exemption needs the scope *: ask an admin")
			}
		}
		if failure == nil {
			return q.finish(a.Address(""), a.resultOf(answer, q.form))
		}
	}
	v, err := viewCustomers(ctx, q)
	if err != nil {
		return nil, err
	}
	if failure != nil {
		v.Problem = a.problem(q, failure)
	} else {
		v.Unconfirmed = a.confirmationOf(ctx, q, q.form)
	}
	return v, nil
}

// rawAmount matches an amount of a limit in the API's description of a change: that of a grant, or the count of a rate.
var rawAmount = regexp.MustCompile(`(-?\d+) of ([\w.:-]+/[\w.:-]*\w)|^(. (?:limits|overrides)\.(.+)\.rate: )(.*)`)

var rateCount = regexp.MustCompile(`[\d_]+/`)

// inUnits writes the amounts in the API's description of a change as pages do.
func (a *account) inUnits(text string) string {
	write := func(digits, limit string) string {
		n, _ := strconv.ParseInt(strings.ReplaceAll(digits, "_", ""), 10, 64) // the record is valid
		return amount(n, a.units[limit])
	}
	return rawAmount.ReplaceAllStringFunc(text, func(match string) string {
		m := rawAmount.FindStringSubmatch(match)
		if m[1] != "" {
			return write(m[1], m[2]) + " of " + m[2]
		}
		return m[3] + rateCount.ReplaceAllStringFunc(m[5], func(count string) string {
			return write(strings.TrimSuffix(count, "/"), strings.Replace(m[4], ".", "/", 1)) + "/"
		})
	})
}

// resultOf says what a form has done to the client.
func (a *account) resultOf(answer *weirv1.ChangeRecordsResponse, form url.Values) result {
	r := result{Note: "The record was like that already."}
	switch {
	case answer.GetCreated():
		r.Note = "The record was created."
	case form.Has("block"):
		r.Note = "The block was lifted."
	case len(answer.GetChanges()) > 0:
		r.Note = "The record was changed."
	}
	for _, line := range answer.GetChanges() {
		r.Details = append(r.Details, a.inUnits(line))
	}
	for _, warning := range answer.GetWarnings() {
		r.Warnings = append(r.Warnings, sentence(a.inUnits(warning)))
	}
	return r
}

// problem says why a change of the client has failed, without its id if that is a secret.
func (a *account) problem(q *request, failure error) string {
	return sentence(strings.NewReplacer("Apply policies: record 1: ", "", a.record.ID, a.ID).Replace(a.inUnits(q.refusal(failure))))
}

// A confirmation asks whether a form is to be sent again, and then takes effect.
type confirmation struct {
	Question, Action, Back string
	Form                   url.Values
}

// confirmationOf shows the amount of a valid grant or withdrawal as weir has read it.
func (a *account) confirmationOf(ctx context.Context, q *request, form url.Values) *confirmation {
	c := &confirmation{Question: "Make this change?", Action: a.Address("/change"), Back: a.Address(""), Form: maps.Clone(form)}
	c.Form.Del("ask")
	c.Form.Del(tokenField)
	if g, exists := a.record.Grants[form.Get("id")]; exists && form.Get("what") == "ungrant" {
		c.Question = fmt.Sprintf("Take grant %s back from %s? It has %s of %s.", form.Get("id"), a.Name, amount(g.Amount, a.units[g.Limit]), g.Limit)
		if at := slices.IndexFunc(a.Limits, func(l planLimit) bool { return l.countName+"/"+l.Name == g.Limit }); at >= 0 {
			c.Question += a.debtWarning(ctx, q, &a.Limits[at], g.Amount)
		}
	}
	if l, err := a.limitNamed(strings.TrimSpace(form.Get("limit"))); err == nil {
		n, _ := parseAmount(strings.TrimSpace(form.Get("amount")), l.Cost.Attribute)
		what := fmt.Sprintf("%s of %s/%s", amount(n, l.Cost.Attribute), l.Policy, l.Name)
		c.Question = fmt.Sprintf("Give %s to %s?", what, a.Name)
		if form.Get("what") == "withdraw" {
			c.Question = fmt.Sprintf("Withdraw %s from %s?%s", what, a.Name, a.debtWarning(ctx, q, l, n))
		}
	}
	return c
}

// debtWarning says what the client would owe after a withdrawal of n. It is "" if enough is left.
func (a *account) debtWarning(ctx context.Context, q *request, l *planLimit, n int64) string {
	keys, err := newKeyCollector(ctx, q, a.Domain)
	if err == nil {
		keys.add(customerKey{policy: keys.policy(a.Domain, l.Policy), key: map[string]string{a.Attribute: a.ID}})
		for _, s := range keys.limits(ctx) {
			if !s.Known || s.GetLimitName() != l.Name {
				continue
			}
			if debt := int64(s.Used) + n - int64(s.GetLimit()); debt > 0 {
				return fmt.Sprintf(" The customer has used %s, and would be %s in debt.", l.Amount(s.Used), l.Amount(uint64(debt)))
			}
			return ""
		}
	}
	return " The customer's usage is unknown, so this may leave a debt."
}

// limitNamed returns the limit POLICY/LIMIT of the client's plan.
func (a *account) limitNamed(name string) (*planLimit, error) {
	at := slices.IndexFunc(a.Limits, func(l planLimit) bool { return l.Policy+"/"+l.Name == name })
	if at < 0 {
		return nil, watch.Invalid("limit", "it is not in the customer's plan any more: choose another one")
	}
	return &a.Limits[at], nil
}

// monthOf returns the month that the fields day and zone of a form give.
func monthOf(get func(field string) string) (fields, error) {
	month := fields{"day": nil, "zone": orNull(get("zone"))}
	if text := get("day"); text != "" {
		day, err := strconv.Atoi(text)
		if err != nil || day < 1 || day > 31 {
			return nil, watch.Invalid("", "%.32q is not a day of the month: write a number from 1 to 31", text)
		}
		month["day"] = day
	}
	return month, nil
}

// apply patches the client's record, and removes the entries of lists that the form names. patch is nil if the record stays.
func (a *account) apply(ctx context.Context, q *request, patch fields) (*weirv1.ChangeRecordsResponse, error) {
	reason := strings.TrimSpace(q.form.Get("why"))
	send := func(changes ...*weirv1.RecordChange) (*weirv1.ChangeRecordsResponse, error) {
		return q.cfg.Admin.ChangeRecords(ctx, &weirv1.ChangeRecordsRequest{Changes: changes, Actor: blockActor, ChangeReason: reason})
	}
	var removals []*weirv1.RecordChange
	for _, id := range q.form["block"] {
		removals = append(removals, removal(id))
	}
	switch {
	case reason == "":
		return nil, errNoReason
	case removals != nil: // clients and lists are changed apart
		if answer, err := send(removals...); err != nil || patch == nil {
			return answer, err
		}
	case patch == nil:
		return nil, cannot("this block has ended already")
	}
	patch["domain"], patch["id"] = a.Domain, a.ID
	if !a.Stored {
		patch["id"] = a.record.ID // a record that has only the hash of a secret id does not lead to the client's counts
	}
	text, err := json.Marshal(patch)
	if err != nil {
		return nil, fmt.Errorf("encode a change: %w", err)
	}
	return send(&weirv1.RecordChange{What: &weirv1.RecordChange_ClientFields{ClientFields: text}})
}

// fields is an object of a JSON merge patch.
type fields map[string]any

// orNull returns a text, or for an empty one the value that removes a field.
func orNull(text string) any {
	if text == "" {
		return nil
	}
	return text
}

// patch returns the change that one of the forms asks for.
func (a *account) patch(get func(field string) string, now time.Time) (fields, error) {
	switch what := get("what"); what {
	case "tier":
		return fields{"tier": orNull(get("tier"))}, nil
	case "label":
		return fields{"labels": fields{get("name"): orNull(get("text"))}}, nil
	case "end":
		kind, path, _ := strings.Cut(get("term"), "/")
		name, limit, _ := strings.Cut(path, "/")
		if kind == "limits" || kind == "overrides" {
			return fields{kind: fields{name: fields{limit: nil}}}, nil
		}
	case "month":
		month, err := monthOf(get)
		return fields{"month": month}, err
	case "cancel":
		patch := fields{"tier_until": "period", "next_tier": nil, "next_access": nil}
		if get("then") == "block" {
			patch["next_access"] = "block"
		}
		return patch, nil
	case "ungrant":
		return fields{"grants": fields{get("id"): nil}}, nil
	case "uncancel":
		return fields{"tier_until": recordpatch.Previous}, nil
	case "resume":
		return fields{"tier_until": nil}, nil
	case "block":
		return fields{"access": "block"}, nil
	case "unblock":
		return a.unblocking(), nil
	case "override", "grant", "withdraw":
		l, err := a.limitNamed(get("limit"))
		if err != nil {
			return nil, err
		}
		until, err := a.endOf(get("until"), now)
		if err != nil {
			return nil, err
		}
		if what == "override" {
			return l.override(get("amount"), until)
		}
		if err := a.checkGrantID(get("id"), now); err != nil {
			return nil, err
		}
		amount, err := parseAmount(get("amount"), l.Cost.Attribute)
		if what == "withdraw" {
			amount = -amount
		}
		grant := fields{"limit": get("limit"), "amount": amount, "until": orNull(until)}
		return fields{"grants": fields{get("id"): grant}}, err
	}
	return nil, watch.Invalid("", "the form asks for no change: send it again from the customer's page")
}

// unblocking returns the change that lifts the block of the client's record, or nil if that has none.
func (a *account) unblocking() fields {
	switch {
	case a.Access != "block":
		return nil
	case a.suspended:
		return fields{"next_access": nil}
	case a.WasExempt():
		return fields{"access": recordpatch.Previous}
	}
	return fields{"access": nil}
}

// checkGrantID refuses the id of a grant that is over. The API takes that for a repeated webhook, and gives no credit.
func (a *account) checkGrantID(id string, now time.Time) error {
	g, used := a.record.Grants[id]
	if _, withdrawn := a.record.Grants[terms.Withdrawn+id]; withdrawn || (used && g.Ended(now, 0)) {
		return cannot(fmt.Sprintf("the id %.128q is that of a grant which was taken back or has ended: give another id", id))
	}
	return nil
}

// endOf returns when a day ends for the client, or "" for no day.
func (a *account) endOf(day string, now time.Time) (string, error) {
	if day == "" {
		return "", nil
	}
	start, err := time.ParseInLocation(time.DateOnly, day, a.Zone)
	end := start.AddDate(0, 0, 1)
	if err != nil || !end.After(now) {
		return "", watch.Invalid("", "%.32q is not today or a later day: write the last day as 2027-01-31", day)
	}
	return end.UTC().Format(time.RFC3339), nil
}

// override returns the change that gives a limit a multiple of the client's contract, another amount, or a whole rate.
// Without an end, it changes the contract.
func (l *planLimit) override(text, until string) (fields, error) {
	contract := l.Numbers
	_, period, _ := strings.Cut(l.Rate, "/")
	text, written, whole := strings.Cut(text, "/")
	if whole {
		period = written
	}
	kind, numbers := "limits", fields{}
	if until != "" {
		kind, numbers = "overrides", fields{"until": until, "burst": nil}
	}
	amount, err := parseAmount(text, l.Cost.Attribute)
	if multiple, ok := strings.CutSuffix(strings.ToLower(text), "x"); ok {
		factor, _ := strconv.ParseFloat(multiple, 64)
		if usable := factor > 0 && factor <= 1000; !usable || until == "" || whole {
			return nil, watch.Invalid("", "a multiple is written like 2x, is at most 1000x, and needs a last day")
		}
		scaled := func(n int64) int64 { return int64(math.Ceil(factor * float64(n))) }
		amount, err = scaled(contract.Count), nil
		if contract.Burst != 0 && contract.Burst != contract.Count {
			numbers["burst"] = fmt.Sprint(scaled(contract.Burst))
		}
	}
	if l.Numbers.Algorithm == bucket.Concurrency {
		numbers["permits"] = fmt.Sprint(amount)
	} else {
		rate := fmt.Sprintf("%d/%s", amount, period)
		if l.losesCountsWith(rate) {
			return nil, watch.Invalid("", "another period would lose what the client has used: write only the amount, which keeps the period of the quota")
		}
		numbers["rate"] = rate
	}
	// The shared id of plans outlasts a change of plan. A term under the plan's own name would hide it.
	byPolicy := fields{l.Policy: fields{l.Name: nil}}
	byPolicy[l.countName] = fields{l.Name: numbers}
	return fields{kind: byPolicy}, err
}

// losesCountsWith reports whether the limit is a quota, and a rate has another period.
func (l *planLimit) losesCountsWith(rate string) bool {
	changes := document.ReadOverrides(map[string]string{"rate": rate})
	changed, fits := changes.Apply(&l.Limit)
	return fits && bucket.IsQuota(&l.Numbers) && (changed.Calendar != l.Numbers.Calendar || changed.Period != l.Numbers.Period)
}

// accountForms are the forms of one client.
type accountForms struct {
	*account
	May  bool
	What string     // the form that is being drawn
	sent url.Values // with a form of this client that has failed
}

// FormsOf returns the forms of a client.
func (v view) FormsOf(a *account) accountForms {
	a.Tiers = tiersOf(v.request, a.Domain)
	forms := accountForms{account: a, May: v.MayIn(changeClientCall, a.Domain)}
	if v.Query.Get("domain") == a.Domain && v.Query.Get("value") == a.ID && v.Status != http.StatusOK {
		forms.sent = v.form
	}
	return forms
}

// For chooses the form to draw.
func (f accountForms) For(what string) accountForms {
	f.What = what
	return f
}

// Failed reports whether a form was sent and refused.
func (f accountForms) Failed(what string) bool { return f.sent.Get("what") == what }

// Sent returns a field of a form that has failed, and "" for other forms.
func (f accountForms) Sent(what, field string) string {
	if !f.Failed(what) {
		return ""
	}
	return f.sent.Get(field)
}
