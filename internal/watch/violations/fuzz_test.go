package violations

import (
	"errors"
	"reflect"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/watch/label"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A member's response is refused, or it survives a round trip, and its strings can be sent to a client.
func FuzzAnswer(f *testing.F) {
	denial := part{since: 1, denied: 2, hits: 3, latest: latest{last: 4, limitName: "daily", reason: limiter.Limited}}
	names := append(text(nil).begin("shop", "users", label.Set("\x04user\x03ann")), "\x04path\x01/"...)
	seed := (&answer{now: 5, more: true}).encode(denial.append(denial.append(nil, names), nil))
	if _, err := decodeAnswer(seed); err != nil {
		f.Fatal(err)
	}
	f.Add(seed)
	f.Fuzz(func(t *testing.T, b []byte) {
		a, err := decodeAnswer(b)
		if errors.Is(err, errUnreadable) {
			return
		}
		if err != nil {
			t.Fatalf("%x: %v, want errUnreadable", b, err)
		}
		var parts []byte
		for _, p := range a.parts {
			parts = p.append(parts, p.text)
			domain, policy, key, attributes := p.text.split()
			v := &weirv1.Violation{Domain: string(domain), Policy: string(policy), LimitName: p.limitName, Key: key.Map(), Attributes: attributes.Map()}
			if _, err := proto.Marshal(v); err != nil {
				t.Errorf("%x gives a violation that cannot be sent: %v", b, err)
			}
		}
		if again, err := decodeAnswer(a.encode(parts)); err != nil || !reflect.DeepEqual(again, a) {
			t.Errorf("%+v is read back as %+v, %v", a, again, err)
		}
	})
}
