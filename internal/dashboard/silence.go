package dashboard

import (
	"context"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/weir-io/weir/internal/file/filetext"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/watch"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	silencePath = Path + "alerts/silence"
	silenceCall = "POST /v1/silences"
)

// A silenceForm asks for how long an alert is to be silenced.
type silenceForm struct {
	Form    url.Values
	Problem string
}

// LabelText returns labels as the form of a silence takes them.
func (*alertsView) LabelText(labels map[string]string) string {
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(labels)) {
		pairs = append(pairs, name+"="+labels[name])
	}
	return strings.Join(pairs, ", ")
}

func loadSilence(_ context.Context, q *request) (any, error) { return &silenceForm{Form: q.Query}, nil }

func postSilence(ctx context.Context, q *request) (any, error) {
	in, err := silenceOf(q.form, q.Date())
	if err == nil {
		_, err = q.cfg.Watch.PutSilence(ctx, in)
	}
	if err != nil {
		return &silenceForm{Form: q.form, Problem: q.refusal(err)}, nil
	}
	return q.finish(q.Link(Path+"alerts"), result{})
}

// silenceOf reads the form of a silence.
func silenceOf(fields url.Values, now time.Time) (*weirv1.PutSilenceRequest, error) {
	in := &weirv1.PutSilenceRequest{
		Alert: fields.Get("alert"), Labels: map[string]string{}, Reason: fields.Get("reason"), End: fields.Has("end"),
	}
	for pair := range strings.SplitSeq(fields.Get("labels"), ",") {
		name, value, ok := strings.Cut(strings.TrimSpace(pair), "=")
		if name == "" && !ok {
			continue
		}
		if _, twice := in.GetLabels()[name]; !ok || twice || strings.Contains(value, "=") {
			return nil, watch.Invalid("labels", "give each label once, as in domain=shop, policy=login")
		}
		in.Labels[name] = value
	}
	if in.GetEnd() {
		return in, nil
	}
	text := strings.TrimSpace(fields.Get("until"))
	if d, err := document.ParseDuration(filetext.Units(text)); err == nil {
		in.Until = timestamppb.New(now.Add(d))
	} else if until, err := filetext.DateOrTime(text); err == nil {
		in.Until = timestamppb.New(until)
	} else {
		return nil, watch.Invalid("until", "give a duration like 2h, or a time with its zone like 2027-01-31 08:00:00Z")
	}
	return in, nil
}
