package tap

import (
	"github.com/zeebo/xxh3"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/urlpath"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/watch/label"
)

// Blocked returns the attribute by which a list or a client's record has blocked the check. That attribute is the check's
// key, and hash stands for its value in that list or record.
func (c *Check) Blocked() (attribute string, hash bucket.Hash) {
	domain, by, facts := c.Request.Domain, c.Verdict.By, &c.view.Facts
	attribute = "client_ip"
	if by == "client" {
		attribute = c.view.Policies.ClientAttribute(domain)
	} else if facts.Records != nil {
		for _, request := range [...]policy.Values{values{c}, strippedValues{c}} {
			if l := facts.Records.ListAccess(domain, request, facts.Date()); l != nil && l.By == by {
				attribute = l.Attribute
				break
			}
		}
	}
	h := xxh3.Hash128Seed(c.Value(attribute), xxh3.HashStringSeed(by, xxh3.HashString(domain)))
	return attribute, bucket.Hash{Hi: h.Hi, Lo: h.Lo}
}

// KeyOf returns the label of a key that has one attribute of the check.
func (c *Check) KeyOf(attribute string) label.Set {
	raw := c.Raw(attribute)
	c.text = c.text[:0]
	c.add(attribute, raw)
	return c.text
}

// values lets lists read a check.
type values struct{ check *Check }

func (v values) Value(attribute string) string { return v.check.Raw(attribute) }

// strippedValues lets lists read a check without the parameters of its path.
type strippedValues values

func (v strippedValues) Value(attribute string) string {
	if attribute == httpattr.NamePath {
		return urlpath.WithoutParameters(v.check.Raw(attribute))
	}
	return v.check.Raw(attribute)
}
