package control

import (
	"io"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/cluster/event"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A noteStream gives its notes, and then ends. nil stands for a note that is too large.
type noteStream struct {
	grpc.ClientStreamingServer[weirv1.Note, weirv1.NotesResponse]
	notes []*weirv1.Note
}

func (s *noteStream) Recv() (*weirv1.Note, error) {
	if len(s.notes) == 0 {
		return nil, io.EOF
	}
	next := s.notes[0]
	s.notes = s.notes[1:]
	if next == nil {
		return nil, status.Error(codes.ResourceExhausted, "too large")
	}
	return next, nil
}

func TestStreamsOfNotesAreRefused(t *testing.T) {
	start := func(boot uint64, cluster string) *weirv1.Note {
		return &weirv1.Note{Kind: &weirv1.Note_Start{Start: &weirv1.NoteStart{
			Sender: &weirv1.NodeBoot{NodeId: "n2"}, Receiver: &weirv1.NodeBoot{NodeId: "n1", Boot: boot}, ClusterId: cluster,
		}}}
	}
	for _, tt := range []struct {
		name, cluster string
		notes         []*weirv1.Note
		want          codes.Code
	}{
		{"correct", "c1", []*weirv1.Note{start(2, "c1")}, codes.OK},
		{"no sender", "c1", []*weirv1.Note{{}}, codes.InvalidArgument},
		{"for an earlier process", "c1", []*weirv1.Note{start(1, "c1")}, codes.FailedPrecondition},
		{"another cluster", "c1", []*weirv1.Note{start(2, "c2")}, codes.FailedPrecondition},
		{"no cluster", "", []*weirv1.Note{start(2, "")}, codes.FailedPrecondition},
		{"too large", "c1", []*weirv1.Note{start(2, "c1"), nil}, codes.ResourceExhausted},
		{"malformed", "c1", []*weirv1.Note{start(2, "c1"), {Kind: &weirv1.Note_Lent{Lent: &weirv1.Loan{}}}}, codes.InvalidArgument},
	} {
		// The plane has no machines: a note that got through would panic.
		p := &Plane{cfg: Config{Self: event.Process{ID: "n1", Boot: 2}, ClusterID: func() string { return tt.cluster }}}
		err := (&server{plane: p}).Notes(&noteStream{notes: tt.notes})
		if status.Code(err) != tt.want || (p.refused.Load() == 1) != (err != nil) {
			t.Errorf("%s: %v, %d counted; want %v", tt.name, err, p.refused.Load(), tt.want)
		}
	}
}
