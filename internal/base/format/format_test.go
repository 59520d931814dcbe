package format

import (
	"errors"
	"testing"
)

func TestCheckState(t *testing.T) {
	for state, want := range map[string]uint64{
		"weir state 2\nrecords":  2,
		"weir state 10\nrecords": 10,
		"weir state 1\nrecords":  0,
		"weir state x\n":         0, // damage is for the reader to report
		"2\n":                    0,
		"":                       0,
	} {
		newer := new(NewerError)
		if err := CheckState([]byte(state)); errors.As(err, &newer) != (want != 0) || newer.Found != want {
			t.Errorf("CheckState(%q) = %v, want format %d refused", state, err, want)
		}
	}
}
