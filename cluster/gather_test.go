package cluster

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/weir-io/weir/internal/base/fanout"
	"github.com/weir-io/weir/internal/test/bubble"
)

// Every member either answers or is reported with the reason why it did not.
func TestGather(t *testing.T) { bubble.Run(t, testGather) }

func testGather(t *testing.T) {
	members := startMembers(t, 4)
	routeBy(t, members, tableOf(1, members, func(int) int { return 0 }))
	for _, m := range members[:2] {
		m.Handle("greeting", func(_ context.Context, question []byte) ([]byte, error) {
			return fmt.Appendf(nil, "%s from %s", question, m.cfg.Self.ID), nil
		})
	}
	members[3].kill()
	eventually(t, "n1 and n2 to answer, n3 to lack the handler and n4 to be silent", func() error {
		answers, failed := members[1].Gather(t.Context(), "greeting", []byte("hello"))
		if fmt.Sprintf("%s", answers) != "map[n1:hello from n1 n2:hello from n2]" ||
			len(failed) != 2 || status.Code(failed["n3"]) != codes.Unimplemented || !errors.Is(failed["n4"], errSilent) {
			return fmt.Errorf("Gather = %s, %v", answers, failed)
		}
		return nil
	})

	typed := fanout.NewTopic[*wrapperspb.StringValue, *wrapperspb.StringValue]("typed")
	typed.Handle(members[0], func(_ context.Context, q *wrapperspb.StringValue) (*wrapperspb.StringValue, error) {
		return q, nil
	})
	members[1].Handle("typed", func(context.Context, []byte) ([]byte, error) { return []byte{0xff}, nil })
	eventually(t, "package fanout to tell the four members apart", func() error {
		got, _ := typed.Gather(t.Context(), fanout.NewAsker(members[1], nil), wrapperspb.String("hello"))
		if got.Of["n1"].GetValue() != "hello" ||
			got.Unreadable["n2"] == nil || got.Unsupported["n3"] == nil || got.Silent["n4"] == nil {
			return fmt.Errorf("Gather = %+v", got)
		}
		return nil
	})
}

// An answer has the same bound at the node that asks and at the others.
func TestGatherBoundsAnswers(t *testing.T) { bubble.Run(t, testGatherBoundsAnswers) }

func testGatherBoundsAnswers(t *testing.T) {
	members := startMembers(t, 2)
	routeBy(t, members, tableOf(1, members, func(int) int { return 0 }))
	for size, want := range map[int]int{4 << 20: 2, 4<<20 + 1: 0} {
		for _, m := range members {
			m.Handle("large", func(context.Context, []byte) ([]byte, error) { return make([]byte, size), nil })
		}
		eventually(t, fmt.Sprintf("%d answers of %d bytes", want, size), func() error {
			if answers, failed := members[0].Gather(t.Context(), "large", nil); len(answers) != want {
				return fmt.Errorf("%d answers, %v", len(answers), failed)
			}
			return nil
		})
	}
}
