package ui

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"strings"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/watch"
	"github.com/weir-io/weir/internal/watch/label"
	"github.com/weir-io/weir/policy"
	"github.com/weir-io/weir/policy/document"
	"github.com/weir-io/weir/policy/records"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// overriding is how the client of a key can get limits of its own.
type overriding struct {
	Refusal     string
	Limits      []overriddenLimit
	FirstRecord bool // the domain has no records yet
}

// An overriddenLimit is a field of the form. Own is empty while the policy's number applies.
type overriddenLimit struct{ Name, Field, Usual, Own string }

// clientID returns the value of the attribute that names clients, or "" if the key lacks it.
func (s *subject) clientID(q *request) string { return s.value(q.cfg.Policies().ClientAttribute(s.In)) }

// record returns that of the key's client, or nil.
func (s *subject) record(q *request) *records.Client {
	if r := q.cfg.Records().GetClient(s.In, s.clientID(q)); r != nil && !r.Expired(q.cfg.Clock.Now()) {
		return r
	}
	return nil
}

func overridingOf(q *request, s *subject) (o overriding) {
	switch id := s.clientID(q); {
	case s.spec == nil || len(s.spec.Limits) == 0 || s.Domain == document.Global:
		return overriding{Refusal: "Only the limits of a domain's own policies can be overridden here."}
	case id == "":
		return overriding{Refusal: "Overrides are kept for each " + q.cfg.Policies().ClientAttribute(s.In) + ", which is not a part of this key."}
	case s.part(q.cfg.Policies().ClientAttribute(s.In)).Canon.String() != "":
		return overriding{Refusal: "The policy normalises this value, but a record has it as it is sent. Use weir clients put."}
	case label.Hashed(id):
		return overriding{Refusal: "An override needs the whole value, not its hash. Search for the value under Customers."}
	}
	var own map[string]policy.LimitFields
	if r := s.record(q); r != nil {
		own = r.Limits[s.Policy]
	}
	for _, l := range s.spec.Limits {
		field := "rate"
		if l.Numbers.Algorithm == bucket.Concurrency {
			field = "permits"
		}
		o.Limits = append(o.Limits, overriddenLimit{l.Name, field, limitWords(l), own[l.Name][field]})
	}
	o.FirstRecord = !q.cfg.Records().HasClients(s.In)
	return o
}

// overrideKey writes the numbers of the form into the client's record, and keeps the rest of that.
func overrideKey(ctx context.Context, q *request, s *subject) error {
	q.blocks.Lock()
	defer q.blocks.Unlock()
	form, o := q.r.PostForm, overridingOf(q, s)
	reason := strings.TrimSpace(form.Get("why"))
	switch {
	case o.Refusal != "":
		return cannot(o.Refusal)
	case reason == "":
		return errNoReason
	case o.FirstRecord && !form.Has("first"):
		return watch.Invalid("", "this is the first record of the domain: confirm that tiers are to come from records")
	}
	record := records.Client{Domain: s.In, ID: s.clientID(q)}
	if r := s.record(q); r != nil {
		record = *r
	}
	limits := map[string]policy.LimitFields{}
	for _, l := range o.Limits {
		fields := policy.LimitFields{}
		maps.Copy(fields, record.Limits[s.Policy][l.Name])
		if fields[l.Field] = strings.TrimSpace(form.Get("limit." + l.Name)); fields[l.Field] == "" {
			delete(fields, l.Field)
		}
		if len(fields) > 0 {
			limits[l.Name] = fields
		}
	}
	record.Limits = maps.Collect(maps.All(record.Limits))
	if record.Limits[s.Policy] = limits; len(limits) == 0 {
		delete(record.Limits, s.Policy)
	}
	text, err := json.Marshal(record)
	if err != nil {
		return fmt.Errorf("encode a record: %w", err)
	}
	_, err = q.cfg.Admin.ChangeRecords(ctx, &weirv1.ChangeRecordsRequest{
		Changes: []*weirv1.RecordChange{{What: &weirv1.RecordChange_Client{Client: text}}}, Actor: blockActor, ChangeReason: reason,
	})
	return err
}
