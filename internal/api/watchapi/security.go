package watchapi

import (
	"context"

	"google.golang.org/grpc"

	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/watch"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

var errNoDetection = &limiter.Error{
	Code: problem.Conflict, Message: "this node looks for no attacks: start it without --watch=false",
}

// secured has the tracker of incidents answer a call. It takes no turn, since it gathers no answers of members.
func secured[Q, A any](ctx context.Context, s *Service, in Q, part func(context.Context, Q) (A, error)) (none A, _ error) {
	if s.cfg.Incidents == nil {
		return none, errNoDetection
	}
	return part(ctx, in)
}

// ListIncidents returns incidents: the open ones first, then the newest.
func (s *Service) ListIncidents(ctx context.Context, in *weirv1.ListIncidentsRequest) (*weirv1.ListIncidentsResponse, error) {
	return secured(ctx, s, in, s.cfg.Incidents.List)
}

// Incident returns one incident. That of a foreign domain is not found.
func (s *Service) Incident(ctx context.Context, id string) (*weirv1.Incident, error) {
	if id == "" {
		return nil, watch.Invalid("id", "is missing: give the id of an incident")
	}
	list, err := s.ListIncidents(ctx, &weirv1.ListIncidentsRequest{Id: id})
	if err != nil {
		return nil, err
	}
	if len(list.GetIncidents()) == 0 {
		return nil, &limiter.Error{Code: limiter.NotFound, Message: "there is no such incident: take an id from the list of incidents"}
	}
	return list.GetIncidents()[0], nil
}

// ApplyResponse puts the proposal of an open incident in force.
func (s *Service) ApplyResponse(ctx context.Context, in *weirv1.AnswerIncidentRequest) (*weirv1.AnswerIncidentResponse, error) {
	return secured(ctx, s, in, s.cfg.Incidents.Apply)
}

// UndoResponse ends the response to an incident.
func (s *Service) UndoResponse(ctx context.Context, in *weirv1.AnswerIncidentRequest) (*weirv1.AnswerIncidentResponse, error) {
	return secured(ctx, s, in, s.cfg.Incidents.Undo)
}

// DismissIncident calls an incident false.
func (s *Service) DismissIncident(ctx context.Context, in *weirv1.AnswerIncidentRequest) (*weirv1.AnswerIncidentResponse, error) {
	return secured(ctx, s, in, s.cfg.Incidents.Dismiss)
}

// followIncidents is to incidents what [Service.follow] is to violations.
func (s *Service) followIncidents(ctx context.Context, in *weirv1.StreamIncidentsRequest, send func([]*weirv1.Incident) error) error {
	stream, err := secured(ctx, s, in, s.cfg.Incidents.Stream)
	if err != nil {
		return err
	}
	defer stream.Close()
	return relay(ctx, s, stream.Next, send)
}

// A securityServer is weir.v1.Security.
type securityServer struct {
	weirv1.UnimplementedSecurityServer
	s *Service
}

func (g securityServer) ListIncidents(ctx context.Context, in *weirv1.ListIncidentsRequest) (*weirv1.ListIncidentsResponse, error) {
	return withStatus(g.s.ListIncidents(ctx, in))
}

func (g securityServer) ApplyResponse(ctx context.Context, in *weirv1.AnswerIncidentRequest) (*weirv1.AnswerIncidentResponse, error) {
	return withStatus(g.s.ApplyResponse(ctx, in))
}

func (g securityServer) UndoResponse(ctx context.Context, in *weirv1.AnswerIncidentRequest) (*weirv1.AnswerIncidentResponse, error) {
	return withStatus(g.s.UndoResponse(ctx, in))
}

func (g securityServer) DismissIncident(ctx context.Context, in *weirv1.AnswerIncidentRequest) (*weirv1.AnswerIncidentResponse, error) {
	return withStatus(g.s.DismissIncident(ctx, in))
}

// StreamIncidents sends the header once the stream is open.
func (g securityServer) StreamIncidents(in *weirv1.StreamIncidentsRequest, out grpc.ServerStreamingServer[weirv1.Incident]) error {
	ctx, cancel := g.s.Lasting(out.Context())
	defer cancel()
	return statusOf(g.s.followIncidents(ctx, in, sendTo(out)))
}
