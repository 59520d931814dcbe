package watchapi

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/file/filetext"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/security/audit"
	"github.com/weir-io/weir/internal/security/audit/chain"
	"github.com/weir-io/weir/internal/watch"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// PutSilence creates, replaces or ends a silence, and records that in the audit log.
func (s *Service) PutSilence(ctx context.Context, in *weirv1.PutSilenceRequest) (*weirv1.PutSilenceResponse, error) {
	silence, err := s.cfg.Alerts.NewSilence(ctx, in)
	if err != nil {
		return nil, err
	}
	object := []string{silence.GetAlert()}
	for _, name := range slices.Sorted(maps.Keys(silence.GetLabels())) {
		object = append(object, name+"="+silence.GetLabels()[name])
	}
	record := chain.Record{
		Action: "alerts.silence", Object: strings.Join(object, " "), Reason: silence.GetReason(),
		After: "until " + silence.GetUntil().AsTime().Format(time.RFC3339),
	}
	out := &weirv1.PutSilenceResponse{Silence: silence}
	err = s.cfg.Recorder.Do(ctx, record, func() (err error) {
		out.Missing, err = s.cfg.Alerts.PutSilence(ctx, silence)
		return err
	})
	if errors.Is(err, audit.ErrUnrecorded) {
		return nil, &limiter.Error{Code: limiter.Shed, Message: err.Error()}
	}
	return out, err
}

// silenceHTTP answers POST /v1/silences.
func (s *Service) silenceHTTP(w http.ResponseWriter, r *http.Request) {
	var body struct {
		Alert  string            `json:"alert"`
		Labels map[string]string `json:"labels"`
		Until  string            `json:"until"`
		Reason string            `json:"reason"`
		End    bool              `json:"end"`
	}
	if r.URL.RawQuery != "" {
		write(w, nil, watch.Invalid("", "this call has no query: write its parameters as fields of the body"))
		return
	}
	if bad := problem.ReadJSON(w, r, maxAnswer, &body); bad != nil {
		write(w, nil, bad)
		return
	}
	in := &weirv1.PutSilenceRequest{Alert: body.Alert, Labels: body.Labels, Reason: body.Reason, End: body.End}
	if body.Until != "" {
		until, err := filetext.DateOrTime(body.Until)
		if err != nil {
			write(w, nil, watch.Invalid("until", "%v", err))
			return
		}
		in.Until = timestamppb.New(until)
	}
	out, err := s.PutSilence(r.Context(), in)
	write(w, out, err)
}

// A silencesServer is weir.v1.Silences.
type silencesServer struct {
	weirv1.UnimplementedSilencesServer
	s *Service
}

func (g silencesServer) PutSilence(ctx context.Context, in *weirv1.PutSilenceRequest) (*weirv1.PutSilenceResponse, error) {
	return withStatus(g.s.PutSilence(ctx, in))
}
