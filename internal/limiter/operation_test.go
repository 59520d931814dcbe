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
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/limiter/charge"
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

// The file has each result that release v0.6.0 gives, and that of a refund with an age: the first combination of fields
// with that result, the number of such combinations, and their checksum.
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

func TestCheckIDReachesOnlyLastingLimits(t *testing.T) {
	const short = "{algorithm: token_bucket, rate: 10/m}"
	for limits, want := range map[string]int64{
		short:                                             2,
		"{algorithm: token_bucket, rate: 10/h}":           1,
		"{algorithm: concurrency, permits: 10}":           1,
		short + ", {algorithm: fixed_window, rate: 10/d}": 1,
	} {
		w, r := newWorld(t, oneLimit(limits)), request("d", "user", "ann")
		r.CheckID = 7
		w.check(t, r)
		r.CheckAge = 0.3
		if got := 10 - w.check(t, r).Limits[0].Remaining; got != want {
			t.Errorf("%s: two attempts took %d hits, want %d", limits, got, want)
		}
	}
}

func TestMisplacedCheckIDs(t *testing.T) {
	w := newWorld(t, oneLimit("{algorithm: token_bucket, rate: 10/h}"))
	for _, tt := range []struct {
		field string
		r     limiter.Request
	}{
		{"check_id", limiter.Request{CheckID: 7, Reserve: true}},
		{"check_id", limiter.Request{CheckID: 7, Intent: bucket.Report}},
		{"check_id", limiter.Request{CheckID: 7, Age: 1, IdempotencyKey: "k", Requests: 2}},
		{"check_age", limiter.Request{CheckAge: 1}},
		{"check_age", limiter.Request{CheckID: 7, CheckAge: -1}},
	} {
		tt.r.Domain = "d"
		if v := w.check(t, tt.r); v.Err == nil || v.Err.Field != tt.field {
			t.Errorf("%+v: got %v, want an error about %s", tt.r, v.Err, tt.field)
		}
	}
}
