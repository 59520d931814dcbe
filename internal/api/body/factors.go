package body

import weirv1 "github.com/weir-io/weir/proto/weir/v1"

// Factors are the factors of adaptive limits on one node.
type Factors struct {
	Round      uint64   `json:"round"`
	Factors    []Factor `json:"factors"`
	NextCursor string   `json:"next_cursor,omitempty"`
}

// A Factor scales the limits that follow one signal.
type Factor struct {
	Domain  string  `json:"domain"`
	Signal  string  `json:"signal"`
	Control string  `json:"control"`
	Factor  float64 `json:"factor"` // 1 = as written
	State   string  `json:"state"`
	Latency float64 `json:"latency"` // in seconds
	Errors  float64 `json:"errors"`  // a fraction
	CPU     float64 `json:"cpu"`     // a fraction
}

// OfFactors returns the body of a list of factors.
func OfFactors(r *weirv1.ListFactorsResponse) Factors {
	all := Factors{Round: r.GetRound(), Factors: []Factor{}}
	for _, f := range r.GetFactors() {
		all.Factors = append(all.Factors, Factor{
			Domain: f.GetDomain(), Signal: f.GetSignal(), Control: f.GetControl(), Factor: f.GetFactor(),
			State: f.GetState(), Latency: f.GetLatency(), Errors: f.GetErrors(), CPU: f.GetCpu(),
		})
	}
	return all
}
