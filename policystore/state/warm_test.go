package state

import (
	"maps"
	"testing"

	"github.com/weir-io/weir/internal/policy"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestWarmAndBirthsOutliveASnapshot(t *testing.T) {
	warm := func(domain string, at int64) []byte {
		return changeEntry(t, &Change{Origin: Origin{Time: at}, Warm: &weirv1.Warm{Domain: domain}})
	}
	born := changeEntry(t, change(Document{Domain: "a", Text: "1", LimitBirths: "x"}))
	st, _ := run(initEntry(t, "c1"), born, warm("a", 5), warm("", 7), warm("b", 9), warm("b", 8))
	read, err := Decode(must(t)(st.Encode()))
	if err != nil {
		t.Fatal(err)
	}
	if want := (policy.Warm{"": 7, "b": 9}); !maps.Equal(read.Warm, want) || read.Version != 5 {
		t.Errorf("warm is %v at version %d, want %v at 5", read.Warm, read.Version, want)
	}
	if got := read.Domain("a").Newest().LimitBirths; got != "x" {
		t.Errorf("the births are %q, want x", got)
	}
}
