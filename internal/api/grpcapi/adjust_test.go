package grpcapi_test

import (
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/bubble"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const hundredAnHour = `domain: costs
policies:
  - {name: tokens, key: [user], limits: [{algorithm: fixed_window, rate: 100/1h}]}
`

func costs(user string, hits uint32) *weirv1.CheckRequest {
	r := apitest.Request("costs", "user", user)
	r.Hits = hits
	return r
}

// Reports, refunds and reservations have the meaning of their fields.
func TestAdjustments(t *testing.T) { bubble.Run(t, testAdjustments) }

func testAdjustments(t *testing.T) {
	d := apitest.Open(t, hundredAnHour)
	ask := func(change func(*weirv1.CheckRequest), hits uint32, want uint64) *weirv1.CheckResponse {
		t.Helper()
		r := costs("a", hits)
		change(r)
		got, err := d.Client.Check(t.Context(), r)
		if err != nil || !got.GetAllowed() || got.GetRemaining() != want || got.GetWindow() != 3600 {
			t.Fatalf("%v: %v, %v; want %d left", r, got, err, want)
		}
		return got
	}
	settle := func(reservation []byte, hits uint32) {
		t.Helper()
		if _, err := d.Client.Settle(t.Context(), &weirv1.SettleRequest{Reservation: reservation, Hits: hits}); err != nil {
			t.Fatal(err)
		}
	}
	reserve := func(r *weirv1.CheckRequest) { r.Reserve = true }
	settle(ask(reserve, 70, 30).GetReservation(), 40)
	ask(func(r *weirv1.CheckRequest) { r.Peek = true }, 1, 60)
	settle(ask(reserve, 60, 0).GetReservation(), 90)
	ask(func(r *weirv1.CheckRequest) { r.Report = true }, 5, 0)
	if ask(func(r *weirv1.CheckRequest) { r.Refund = true }, 36, 1).GetReservation() != nil {
		t.Error("a refund has a reservation")
	}

	both := costs("a", 1)
	both.Report, both.Refund = true, true
	if _, err := d.Client.Check(t.Context(), both); status.Code(err) != codes.InvalidArgument {
		t.Errorf("report and refund at once: %v", err)
	}
	if _, err := d.Client.Settle(t.Context(), &weirv1.SettleRequest{Reservation: []byte("x")}); status.Code(err) != codes.InvalidArgument || !strings.Contains(err.Error(), "reservation") {
		t.Errorf("a malformed reservation: %v", err)
	}
}

// Requests decided together are all taken or none, over CheckBatch and CheckStream.
func TestTogether(t *testing.T) { bubble.Run(t, testTogether) }

func testTogether(t *testing.T) {
	d := apitest.Open(t, hundredAnHour)
	stream, err := d.Client.CheckStream(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	requests := []*weirv1.CheckRequest{costs("a", 60), costs("b", 30)}
	for i, want := range []string{"ok ok", "over ok", "over ok", "ok ok"} {
		if i == 3 {
			requests[0].Hits = 10
		}
		var got []*weirv1.CheckResponse
		if i%2 == 0 {
			out, err := d.Client.CheckBatch(t.Context(), &weirv1.CheckBatchRequest{Requests: requests, Together: true})
			if err != nil {
				t.Fatal(err)
			}
			got = out.GetResponses()
		} else {
			if err := stream.Send(&weirv1.CheckStreamRequest{Id: 1, Requests: requests, Together: true}); err != nil {
				t.Fatal(err)
			}
			out, err := stream.Recv()
			if err != nil {
				t.Fatal(err)
			}
			got = out.GetResponses()
		}
		words := make([]string, len(got))
		for i, r := range got {
			words[i] = "over"
			if r.GetAllowed() {
				words[i] = "ok"
			}
		}
		if s := strings.Join(words, " "); s != want {
			t.Errorf("step %d: %s, want %s", i, s, want)
		}
	}
	left := costs("b", 1)
	left.Peek = true
	if r, err := d.Client.Check(t.Context(), left); err != nil || r.GetRemaining() != 40 {
		t.Errorf("%d are left of b, %v; want 40: refused sets take nothing", r.GetRemaining(), err)
	}
}

// A request can bring its limit along, with a key of any bytes.
func TestInlineLimits(t *testing.T) { bubble.Run(t, testInlineLimits) }

func testInlineLimits(t *testing.T) {
	d := apitest.Open(t, hundredAnHour)
	r := &weirv1.CheckRequest{Domain: "redis", Limit: &weirv1.InlineLimit{
		Name: "throttle", Key: []byte{0xff, 0}, Algorithm: weirv1.Algorithm_ALGORITHM_TOKEN_BUCKET, Count: 30, Period: 60, Burst: 2,
	}}
	for i, want := range []bool{true, true, false} {
		got, err := d.Client.Check(t.Context(), r)
		if err != nil || got.GetAllowed() != want || got.GetPolicy() != "_inline" || got.GetLimitName() != "throttle" || got.GetWindow() != 4 {
			t.Errorf("request %d: %v, %v", i, got, err)
		}
	}
	for field, limit := range map[string]*weirv1.InlineLimit{
		"limit.algorithm": {Name: "a", Key: []byte("k"), Count: 1, Period: 1},
		"limit.period":    {Name: "a", Key: []byte("k"), Algorithm: 1, Count: 1, Period: -1},
		"limit.burst":     {Name: "a", Key: []byte("k"), Algorithm: 3, Count: 1, Period: 1, Burst: 1},
		"limit.count":     {Name: "a", Key: []byte("k"), Algorithm: 3, Count: 1 << 60, Period: 1},
		"limit.key":       {Name: "a", Algorithm: 3, Count: 1, Period: 1},
		"limit":           {Name: "a", Key: []byte("k"), Algorithm: 3, Count: 1},
	} {
		_, err := d.Client.Check(t.Context(), &weirv1.CheckRequest{Domain: "redis", Limit: limit})
		if status.Code(err) != codes.InvalidArgument || !strings.Contains(err.Error(), field+": ") {
			t.Errorf("%s: %v", field, err)
		}
	}
}
