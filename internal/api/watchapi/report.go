package watchapi

import (
	"context"
	"fmt"
	"runtime"
	"runtime/pprof"
	"slices"
	"strings"

	"github.com/prometheus/common/expfmt"

	"github.com/weir-io/weir/internal/base/fanout"
	"github.com/weir-io/weir/internal/limiter"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

var reportTopic = fanout.NewTopic[*weirv1.GetNodeReportRequest, *weirv1.GetNodeReportResponse]("doctor.report")

// maxReportPart bounds the bytes of a report's metrics, and those of its goroutines. Members take answers of 4 MiB.
const maxReportPart = 1536 << 10

func (s *Service) nodeReport(ctx context.Context, in *weirv1.GetNodeReportRequest) (*weirv1.GetNodeReportResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, doctorTime)
	defer cancel()
	report, err := reportTopic.Ask(ctx, s.cfg.Doctor.Member, in.GetNodeId(), &weirv1.GetNodeReportRequest{})
	if err != nil {
		return nil, &limiter.Error{Code: limiter.NotFound, Message: fmt.Sprintf(
			"no report of %.64q: it is down, out of reach, or no member", in.GetNodeId())}
	}
	return report, nil
}

func (s *Service) ownReport(context.Context, *weirv1.GetNodeReportRequest) (*weirv1.GetNodeReportResponse, error) {
	var metrics, stacks strings.Builder
	families, _ := s.cfg.Doctor.Metrics.Gather() // with an error, it returns the metrics that it could collect
	for _, f := range families {
		if _, err := expfmt.MetricFamilyToText(&metrics, f); err != nil {
			return nil, err
		}
	}
	// This form has equal stacks once, and no arguments.
	if err := pprof.Lookup("goroutine").WriteTo(&stacks, 1); err != nil {
		return nil, err
	}
	return &weirv1.GetNodeReportResponse{
		Version:  fmt.Sprintf("%s %s %s/%s", s.cfg.Doctor.Version, runtime.Version(), runtime.GOOS, runtime.GOARCH),
		Settings: s.cfg.Doctor.Settings,
		Metrics:  linesOf(metrics.String(), "#"), Goroutines: linesOf(stacks.String(), "# labels:"),
	}, nil
}

// linesOf returns the lines of a text within maxReportPart, except those that begin with a prefix.
func linesOf(text, leftOut string) []string {
	if len(text) > maxReportPart {
		text = text[:strings.LastIndexByte(text[:maxReportPart], '\n')+1] + "(the rest was cut)"
	}
	lines := strings.Split(strings.TrimSpace(strings.ReplaceAll(text, "\t", " ")), "\n")
	return slices.DeleteFunc(lines, func(line string) bool { return strings.HasPrefix(line, leftOut) })
}
