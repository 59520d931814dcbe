package fanout_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/weir-io/weir/internal/base/fanout"
	"github.com/weir-io/weir/internal/test/errtest"
)

type text = wrapperspb.StringValue

var greeting = fanout.NewTopic[*text, *text]("greeting")

func greet(_ context.Context, q *text) (*text, error) {
	return &text{Value: "hello " + q.GetValue()}, nil
}

// mixed is a cluster with one member of each outcome. The tests of package cluster use real members.
type mixed struct {
	handler fanout.Handler[[]byte, []byte]
}

func (m *mixed) Handle(_ string, h fanout.Handler[[]byte, []byte]) { m.handler = h }

func (m *mixed) Gather(ctx context.Context, _ string, question []byte) (map[string][]byte, map[string]error) {
	answer, _ := m.handler(ctx, question)
	return map[string][]byte{"good": answer, "garbled": {0xff}},
		map[string]error{"down": errors.New("no ping"), "old": status.Error(codes.Unimplemented, "no handler")}
}

func TestGatherTellsOutcomesApart(t *testing.T) {
	var log strings.Builder
	members := &mixed{}
	greeting.Handle(members, greet)
	asker := fanout.NewAsker(members, slog.New(slog.NewTextHandler(&log, nil)))
	for range 3 {
		got, err := greeting.Gather(t.Context(), asker, &text{Value: "ann"})
		if err != nil || got.Of["good"].GetValue() != "hello ann" ||
			got.Silent["down"] == nil || got.Unsupported["old"] == nil || got.Unreadable["garbled"] == nil {
			t.Fatalf("Gather = %+v, %v; want one member of each outcome", got, err)
		}
		if got, want := fmt.Sprint(got.Nodes(), got.Missing()), "[good] [down garbled old]"; got != want {
			t.Errorf("nodes and missing are %s, want %s", got, want)
		}
	}
	if got := log.String(); strings.Count(got, "\n") != 1 || !strings.Contains(got, "topic=greeting peer=garbled") {
		t.Errorf("the log is %q, want one line about the unreadable answer", got)
	}
}

func TestBadQuestions(t *testing.T) {
	if _, err := greeting.Gather(t.Context(), fanout.NewAsker(nil, nil), &text{Value: "\xff"}); !errtest.Contains(err, "invalid UTF-8") {
		t.Errorf("a question that cannot be encoded gave no error, or a wrong one: %v", err)
	}
	if answer, err := greeting.Serve(t.Context(), []byte{0xff}, greet); !errtest.Contains(err, "decode a request") {
		t.Errorf("a question that cannot be decoded got the answer %q, or the error is wrong: %v", answer, err)
	}
}

// Earlier releases read these bytes, so a codec adds nothing to them.
func TestLegacyBytes(t *testing.T) {
	roundTrip(t, fanout.JSON[uint32](), 17, "17")
	roundTrip(t, fanout.JSON[struct{ Window string }](), struct{ Window string }{"1h"}, `{"Window":"1h"}`)
	roundTrip(t, fanout.Verbatim[string](), "10m", "10m")
	roundTrip(t, fanout.Empty(), fanout.None{}, "")
}

func roundTrip[T comparable](t *testing.T, c fanout.Codec[T], message T, wire string) {
	t.Helper()
	if got, err := c.Encode(message); err != nil || string(got) != wire {
		t.Errorf("Encode(%v) = %q, %v; want %q", message, got, err, wire)
	}
	if got, err := c.Decode([]byte(wire)); err != nil || got != message {
		t.Errorf("Decode(%q) = %v, %v; want %v", wire, got, err, message)
	}
}
