// Package applied describes a domain's policies, and those that applied to a request, so that a client can go on counting by
// itself. The types are those of GetRulesResponse and Description in weir/v1/limiter.proto, which explains each field.
// The package is pure.
package applied

import "sync"

// A Description lists the enforcing policies of one verdict.
type Description struct {
	Policies        []Policy `json:"policies"`
	Rules           uint64   `json:"rules,omitempty"`
	ClientAttribute string   `json:"client_attribute,omitempty"`
	Tier            *string  `json:"tier,omitempty"`
}

// Rules are all policies that apply in one domain. They must not be changed.
type Rules struct {
	Domain          string            `json:"domain"`
	Tag             uint64            `json:"tag"`
	Unchanged       bool              `json:"unchanged,omitempty"`
	Policies        []Policy          `json:"policies,omitempty"`
	ClientAttribute string            `json:"client_attribute,omitempty"`
	Sources         map[string]string `json:"sources,omitempty"`
	ReportBy        []string          `json:"report_by,omitempty"`
	Omitted         uint32            `json:"omitted,omitempty"`
}

// A Policy is one policy, or the record or list that allowed or blocked the request.
type Policy struct {
	*Shared
	Limits []Limit `json:"limits,omitempty"`
}

// Shared is the part of a Policy that many verdicts have in common. It must not be changed.
type Shared struct {
	Scope
	// Proto and JSON hold the encodings of Scope.
	Proto, JSON Encoding `json:"-"`
}

// An Encoding holds bytes that are computed at their first use. It is safe for concurrent use.
type Encoding struct {
	once  sync.Once
	bytes []byte
}

// Get returns the result of the first call of encode.
func (e *Encoding) Get(encode func() []byte) []byte {
	e.once.Do(func() { e.bytes = encode() })
	return e.bytes
}

// A Scope says to which requests a policy applies, and by which key it counts them.
type Scope struct {
	Name       string            `json:"name"`
	Group      string            `json:"group,omitempty"`
	Rank       uint32            `json:"rank,omitempty"`
	Key        []string          `json:"key,omitempty"`
	Normalized bool              `json:"normalized,omitempty"`
	Match      map[string]string `json:"match,omitempty"`
	Partial    bool              `json:"partial,omitempty"`
	DependsOn  []string          `json:"depends_on,omitempty"`
	Access     string            `json:"access,omitempty"`
	Steps      map[string]string `json:"steps,omitempty"`
	Routes     []Route           `json:"routes,omitempty"`
	Exact      bool              `json:"exact,omitempty"`
	FailMode   string            `json:"fail_mode,omitempty"`
	Response   *Response         `json:"response,omitempty"`
	Assume     bool              `json:"assume,omitempty"`
	AssumeIf   map[string]bool   `json:"assume_if,omitempty"`
	Preference uint32            `json:"preference,omitempty"`
	From       int64             `json:"from,omitempty"`
	Until      int64             `json:"until,omitempty"`
	Shadow     bool              `json:"shadow,omitempty"`
	Templates  map[string]string `json:"templates,omitempty"`
}

// A Response is the HTTP response to a policy's denials.
type Response struct {
	Status      uint32            `json:"status,omitempty"`
	ContentType string            `json:"content_type,omitempty"`
	Body        string            `json:"body,omitempty"`
	Headers     map[string]string `json:"headers,omitempty"`
}

// A Route stands for the routes of a policy that share a method and a rank.
type Route struct {
	Method string `json:"method,omitempty"`
	Path   string `json:"path"`
	Rank   uint32 `json:"rank,omitempty"`
}

// A Limit is one limit of a policy.
type Limit struct {
	Place     uint32             `json:"place"`
	Limit     uint64             `json:"limit"`
	Window    float64            `json:"window"` // seconds
	Prepaid   bool               `json:"prepaid,omitempty"`
	FixedCost *uint64            `json:"fixed_cost,omitempty"`
	Weights   map[string]float64 `json:"weights,omitempty"`
	Metered   bool               `json:"metered,omitempty"`
	Name      string             `json:"name,omitempty"`
	Algorithm string             `json:"algorithm,omitempty"`
	TTL       float64            `json:"ttl,omitempty"`
}

// A Buffer holds the descriptions of a batch of verdicts, so that they need no allocation. The zero Buffer is ready.
type Buffer struct {
	descriptions []Description
	policies     []Policy
	limits       []Limit
}

// maxKept is the most policies whose memory a Buffer keeps.
const maxKept = 1 << 14

// Reset invalidates all descriptions. It keeps their memory unless that is large.
func (b *Buffer) Reset() {
	if max(cap(b.policies), cap(b.limits)) > maxKept {
		*b = Buffer{}
	}
	b.descriptions, b.policies, b.limits = b.descriptions[:0], b.policies[:0], b.limits[:0]
}

// Add returns a new description with a copy of policies.
func (b *Buffer) Add(policies []Policy) *Description {
	first := len(b.policies)
	b.policies = append(b.policies, policies...)
	b.descriptions = append(b.descriptions, Description{Policies: b.policies[first:len(b.policies):len(b.policies)]})
	return &b.descriptions[len(b.descriptions)-1]
}

// Limits returns room for n limits.
func (b *Buffer) Limits(n int) []Limit {
	first := len(b.limits)
	b.limits = append(b.limits, make([]Limit, n)...)
	return b.limits[first:len(b.limits):len(b.limits)]
}
