package watchapi

import (
	"context"
	"net/http"

	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/api/render"
	"github.com/weir-io/weir/internal/api/sse"
	"github.com/weir-io/weir/internal/watch"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// maxAnswer bounds the body of an answer to an incident, in bytes.
const maxAnswer = 16 << 10

// incidentHTTP answers GET /v1/incidents/{id}.
func (s *Service) incidentHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.RawQuery != "" {
		write(w, nil, watch.Invalid("", "this call has no query: leave it out"))
		return
	}
	out, err := s.Incident(r.Context(), r.PathValue("id"))
	write(w, out, err)
}

// answered returns the handler of a call that answers an incident. Its body may be empty.
func answered(call func(context.Context, *weirv1.AnswerIncidentRequest) (*weirv1.AnswerIncidentResponse, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var in struct {
			Actor        string `json:"actor"`
			ChangeReason string `json:"change_reason"`
		}
		if r.URL.RawQuery != "" {
			write(w, nil, watch.Invalid("", "this call has no query: write its parameters as fields of the body"))
			return
		}
		if r.ContentLength != 0 {
			if bad := problem.ReadJSON(w, r, maxAnswer, &in); bad != nil {
				write(w, nil, bad)
				return
			}
		}
		out, err := call(r.Context(), &weirv1.AnswerIncidentRequest{Id: r.PathValue("id"), Actor: in.Actor, ChangeReason: in.ChangeReason})
		write(w, out, err)
	}
}

// incidentStreamHTTP answers GET /v1/incidents/stream. Events have no ids: each stream begins with the open incidents.
func (s *Service) incidentStreamHTTP(w http.ResponseWriter, r *http.Request) {
	in := &weirv1.StreamIncidentsRequest{}
	if _, err := s.readQuery(r, in); err != nil {
		write(w, nil, err)
		return
	}
	serveStream(s, w, r, in, s.followIncidents, func(out *sse.Writer, incidents []*weirv1.Incident) error {
		for _, incident := range incidents {
			out.Add("", "incident", render.JSON(incident))
		}
		return out.Flush()
	})
}
