package body

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/weir-io/weir/bounds"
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

// attributes are a JSON object of texts. A name that comes twice is kept twice, for the limiter to refuse.
type attributes []*weirv1.Attribute

// UnmarshalJSON stops at the first attribute too many.
func (a *attributes) UnmarshalJSON(b []byte) error {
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
		attribute := &weirv1.Attribute{Key: name}
		if err != nil || d.Decode(&attribute.Value) != nil {
			return fmt.Errorf("the value of attribute %.64q is not a text: put it in quotes", name)
		}
		*a = append(*a, attribute)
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
}

// OfInspection returns the body of an inspection.
func OfInspection(r *weirv1.InspectKeyResponse) Inspection {
	out := Inspection{Buckets: make([]Bucket, 0, len(r.GetBuckets())), PolicyVersion: r.GetPolicyVersion()}
	for _, b := range r.GetBuckets() {
		out.Buckets = append(out.Buckets, Bucket{OfLimit(b.GetStatus()), b.GetPartition(), b.GetOwner()})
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
