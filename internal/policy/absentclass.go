package policy

import (
	"slices"

	"github.com/weir-io/weir/internal/attribute/reserved"
	"github.com/weir-io/weir/internal/attribute/useragent"
	"github.com/weir-io/weir/internal/policy/when"
)

// testsSentClass reports whether a condition asks if agent.class is present, and cannot tell the derived classes
// apart. A derived class is always present, so such a condition is about the class that the request sends.
func testsSentClass(c *when.Condition) bool {
	return c.TestsPresence(reserved.AgentClass) && !slices.ContainsFunc(c.Comparisons(), func(x when.Comparison) bool {
		return x.Attribute == reserved.AgentClass && slices.Contains(useragent.Classes(), x.Text)
	})
}

// A withoutClass shows a request to a condition as if no agent.class were derived.
type withoutClass struct{ *choiceScratch }

// Attribute implements [when.Input].
func (w withoutClass) Attribute(i int) string {
	if w.guard.condition.Names()[i] == reserved.AgentClass {
		return ""
	}
	return w.choiceScratch.Attribute(i)
}

// Lookup implements [when.Input].
func (w withoutClass) Lookup(name string) string {
	if name == reserved.AgentClass {
		return ""
	}
	return w.choiceScratch.Lookup(name)
}
