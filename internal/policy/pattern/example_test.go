package pattern_test

import (
	"fmt"

	"github.com/weir-io/weir/internal/policy/pattern"
)

func ExampleCanonicalIP() {
	ip, err := pattern.CanonicalIP("::ffff:192.0.2.7")
	fmt.Println(ip, err)
	// Output: 192.0.2.7 <nil>
}
