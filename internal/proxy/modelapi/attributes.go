package modelapi

import "strconv"

// KeyAttribute has the API key of a request for a model or an MCP server.
const KeyAttribute = "api_key"

// The cost attributes of a model's calls.
const (
	CostInput  = "input"
	CostCached = "cached"
	CostOutput = "output"
)

// An Attribute is a value that the body of a request gives its check.
type Attribute struct{ Key, Value string }

// Attributes returns all attributes that a call can give. Those that it lacks are empty.
func (c *Call) Attributes() []Attribute {
	number := func(key string, n int64) Attribute { return Attribute{key, strconv.FormatInt(n, 10)} }
	return []Attribute{
		{"model", c.Model}, number("choices", c.Choices),
		number(CostInput, c.Estimate.Input), number(CostCached, c.Estimate.Cached), number(CostOutput, c.Estimate.Output),
	}
}

// Attributes returns all attributes that a message can give. Those that it lacks are empty.
func (m *Message) Attributes() []Attribute {
	return []Attribute{{"rpc_method", m.Method}, {"tool", m.Tool}}
}
