package cli

import (
	"strconv"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestDoctorSaysHowLongKeysLast(t *testing.T) { bubble.Run(t, testDoctorSaysHowLongKeysLast) }

func testDoctorSaysHowLongKeysLast(t *testing.T) {
	c := nodetest.Start(t, 1, func(c *node.Config) { c.BucketMemory = 4 << 20 })
	c.Apply(c.Nodes[0], "domain: api\npolicies: [{name: plan, key: [client], meter: true, limits: [{algorithm: fixed_window, rate: 9/month}]}]")
	for batch := range 20 {
		in := new(weirv1.CheckBatchRequest)
		for i := range 1000 {
			r := apitest.Request("api", "client", "acme")
			r.Report, r.IdempotencyKey = true, strconv.Itoa(1000*batch+i)
			in.Requests = append(in.Requests, r)
		}
		if _, err := c.Nodes[0].Limiter.CheckBatch(t.Context(), in); err != nil {
			t.Fatal(err)
		}
		time.Sleep(4 * time.Second)
	}
	const warns = 3
	weir(t, "doctor", "--addr", c.Nodes[0].Addresses().GRPC).want(t, warns, "idempotency keys last less than seven days", "keys_last=1m0s")
}
