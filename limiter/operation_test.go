package limiter_test

import (
	"context"
	"fmt"
	"hash/crc32"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/charge"
	"github.com/weir-io/weir/limiter"
)

// operationFields are the fields that choose the operation of a request.
var operationFields = []struct {
	name string
	set  func(*limiter.Request)
}{
	{"report", func(r *limiter.Request) { r.SetIntent(true, false) }},
	{"refund", func(r *limiter.Request) { r.SetIntent(r.Intent == bucket.Report, true) }},
	{"peek", func(r *limiter.Request) { r.Peek = true }},
	{"reserve", func(r *limiter.Request) { r.Reserve = true }},
	{"idempotency_key", func(r *limiter.Request) { r.IdempotencyKey = "k" }},
	{"reservation_id", func(r *limiter.Request) { r.ReservationID = "r" }},
	{"age", func(r *limiter.Request) { r.Age = 2 }},
	{"quiet", func(r *limiter.Request) { r.Quiet = true }},
	{"requests", func(r *limiter.Request) { r.Requests = 3 }},
	{"max_wait", func(r *limiter.Request) { r.MaxWait = time.Second }},
	{"allowed_locally", func(r *limiter.Request) { r.Elsewhere.Allowed = 1 }},
}

// The file has each result that release v0.6.0 gives: the first combination of fields with that result, the number of
// such combinations, and their checksum.
func TestEveryCombinationOfFieldsKeepsItsResult(t *testing.T) {
	w := newWorld(t, oneLimit("{algorithm: token_bucket, rate: 100/1h}"))
	var asked string
	l := limiter.New(limiter.Config{Policies: w.snapshot.Load, Clock: w.local, Decider: scripted{
		answer: func(_ context.Context, b *charge.Batch) { asked = describeCharge(&b.Charges[0], b.Items[0].Peek) },
	}})
	byResult := map[string][]string{}
	for combination := range 1 << len(operationFields) {
		r, names := request("d", "user", "ann"), "check"
		for i, f := range operationFields {
			if combination>>i&1 == 1 {
				f.set(&r)
				names += " " + f.name
			}
		}
		b := limiter.Batch{Requests: []limiter.Request{r}}
		l.Check(t.Context(), &b)
		if err := b.Verdicts[0].Err; err != nil {
			asked = "error: " + err.Error()
		}
		byResult[asked] = append(byResult[asked], names)
	}
	var got strings.Builder
	for _, result := range slices.Sorted(maps.Keys(byResult)) {
		all := byResult[result]
		fmt.Fprintf(&got, "%s (%d, %08x)\n\t%s\n", all[0], len(all), crc32.ChecksumIEEE([]byte(strings.Join(all, ","))), result)
	}
	want, err := os.ReadFile("testdata/operations.txt")
	if err != nil {
		t.Fatal(err)
	}
	if got.String() != string(want) {
		t.Errorf("got\n%s\nwant\n%s", got.String(), want)
	}
}

func describeCharge(c *bucket.Charge, peek bool) string {
	text := fmt.Sprintf("intent=%d hits=%d peek=%t", c.Intent, c.Hits, peek)
	if x := c.Extra; x != nil {
		text += fmt.Sprintf(" once=%t reservation=%t deferred=%t age=%v quiet=%t max_wait=%v",
			x.Once != 0, x.Reservation != 0, x.Deferred, x.Age, x.Quiet, x.MaxWait)
	}
	return text
}
