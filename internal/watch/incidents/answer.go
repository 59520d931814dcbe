package incidents

import (
	"context"
	"fmt"

	"github.com/weir-io/weir/limiter"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Apply puts the proposal of an open incident in force.
func (t *Tracker) Apply(_ context.Context, in *weirv1.AnswerIncidentRequest) (*weirv1.AnswerIncidentResponse, error) {
	return nil, notFound(in.GetId())
}

// Undo ends the response to an incident.
func (t *Tracker) Undo(_ context.Context, in *weirv1.AnswerIncidentRequest) (*weirv1.AnswerIncidentResponse, error) {
	return nil, notFound(in.GetId())
}

// Dismiss calls an incident false: it ends with its response, and its subjects raise no alarm for a day.
func (t *Tracker) Dismiss(_ context.Context, in *weirv1.AnswerIncidentRequest) (*weirv1.AnswerIncidentResponse, error) {
	return nil, notFound(in.GetId())
}

func notFound(id string) *limiter.Error {
	return &limiter.Error{Code: limiter.NotFound, Field: "id", Message: fmt.Sprintf(
		"there is no incident %.32q: `weir security list` shows their ids", id)}
}
