package httpapi

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"

	"github.com/weir-io/weir/internal/api/admission"
	"github.com/weir-io/weir/internal/api/fairqueue"
	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy"
)

// An exchange is a check over HTTP and all the memory it takes to answer it.
type exchange struct {
	body       []byte
	attributes []policy.Attribute
	batch      limiter.Batch  // of one request
	hold       admission.Hold // of a batch's limits
	out        []byte
}

var exchanges = sync.Pool{New: func() any { return new(exchange) }}

func (x *exchange) release() {
	x.batch.Reset()
	exchanges.Put(x)
}

// smallBody is the size in bytes up to which a body is not counted in the budget.
const smallBody = 4 << 10

// bodyCost returns how many bytes to take for a body: its own, and as many for what is decoded. A batch takes
// more when its turn comes.
func bodyCost(size int64) int64 { return 2 * size }

// budgeted returns a handler that takes memory for a body of at most so many bytes before next reads it.
func budgeted(next http.HandlerFunc, most int64) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.ContentLength < 0 && most > smallBody {
			r = measured(r)
		}
		n := r.ContentLength
		if n < 0 || n > most { // unknown, or refused once so much is read
			n = most
		}
		if n > smallBody {
			defer admission.OfHTTP(r).HoldBack(r.Context()) // a refusal leaves when the handler has returned
			hold, full := admission.OfHTTP(r).Reserve(bodyCost(n))
			if full != nil {
				problem.Write(w, full)
				return
			}
			defer hold.Release()
		}
		next(w, r)
	}
}

// measured reads the start of a chunked body. It returns a copy of r that still has the whole body, and its length if
// it is small.
func measured(r *http.Request) *http.Request {
	start, err := io.ReadAll(io.LimitReader(r.Body, smallBody+1))
	r = r.WithContext(r.Context())
	r.Body = io.NopCloser(io.MultiReader(bytes.NewReader(start), r.Body)) // an error comes again with the next read
	if err == nil && len(start) <= smallBody {
		r.ContentLength = int64(len(start))
	}
	return r
}

// enter waits for the turn of a request whose body was read.
func enter(r *http.Request, body []byte) (fairqueue.Turn, *limiter.Error) {
	return admission.OfHTTP(r).Enter(r.Context(), len(body), func() string { return admission.JSONDomain(body) })
}

// check answers POST /v1/check.
func (s *Server) check(w http.ResponseWriter, r *http.Request) {
	x := exchanges.Get().(*exchange)
	defer x.release()
	body, bad := problem.ReadBody(w, r, bounds.MaxMessage, x.body[:0])
	x.body = body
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
	request := limiter.Request{Attributes: x.attributes[:0]}
	bad = readCheck(x.body, &request)
	x.attributes = request.Attributes
	if bad != nil {
		problem.Write(w, bad)
		return
	}
	if err := s.cfg.Gate.Check(); err != nil {
		problem.Write(w, err)
		return
	}
	x.batch.Requests, x.batch.Rules = append(x.batch.Requests, request), appendTags(x.batch.Rules, r.Header)
	s.cfg.Limiter.Check(r.Context(), &x.batch)
	turn.Leave()
	v := &x.batch.Verdicts[0]
	if v.Err != nil {
		problem.Write(w, inJSON(v.Err, request.Attributes))
		return
	}
	x.out = append(appendVerdict(x.out[:0], &x.batch, 0), '\n')
	w.Header()["Content-Type"] = jsonType
	_, _ = w.Write(x.out) // an error means that the client has disconnected
}

// jsonType is shared by all answers, so nothing may change it.
var jsonType = []string{"application/json"}

// inJSON names the field of an error as it is in JSON, where attributes are an object.
func inJSON(e *limiter.Error, attributes []policy.Attribute) *limiter.Error {
	var i int
	if _, err := fmt.Sscanf(e.Field, "attributes[%d]", &i); err != nil || i >= len(attributes) {
		return e
	}
	named := *e
	named.Field = "attributes"
	if strings.HasSuffix(e.Field, ".value") {
		named.Field += "." + attributes[i].Key
	}
	return &named
}
