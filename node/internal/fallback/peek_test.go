package fallback

import (
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/internal/test/testenv"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestPeeksChangeNoLaterVerdict(t *testing.T) {
	r := testenv.Rand(t)
	for _, algorithm := range []string{"token_bucket", "leaky_bucket", "fixed_window", "sliding_window", "sliding_log"} {
		plans := compilePolicies(t,
			"{name: free, id: plan, group: plan, key: [user], limits: [{algorithm: "+algorithm+", rate: 20/h}]}, "+
				"{name: pro, id: plan, group: plan, match: {client.tier: pro}, key: [user], limits: [{algorithm: "+algorithm+", rate: 60/h}]}", 1)
		peeked, plain := newProgram(t, twoPerMinute), newProgram(t, twoPerMinute)
		peeked.attach(plans)
		plain.attach(plans)
		draw := func(tier string, peek bool) []*weirv1.CheckRequest {
			in := request("ann")
			in.Attributes = append(in.Attributes, &weirv1.Attribute{Key: "client.tier", Value: tier})
			in.Hits, in.Peek = 1+r.Uint32N(5), peek
			return []*weirv1.CheckRequest{in}
		}
		for step := range 100 {
			passed := r.Int64N(int64(time.Minute))
			peeked.clock.Time.Add(passed)
			plain.clock.Time.Add(passed)
			for range r.IntN(3) {
				peeked.Check(draw([]string{"free", "pro"}[r.IntN(2)], true), false)
			}
			check := draw("pro", false)
			if got, want := peeked.Check(check, false)[0], plain.Check(check, false)[0]; !proto.Equal(got, want) {
				t.Fatalf("%s, step %d: got %v after peeks, want %v", algorithm, step, got, want)
			}
		}
	}
}
