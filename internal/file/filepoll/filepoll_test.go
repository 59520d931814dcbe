package filepoll

import (
	"bytes"
	"io/fs"
	"testing"
)

func TestContentCountsSteadyPolls(t *testing.T) {
	var c Content
	for i, poll := range []struct {
		texts  string
		err    error
		steady int
	}{
		{"", nil, 0}, {"a bc", nil, 0}, {"a bc", nil, 1}, {"a bc", nil, 2}, {"ab c", nil, 0},
		{"", fs.ErrNotExist, 0}, {"", fs.ErrNotExist, 1}, {"", fs.ErrPermission, 0},
	} {
		changed := c.Record(bytes.Fields([]byte(poll.texts)), poll.err)
		if c.Steady != poll.steady || changed != (poll.steady == 0) {
			t.Errorf("poll %d: changed %t and steady for %d, want steady for %d", i, changed, c.Steady, poll.steady)
		}
	}
}
