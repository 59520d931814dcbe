package tap

import (
	"github.com/weir-io/weir/internal/attribute/credential"
	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/watch/label"
)

// inlineName is the name that the name of a limit which a request brought along has in its key.
const inlineName = "name"

// A Check is one request and its verdict. The labels that it returns are valid until the next call of one of
// its methods. If the verdict is an error, the request may be invalid, and has no labels.
type Check struct {
	Request *limiter.Request
	Verdict *limiter.Verdict

	view   *View
	names  *label.Namer
	reader policy.Reader
	loaded bool // reader has Request
	text   label.Set
}

// Raw returns the value of an attribute as policies see it, "" if it is absent. It must not be kept or shown.
func (c *Check) Raw(attribute string) string {
	if c.Verdict.Err != nil {
		return ""
	}
	return c.read().Value(attribute)
}

// Impostor reports what [policy.Reader.Impostor] does.
func (c *Check) Impostor() bool { return c.Verdict.Err == nil && c.read().Impostor() }

// Value returns the label of an attribute, empty if it is absent.
func (c *Check) Value(attribute string) []byte {
	raw := c.Raw(attribute)
	if raw == "" {
		return nil
	}
	c.text = c.finish(attribute, append(c.text[:0], raw...), 0)
	return c.text
}

// Attributes returns the labels of the watched attributes that the request has.
func (c *Check) Attributes() label.Set {
	c.text = c.text[:0]
	for _, name := range c.names.Attributes() {
		if raw := c.Raw(name); raw != "" {
			c.add(name, raw)
		}
	}
	return c.text
}

// Key returns the labels of the key under which one of the verdict's limits has counted the request.
func (c *Check) Key(s *limiter.LimitStatus) label.Set {
	c.text = c.text[:0]
	spec := s.Policy.Spec()
	if spec == nil {
		open, from := c.text.Begin(label.InlineKey)
		c.text = label.Set(c.names.AppendInlineKey(c.view.Policies, open, c.Request.Inline.Key)).End(from)
		c.add(inlineName, c.Request.Inline.Name)
		return c.text
	}
	for i := range spec.Key {
		part := &spec.Key[i]
		if part.Source() == httpattr.NamePath {
			c.read().SelectReading(s.Policy, s.Hash)
		}
		open, from := c.text.Begin(part.Attribute)
		c.text = c.finish(part.Attribute, c.read().AppendPart(open, part), from).End(from)
	}
	return c.text
}

func (c *Check) add(name, raw string) {
	open, from := c.text.Begin(name)
	c.text = c.finish(name, append(open, raw...), from).End(from)
}

// finish replaces the value b[from:] of one of the request's attributes by its label.
func (c *Check) finish(attribute string, b []byte, from int) label.Set {
	return c.names.Finish(c.view.Policies, c.Raw(credential.Attribute), attribute, b, from)
}

func (c *Check) read() *policy.Reader {
	if !c.loaded {
		c.reader.Load(c.view.Policies, c.view.Facts, c.Request.Domain, c.Request.Attributes)
		c.loaded = true
	}
	return &c.reader
}

// drop lets go of the batch.
func (c *Check) drop() {
	if c.Request != nil {
		c.Request, c.Verdict = nil, nil
		c.reader.Drop()
	}
}
