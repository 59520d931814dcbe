package bench

import (
	"testing"

	"google.golang.org/protobuf/proto"

	_ "github.com/weir-io/weir/internal/test/testenv"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestEveryKeyIsAsked(t *testing.T) {
	for _, n := range []int{1, 70_001} {
		keys, asked := make([]int, n), map[string]bool{}
		for i := range keys {
			keys[i] = i
		}
		c := Config{Mode: "batch", Batch: 1000}
		for _, message := range c.encode(keys) {
			var batch weirv1.CheckBatchRequest
			if err := proto.Unmarshal(message, &batch); err != nil {
				t.Fatal(err)
			}
			for _, r := range batch.GetRequests() {
				asked[r.GetAttributes()[0].GetValue()] = true
			}
		}
		if len(asked) != n {
			t.Errorf("the messages name %d keys, want %d", len(asked), n)
		}
	}
}
