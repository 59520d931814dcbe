package httpapi

import (
	"testing"

	"github.com/weir-io/weir/internal/limiter"
)

// BenchmarkReadCheck reads a check as clients send it. A whole request over loopback costs some
// 40 µs.
func BenchmarkReadCheck(b *testing.B) {
	body := []byte(`{"domain":"shop-api","attributes":{"client":"acme","method":"GET","path":"/v1/orders/7"},"hits":1}`)
	var r limiter.Request
	b.ReportAllocs()
	for b.Loop() {
		if err := readCheck(body, &r); err != nil {
			b.Fatal(err)
		}
	}
}
