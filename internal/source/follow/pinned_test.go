package follow

import (
	"testing"

	"github.com/weir-io/weir/internal/policy/document"
)

// Members compare these digests to find the files that most of them have. The expected value is that of v0.9.0.
func TestDigestOfFilesNeverChanges(t *testing.T) {
	const text = "domain: shop\npolicies: [{name: p, key: [], limits: [{algorithm: fixed_window, rate: 5/m}]}]\n"
	r := reader{texts: []document.Source{{Name: "shop.yaml", Text: []byte(text)}}}
	files, err := r.load()
	if err != nil {
		t.Fatal(err)
	}
	const want = "4054e23e910bd2cd"
	if got := files.digest; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
