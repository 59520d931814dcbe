package httpapi

import (
	"encoding/json"
	"strconv"

	"github.com/weir-io/weir/internal/policy/applied"
)

// appendDescription appends a description as encoding/json does. The scope of a policy is encoded once, and then copied.
func appendDescription(b []byte, d *applied.Description) []byte {
	b = append(b, `{"policies":[`...)
	for i, p := range d.Policies {
		if i > 0 {
			b = append(b, ',')
		}
		scope := p.JSON.Get(func() []byte {
			text, _ := json.Marshal(&p.Scope) // it has no value that could fail
			return text
		})
		b = append(b, scope[:len(scope)-len("}")]...)
		before := `,"limits":[`
		for j := range p.Limits {
			b, before = appendAppliedLimit(append(b, before...), &p.Limits[j]), ","
		}
		if len(p.Limits) > 0 {
			b = append(b, ']')
		}
		b = append(b, '}')
	}
	b = strconv.AppendUint(append(b, `],"rules":`...), d.Rules, 10)
	if d.ClientAttribute != "" {
		b = appendString(append(b, `,"client_attribute":`...), d.ClientAttribute)
	}
	if d.Tier != nil {
		b = appendString(append(b, `,"tier":`...), *d.Tier)
	}
	return append(b, '}')
}

func appendAppliedLimit(b []byte, l *applied.Limit) []byte {
	b = strconv.AppendUint(append(b, `{"place":`...), uint64(l.Place), 10)
	b = strconv.AppendUint(append(b, `,"limit":`...), l.Limit, 10)
	b = strconv.AppendFloat(append(b, `,"window":`...), l.Window, 'f', -1, 64)
	if l.Prepaid {
		b = append(b, `,"prepaid":true`...)
	}
	if l.FixedCost != nil {
		b = strconv.AppendUint(append(b, `,"fixed_cost":`...), *l.FixedCost, 10)
	}
	if len(l.Weights) > 0 {
		weights, _ := json.Marshal(l.Weights) // its numbers are finite
		b = append(append(b, `,"weights":`...), weights...)
	}
	if l.Metered {
		b = append(b, `,"metered":true`...)
	}
	return append(b, '}')
}
