package body

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/file/strictjson"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// MaxKey is the most bytes of a Key: all attributes at their longest, with every byte escaped.
const MaxKey = 512 << 10

// A Key names the buckets that a request would charge.
type Key struct {
	Domain     string     `json:"domain"`
	Attributes attributes `json:"attributes"`
	Policy     string     `json:"policy"` // whether or not it matches; "" = those that apply
	Force      bool       `json:"force"`  // a reset includes prepaid balances
}

// attributes are a JSON object, whose values are read as those of a check are. A name that comes twice is kept twice, for the limiter to refuse.
type attributes []*weirv1.Attribute

// UnmarshalJSON stops at the first attribute too many.
func (a *attributes) UnmarshalJSON(b []byte) error {
	if strictjson.IsEmptyList(b) {
		return nil
	}
	d := json.NewDecoder(bytes.NewReader(b))
	if open, err := d.Token(); err != nil || open != nil && open != json.Delim('{') {
		return errors.New(`attributes is not an object: write it as {"user": "ann"}`)
	}
	for d.More() {
		if len(*a) == bounds.MaxAttributes {
			return fmt.Errorf("a request has at most %d attributes", bounds.MaxAttributes)
		}
		token, err := d.Token()
		name, _ := token.(string)
		var value *strictjson.Scalar
		if err != nil || d.Decode(&value) != nil {
			return fmt.Errorf("the value of attribute %.64q is not a string, a number or a boolean: send one value, or null for none", name)
		}
		if value != nil {
			*a = append(*a, &weirv1.Attribute{Key: name, Value: string(*value)})
		}
	}
	return nil
}

// An Inspection is what the buckets of a key say.
type Inspection struct {
	Buckets       []Bucket `json:"buckets"`
	PolicyVersion uint64   `json:"policy_version"`
}

// A Bucket is what one limit says of a key, and where it is counted.
type Bucket struct {
	Limit
	Partition uint32 `json:"partition"`
	Owner     string `json:"owner"`
	// Debt is what the key has used beyond the limit.
	Debt uint64 `json:"debt,omitempty"`
}

// OfInspection returns the body of an inspection.
func OfInspection(r *weirv1.InspectKeyResponse) Inspection {
	out := Inspection{Buckets: make([]Bucket, 0, len(r.GetBuckets())), PolicyVersion: r.GetPolicyVersion()}
	for _, b := range r.GetBuckets() {
		out.Buckets = append(out.Buckets, Bucket{OfLimit(b.GetStatus()), b.GetPartition(), b.GetOwner(), b.GetDebt()})
	}
	return out
}

// A Reset names the limits whose buckets were reset.
type Reset struct {
	Limits []LimitName `json:"limits"`
	// UnreachedRegions did not confirm the reset of a global policy.
	UnreachedRegions []string `json:"unreached_regions,omitempty"`
}

// A LimitName names one limit of one policy.
type LimitName struct {
	Policy    string `json:"policy"`
	LimitName string `json:"limit_name"`
}
