package httpapi

import (
	"encoding/json"
	"strconv"
	"strings"

	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/file/strictjson"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy"
)

// attributes appends the attributes of a check to all. It leaves out those that are null.
func (r *reader) attributes(all []policy.Attribute) ([]policy.Attribute, *limiter.Error) {
	err := r.object("attributes", func(name string) *limiter.Error {
		for _, a := range all {
			if a.Key == name {
				return bad("attributes."+name, "is there twice: send each attribute once")
			}
		}
		if r.skipNull() {
			return nil
		}
		value, err := r.scalar("attributes.")
		if err != nil && err.Field != "" { // joining the name beforehand would allocate for every attribute
			err.Field += name
		}
		if err != nil || len(all) > bounds.MaxAttributes { // one too many is enough to be refused
			return err
		}
		all = append(all, policy.Attribute{Key: name, Value: value})
		return nil
	})
	return all, err
}

// skipNull consumes the next value if it is null, which serialisers write for a field that is absent.
func (r *reader) skipNull() bool {
	if r.next() != 'n' || !strings.HasPrefix(view(r.b[r.i:]), "null") {
		return false
	}
	r.i += len("null")
	return true
}

// scalar reads a string, a number or a boolean as a string.
func (r *reader) scalar(field string) (string, *limiter.Error) {
	switch r.next() {
	case '"':
		return r.string(field)
	case 't', 'f':
		yes, err := r.bool(field)
		return strconv.FormatBool(yes), err
	}
	digits := r.digits()
	value, inRange := strictjson.Decimal(view(digits))
	if !inRange || !json.Valid(digits) {
		return "", bad(field, "is not a string, a number or a boolean: send one value, or null for none")
	}
	return value, nil
}

// digits consumes the bytes that can be part of a number.
func (r *reader) digits() []byte {
	r.next()
	start := r.i
	for r.i < len(r.b) && strings.IndexByte("0123456789+-.eE", r.b[r.i]) >= 0 {
		r.i++
	}
	return r.b[start:r.i]
}

// hits reads a whole number of 32 bits, which may be in quotes or have decimals that are 0.
func (r *reader) hits() (int64, *limiter.Error) {
	digits, failed := r.scalar("hits")
	n, err := strconv.ParseUint(digits, 10, 32)
	if failed != nil || err != nil {
		return 0, bad("hits", "is not a whole number from 0 to 4294967295: give what the request costs; 0 means 1")
	}
	return int64(n), nil
}

// checkID reads the id of a check.
func (r *reader) checkID() (uint64, *limiter.Error) {
	digits, failed := r.string("check_id")
	id, err := strconv.ParseUint(digits, 16, 64)
	if failed != nil || err != nil || len(digits) != 16 {
		return 0, bad("check_id", "is not a string of 16 hexadecimal digits: give 64 random bits")
	}
	return id, nil
}
