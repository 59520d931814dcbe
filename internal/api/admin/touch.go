package admin

// This file gives a client's buckets the numbers of its changed record, before its next check would.

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/attribute/reserved"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/patch"
	"github.com/weir-io/weir/internal/policy/records"
)

// changesNumbers reports whether two records of a client with the same month may give its buckets different numbers.
func changesNumbers(was, c *records.Client) bool {
	numbers := func(c *records.Client) *records.Client {
		return &records.Client{
			Tier: c.Tier, TierUntil: c.TierUntil, NextTier: c.NextTier, Start: c.Start,
			Limits: c.Limits, Overrides: c.Overrides, Grants: c.Grants, Labels: c.Labels,
		}
	}
	return len(patch.Changes(numbers(was), numbers(c))) > 0
}

// touch converts the buckets of all policies that need no other attribute than the client, and returns their ids. If the
// client's requests may choose another plan, it converts only the limits that keep their hits.
func (a *Admin) touch(ctx context.Context, was, c *records.Client) (ids map[string]bool) {
	ids = map[string]bool{}
	var unsure []string
	a.convert(ctx, c, "", func(p *policy.CompiledPolicy) bool {
		id := p.Spec().ID
		hasNewNumbers := !maps.EqualFunc(was.Limits[id], c.Limits[id], maps.Equal) || !maps.EqualFunc(was.Overrides[id], c.Overrides[id], maps.Equal)
		sure := !p.Spec().Shares || hasNewNumbers || a.namesPlan(was, c, p)
		if !sure && !ids[id] {
			unsure = append(unsure, p.Name)
		}
		ids[id] = true
		return sure
	})
	for _, name := range unsure {
		a.touchPolicy(ctx, c, name)
	}
	return ids
}

// touchPolicy converts the buckets of one policy. Of a plan that shares them, it converts only the limits that keep their hits.
func (a *Admin) touchPolicy(ctx context.Context, c *records.Client, name string) {
	a.convert(ctx, c, name, func(*policy.CompiledPolicy) bool { return true })
}

func (a *Admin) convert(ctx context.Context, c *records.Client, policyName string, choose func(*policy.CompiledPolicy) bool) {
	if a.cfg.Limiter == nil || ctx.Err() != nil {
		return
	}
	id := policy.Attribute{Key: a.cfg.Snapshot().ClientAttribute(c.Domain), Value: c.ID}
	request := limiter.Request{Domain: c.Domain, Attributes: []policy.Attribute{id}}
	_ = a.cfg.Limiter.Convert(ctx, request, policyName, choose) // if it fails, the client's next request does it
}

// namesPlan reports whether a record has or had the tier and the labels that choose among the policies with the id of p.
// Otherwise the client's requests may send them.
func (a *Admin) namesPlan(was, c *records.Client, p *policy.CompiledPolicy) bool {
	lacks := func(attribute string) bool {
		if label, ok := strings.CutPrefix(attribute, reserved.LabelPrefix); ok {
			return was.Labels[label] == "" && c.Labels[label] == ""
		}
		return attribute == reserved.Tier && was.Tier == "" && c.Tier == ""
	}
	readsRequest := func(plan *document.Policy) bool {
		return (plan.When != nil && slices.ContainsFunc(plan.When.Names(), lacks)) ||
			slices.ContainsFunc(plan.Match, func(m document.Condition) bool { return lacks(m.Attribute) })
	}
	return !slices.ContainsFunc(a.cfg.Snapshot().Policies, func(plan *policy.CompiledPolicy) bool {
		return plan.Domain == p.Domain && plan.Spec().ID == p.Spec().ID && readsRequest(plan.Spec())
	})
}
