package httpapi

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"unicode/utf8"

	"google.golang.org/grpc/mem"

	"github.com/weir-io/weir/internal/api/admission"
	"github.com/weir-io/weir/internal/api/fairqueue"
	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/base/noverdict"
	"github.com/weir-io/weir/internal/limiter"
)

// leastLimit is the fewest bytes that a limit takes in an answer.
const leastLimit = 150

// checkBatch answers POST /v1/check/batch, which is CheckBatch in JSON. An error of one
// request stands in its own response.
func (s *Server) checkBatch(w http.ResponseWriter, r *http.Request) {
	buffer := bodies.Get(int(min(max(r.ContentLength, 0), bounds.MaxMessage)) + 1)
	defer bodies.Put(buffer)
	body, bad := problem.ReadBody(w, r, bounds.MaxMessage, (*buffer)[:0])
	if bad != nil {
		problem.Write(w, bad)
		return
	}
	turn, bad := enter(r, body)
	defer turn.Leave()
	if bad != nil {
		problem.Write(w, bad)
		return
	}
	s.answerBatch(w, r, body, &turn)
}

// bodies keeps the memory of batches by size, so that a batch that waits holds at most twice its bytes.
var bodies = mem.NewTieredBufferPool(4<<10, 8<<10, 16<<10, 32<<10, 64<<10, 128<<10, 256<<10, 512<<10, 1<<20)

// batchExchanges are kept apart from those of single checks, which wait with their memory.
var batchExchanges = sync.Pool{New: func() any { return new(exchange) }}

// answerBatch decides a batch whose turn has come.
func (s *Server) answerBatch(w http.ResponseWriter, r *http.Request, body []byte, turn *fairqueue.Turn) {
	if size := int64(len(body)); size > smallBody {
		decoded, full := admission.OfHTTP(r).Reserve(admission.BatchCost(size) - bodyCost(size))
		if full != nil {
			problem.Write(w, full)
			return
		}
		defer decoded.Release()
	}
	x := batchExchanges.Get().(*exchange)
	defer batchExchanges.Put(x)
	defer x.batch.Reset()
	bad := readBatch(body, x)
	if bad == nil {
		bad = s.cfg.Gate.Check()
	}
	if bad != nil {
		problem.Write(w, bad)
		return
	}
	x.hold = admission.OfHTTP(r).Hold()
	defer x.hold.Release()
	x.batch.MaxLimits, x.batch.Memory = bounds.MaxAnswer/leastLimit, &x.hold
	x.batch.Rules = appendTags(x.batch.Rules, r.Header)
	s.cfg.Limiter.Check(r.Context(), &x.batch)
	if x.batch.TooLarge {
		problem.Write(w, problem.TooManyLimits())
		return
	}
	if x.batch.Shed != nil {
		x.hold.CountRefusal()
		problem.Write(w, x.batch.Shed)
		return
	}
	x.out = append(x.out[:0], `{"responses":[`...)
	for i := 0; i < len(x.batch.Verdicts) && len(x.out) <= bounds.MaxAnswer; i++ {
		if i > 0 {
			x.out = append(x.out, ',')
		}
		if err := x.batch.Verdicts[i].Err; err != nil {
			noverdict.Report(w, err.Error())
			x.out = appendError(x.out, inJSON(err, x.batch.Requests[i].Attributes))
		} else {
			x.out = appendVerdict(x.out, &x.batch, i)
		}
	}
	if x.out = append(x.out, "]}\n"...); len(x.out) > bounds.MaxAnswer {
		problem.Write(w, &limiter.Error{Code: problem.TooLarge, Message: "the checks were decided, but the response is larger than 8 MiB: send smaller batches"})
		return
	}
	turn.Leave()
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(x.out) // an error means that the client has disconnected
}

// appendError appends the response of a request that could not be decided.
func appendError(b []byte, e *limiter.Error) []byte {
	b = strconv.AppendInt(append(b, `{"error":{"code":`...), int64(e.Code), 10)
	b = appendString(append(b, `,"message":`...), e.Message)
	if e.Field != "" {
		b = appendString(append(b, `,"field":`...), e.Field)
	}
	if e.Reason != "" {
		b = appendString(append(b, `,"reason":`...), e.Reason)
	}
	return append(b, "}}"...)
}

// readBatch reads a body into the batch of x.
func readBatch(body []byte, x *exchange) *limiter.Error {
	if !utf8.Valid(body) {
		return bad("", "the body is not valid UTF-8: encode it as UTF-8")
	}
	in := readerOf(body)
	seen := map[string]bool{}
	err := in.object("", func(name string) (err *limiter.Error) {
		if seen[name] {
			return bad(fmt.Sprintf("%.64s", name), "is there twice: send each field once")
		}
		seen[name] = true
		switch name {
		case "requests":
			return in.requests(x)
		case "together":
			if in.skipNull() {
				return nil
			}
			x.batch.Together, err = in.bool(name)
			return err
		}
		return unknownField(name, "a batch: the fields are requests and together")
	})
	if err != nil {
		return err
	}
	return in.end()
}

// requests reads an array of checks.
func (r *reader) requests(x *exchange) *limiter.Error {
	b := &x.batch
	x.attributes = x.attributes[:0]
	if !r.skip('[') {
		return bad("requests", "is not an array: give a list of checks")
	}
	if r.skip(']') {
		return nil
	}
	for {
		if len(b.Requests) == bounds.MaxItems {
			return bad("requests", "there are more than %d requests: split the batch", bounds.MaxItems)
		}
		// All requests share one array of attributes. If it grows, the earlier ones keep the old array.
		x.attributes = slices.Grow(x.attributes, bounds.MaxAttributes+1)
		used, i := len(x.attributes), len(b.Requests)
		b.Requests = append(b.Requests, limiter.Request{Attributes: x.attributes[used:used]})
		if err := readOne(r, &b.Requests[i]); err != nil {
			if err.Field != "" {
				err.Field = fmt.Sprintf("requests[%d].%s", i, err.Field)
			}
			return err
		}
		b.Requests[i].Attributes = slices.Clip(b.Requests[i].Attributes)
		x.attributes = x.attributes[:used+len(b.Requests[i].Attributes)]
		if r.skip(']') {
			return nil
		}
		if !r.skip(',') {
			return r.syntax("a comma or the end of the array must follow")
		}
	}
}
