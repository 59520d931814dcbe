package codec

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/limiter"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Encoding stops once an answer is too large to be sent: ten thousand verdicts may have many
// limits each.
func TestAnswersAreBounded(t *testing.T) {
	for _, kind := range []Kind{Batch, Stream} {
		f := NewFrame(kind, nil)
		v := limiter.Verdict{Deciding: -1, Err: &limiter.Error{Code: limiter.Internal, Message: strings.Repeat("x", 8<<10)}}
		for range bounds.MaxItems { // 80 MiB
			f.Batch.Verdicts = append(f.Batch.Verdicts, v)
		}
		if n := len(f.appendAnswer(nil)); n > bounds.MaxAnswer+16<<10 {
			t.Errorf("kind %d: %d bytes were made of an answer of at most %d", kind, n, bounds.MaxAnswer)
		}
		a, err := f.Answer()
		if kind == Batch && (err == nil || err.Code != problem.TooLarge) {
			t.Errorf("a batch: %v, want that the answer is too large", err)
		}
		if kind == Stream {
			var got weirv1.CheckStreamResponse
			if err := proto.Unmarshal(*a.buf, &got); err != nil || got.GetError().GetCode() != int32(problem.TooLarge) || len(got.GetResponses()) > 0 {
				t.Errorf("a stream: %.200v, %v; want an answer that says it was too large", &got, err)
			}
		}
	}
}
