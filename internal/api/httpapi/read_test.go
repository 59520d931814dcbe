package httpapi

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/base/bounds"
)

func TestRequestsOfABatchKeepTheirAttributes(t *testing.T) {
	var x exchange
	for _, size := range []int{300, 7, 900} {
		requests := make([]string, size)
		for i := range requests {
			pairs := make([]string, i%(bounds.MaxAttributes+2))
			for j := range pairs {
				pairs[j] = fmt.Sprintf(`"a%d":"%d of %d"`, j, i, size)
			}
			requests[i] = `{"attributes":{` + strings.Join(pairs, ",") + "}}"
		}
		x.batch.Reset()
		if err := readBatch([]byte(`{"requests":[`+strings.Join(requests, ",")+"]}"), &x); err != nil {
			t.Fatal(err)
		}
		for i, want := range requests {
			var pairs []string
			for _, a := range x.batch.Requests[i].Attributes {
				pairs = append(pairs, fmt.Sprintf("%q:%q", a.Key, a.Value))
			}
			if got := `{"attributes":{` + strings.Join(pairs, ",") + "}}"; got != want {
				t.Fatalf("request %d of %d: got %s, want %s", i, size, got, want)
			}
		}
	}
}
