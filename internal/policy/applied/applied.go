// Package applied describes the policies that applied to a request, so that a client can go on counting by itself.
// The types are those of Description in weir/v1/limiter.proto, which explains each field. The package is pure.
package applied

// A Description lists the enforcing policies of one verdict.
type Description struct {
	Policies []Policy `json:"policies"`
}

// A Policy is one policy, or the record or list that allowed or blocked the request.
type Policy struct {
	Name       string            `json:"name"`
	Group      string            `json:"group,omitempty"`
	Rank       uint32            `json:"rank,omitempty"`
	Key        []string          `json:"key,omitempty"`
	Normalized bool              `json:"normalized,omitempty"`
	Match      map[string]string `json:"match,omitempty"`
	Partial    bool              `json:"partial,omitempty"`
	DependsOn  []string          `json:"depends_on,omitempty"`
	Access     string            `json:"access,omitempty"`
	Limits     []Limit           `json:"limits,omitempty"`
	Steps      map[string]string `json:"steps,omitempty"`
	Routes     []Route           `json:"routes,omitempty"`
	Exact      bool              `json:"exact,omitempty"`
	FailMode   string            `json:"fail_mode,omitempty"`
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
}
