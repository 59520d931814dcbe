package cli

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A clockAhead is the time of the bubble, and some nanoseconds more.
type clockAhead struct{ atomic.Int64 }

func (c *clockAhead) Now() int64 { return time.Now().UnixNano() + c.Load() }

func TestBillAndDoctorTellOfOpenReservations(t *testing.T) {
	bubble.Run(t, testBillAndDoctorTellOfOpenReservations)
}

func testBillAndDoctorTellOfOpenReservations(t *testing.T) {
	clock := new(clockAhead)
	c := nodetest.Start(t, 1, func(c *node.Config) { c.Clock = clock })
	n := c.Nodes[0]
	c.Apply(n, "domain: api\npolicies: [{name: plan, key: [client], meter: true, limits: [{algorithm: fixed_window, rate: 5000/month}]}]")
	in := apitest.Request("api", "client", "acme")
	in.Reserve, in.Hits = true, 1000
	v, err := n.Limiter.Check(t.Context(), in)
	if err != nil {
		t.Fatal(err)
	}
	expect := func(when string, inBill, inDoctor bool) {
		t.Helper()
		time.Sleep(5 * time.Minute)
		bill := weir(t, "billing", "--domain", "api", "--period", "current", "--addr", n.Addresses().GRPC)
		if bill.code != exitOK || strings.Contains(bill.err, "rows that hold estimates: 1;") != inBill {
			t.Errorf("%s: the bill is %+v, want a warning: %t", when, bill, inBill)
		}
		doctor := weir(t, "doctor", "--addr", n.Addresses().GRPC)
		if doctor.code != exitOK || strings.Contains(doctor.out, "reservations have been open for over an hour") != inDoctor {
			t.Errorf("%s: the doctor says %+v, want a note: %t", when, doctor, inDoctor)
		}
	}
	expect("after five minutes", true, false)
	clock.Store(int64(time.Hour))
	expect("after an hour", true, true)
	if _, err := n.Limiter.Settle(t.Context(), &weirv1.SettleRequest{Reservation: v.GetReservation(), Hits: 40}); err != nil {
		t.Fatal(err)
	}
	expect("after the settlement", false, false)
}
