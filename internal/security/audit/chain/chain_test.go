package chain

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/errtest"
)

// Nodes of different releases compute one chain, so these bytes never change.
func TestTheBytesOfALineAreFixed(t *testing.T) {
	r := Record{
		Index: 7, Time: time.Unix(1800000000, 5000), Actor: "jürgen", Credential: "key:abc", Address: "[::1]:5", Action: "policies.apply",
		Object: "<shop>", Before: `a"b\`, After: "\n\x1b\u0085\u202e", Reason: "\xff" + `,"hash":"`, Outcome: "ok",
	}
	const body = `{"index":7,"time":"2027-01-15T08:00:00.000005000Z","actor":"jürgen","credential":"key:abc","address":"[::1]:5",` +
		`"action":"policies.apply","object":"<shop>","before":"a\"b\\","after":"\u000a\u001b\u0085\u202e","reason":"?,\"hash\":\"",` +
		`"outcome":"ok","prev":"` + Origin + `"`
	line := r.Line(Origin)
	if want := fmt.Sprintf(`%s,"hash":"%x"}`, body, sha256.Sum256([]byte(body))); line.Text != want {
		t.Fatalf("line =\n%s\nwant\n%s", line.Text, want)
	}
	if got, record, err := Parse(line.Text); err != nil || got != line || record.After != r.After {
		t.Errorf("Parse = %+v, %+v, %v", got, record, err)
	}
	for i := range len(line.Text) {
		changed := []byte(line.Text)
		changed[i] ^= 1
		if _, _, err := Parse(string(changed)); !errtest.Contains(err, "the line was changed", "not a whole record") {
			t.Errorf("a change of byte %d is not found, or the error is wrong: %v", i, err)
		}
	}
}

func TestTheLongestLineIsWithinItsBound(t *testing.T) {
	s := strings.Repeat("\x00", 1<<16)
	r := Record{Actor: s, Credential: s, Address: s, Action: s, Object: s, Before: s, After: s, Reason: s, Outcome: s}
	if _, got, err := Parse(r.Line(Origin).Text); err != nil || len(got.Reason) != MaxField {
		t.Errorf("Parse gives a reason of %d bytes and %v, want %d bytes", len(got.Reason), err, MaxField)
	}
}
