package envoy

import (
	"net/http"

	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/weir-io/weir/internal/api/admission"
	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/attribute/envoyattr"
	"github.com/weir-io/weir/internal/file/filetext"
	"github.com/weir-io/weir/internal/limiter"
)

// maxJSON is the largest body of a call over HTTP, in bytes.
const maxJSON = 256 << 10

// Mount adds POST /json to an HTTP server: the call in the JSON form of its messages, as
// envoyproxy/ratelimit has it.
func (s *Service) Mount(server interface {
	Handle(path string, methods map[string]http.HandlerFunc)
}) {
	server.Handle("/json", map[string]http.HandlerFunc{http.MethodPost: s.serveJSON})
}

// serveJSON answers with 200, or with 429 if the call is over the limit.
func (s *Service) serveJSON(w http.ResponseWriter, r *http.Request) {
	c := calls.Get().(*call)
	defer c.release()
	body, bad := s.callJSON(w, r, c)
	if bad != nil {
		problem.Write(w, bad)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	if c.refused {
		w.WriteHeader(http.StatusTooManyRequests)
	}
	_, _ = w.Write(body) // an error means that the client has disconnected
}

// callJSON translates the body of a request to protobuf, and the answer back.
func (s *Service) callJSON(w http.ResponseWriter, r *http.Request, c *call) ([]byte, *limiter.Error) {
	body, bad := problem.ReadBody(w, r, maxJSON, nil)
	if bad != nil {
		return nil, bad
	}
	turn, bad := admission.OfHTTP(r).Enter(r.Context(), len(body), func() string { return envoyattr.Name(admission.JSONDomain(body)) })
	if bad != nil {
		return nil, bad
	}
	defer turn.Leave()
	if len(body) > smallMessage {
		hold, bad := admission.OfHTTP(r).Reserve(admission.BatchCost(int64(len(body))))
		if bad != nil {
			return nil, bad
		}
		defer hold.Release()
	}
	method := schema().Services().Get(0).Methods().Get(0)
	in, out := dynamicpb.NewMessage(method.Input()), dynamicpb.NewMessage(method.Output())
	if err := protojson.Unmarshal(filetext.Decode(body), in); err != nil {
		return nil, invalid("", "the body is not a RateLimitRequest in JSON: %.200v", err)
	}
	wire, err := proto.Marshal(in)
	if err == nil {
		err = c.ReadMessage(mem.BufferSlice{mem.SliceBuffer(wire)})
	}
	if err != nil {
		return nil, problem.Of(err)
	}
	c.client = admission.OfHTTP(r)
	c.hold = c.client.Hold() // for its limits
	if wire, bad = s.respond(r.Context(), c); bad != nil {
		return nil, bad
	}
	if err = proto.Unmarshal(wire, out); err == nil {
		body, err = protojson.Marshal(out)
	}
	if err != nil {
		return nil, problem.Of(err)
	}
	return body, nil
}
