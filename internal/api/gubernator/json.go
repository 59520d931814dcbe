package gubernator

import (
	"encoding/json"
	"fmt"
	"net/http"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/weir-io/weir/internal/api/admission"
	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/base/noverdict"
	"github.com/weir-io/weir/internal/file/filetext"
	"github.com/weir-io/weir/internal/limiter"
)

// A Server is the HTTP server of a node.
type Server interface {
	Handle(path string, methods map[string]http.HandlerFunc)
	HandleBodiless(path string, methods map[string]http.HandlerFunc)
}

// Mount adds the methods of the service to an HTTP server, in the JSON form of their messages.
func (s *Service) Mount(server Server) {
	server.Handle("/v1/"+getRateLimits, map[string]http.HandlerFunc{
		http.MethodPost: func(w http.ResponseWriter, r *http.Request) {
			a, err := s.decideJSON(w, r)
			writeJSON(w, getRateLimits, a, err)
		},
	})
	mountProbe(server, healthCheck, s.health)
	mountProbe(server, liveCheck, live)
}

func mountProbe(server Server, method string, probe func() (answer, *limiter.Error)) {
	server.HandleBodiless("/v1/"+method, map[string]http.HandlerFunc{
		http.MethodGet: func(w http.ResponseWriter, _ *http.Request) {
			a, err := probe()
			writeJSON(w, method, a, err)
		},
	})
}

func (s *Service) decideJSON(w http.ResponseWriter, r *http.Request) (answer, *limiter.Error) {
	body, err := problem.ReadBody(w, r, bounds.MaxMessage, nil)
	if err != nil {
		return nil, err
	}
	turn, err := admission.OfHTTP(r).Enter(r.Context(), len(body), func() string { return Domain })
	if err != nil {
		return nil, err
	}
	defer turn.Leave()
	c := newCall(admission.OfHTTP(r))
	defer c.release()
	if c.err = c.admit(len(body)); c.err == nil {
		c.err = c.readJSON(filetext.Decode(body))
	}
	return s.decide(r.Context(), c)
}

func (m *message) readJSON(body []byte) *limiter.Error {
	if len(body) > smallMessage && tooManyItems(body) { // an empty request takes a hundred times its bytes once it is decoded
		return errTooMany
	}
	in := newMessage(getRateLimits + "Req")
	if err := (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(body, in); err != nil {
		return &limiter.Error{Code: limiter.InvalidArgument, Message: fmt.Sprintf("the body is not a GetRateLimitsReq in JSON: %.200v", err)}
	}
	wire, err := proto.Marshal(in)
	if err != nil {
		return problem.Of(err)
	}
	return m.read(wire)
}

// tooManyItems reports whether a list in the outermost object has more than maxItems objects. It does not depend on
// the body being valid JSON, because the decoder notices a fault only when it gets there.
func tooManyItems(body []byte) bool {
	depth, items, quoted := 0, 0, false
	for i := 0; i < len(body) && items <= maxItems; i++ {
		switch c := body[i]; {
		case c == '"':
			quoted = !quoted
		case c == '\\':
			i++
		case quoted:
		case c == '{' || c == '[':
			depth++
			switch depth {
			case 2:
				items = 0
			case 3:
				items++
			}
		case c == '}' || c == ']':
			depth--
		}
	}
	return items > maxItems
}

func newMessage(name string) *dynamicpb.Message {
	return dynamicpb.NewMessage(schema().Messages().ByName(protoreflect.Name(name)))
}

// writeJSON answers with the response of a method, or with an error as a gRPC gateway writes it.
func writeJSON(w http.ResponseWriter, method string, a answer, bad *limiter.Error) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	if bad == nil {
		body, err := toJSON(method+"Resp", a)
		if err == nil {
			_, _ = w.Write(body) // an error means that the client has disconnected
			return
		}
		bad = problem.Of(err)
	}
	noverdict.Report(w, bad.Error())
	status := problem.HTTPStatus(bad)
	switch bad.Code {
	case outOfRange:
		status = http.StatusBadRequest
	case limiter.Shed:
		w.Header().Set("Retry-After", problem.RetryAfter)
	}
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(map[string]any{"code": bad.Code, "message": bad.Error(), "details": []any{}})
}

func toJSON(name string, a answer) ([]byte, error) {
	out := newMessage(name)
	if err := proto.Unmarshal(a, out); err != nil {
		return nil, err
	}
	return protojson.MarshalOptions{UseProtoNames: true, EmitUnpopulated: true}.Marshal(out)
}
