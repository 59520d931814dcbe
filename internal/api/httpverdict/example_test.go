package httpverdict_test

import (
	"fmt"
	"time"

	"github.com/weir-io/weir/internal/api/httpverdict"
)

func Example() {
	v := httpverdict.Verdict{Limits: []httpverdict.Limit{
		{Policy: "client-rate", Name: "1", Algorithm: "fixed_window", Most: 100, Window: time.Minute, Reset: 12 * time.Second, RetryAfter: 12 * time.Second},
	}}
	fmt.Println(v.Status())
	for name, value := range v.Fields(httpverdict.Options{}) {
		fmt.Printf("%s: %s\n", name, value)
	}
	// Output:
	// 429
	// RateLimit-Policy: "client-rate";q=100;w=60
	// RateLimit: "client-rate";r=0;t=12;a=0;w=12
	// Retry-After: 12
}
