package control

import (
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/cluster/internal/controlmsg"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A server takes the notes of other nodes. It is registered on the peer listener only.
type server struct {
	weirv1.UnimplementedControlServer
	plane *Plane
}

var _ weirv1.ControlServer = (*server)(nil)

// Register registers the service that takes notes.
func (p *Plane) Register(r grpc.ServiceRegistrar) { weirv1.RegisterControlServer(r, &server{plane: p}) }

// Notes takes the notes of one stream until it ends.
func (s *server) Notes(stream grpc.ClientStreamingServer[weirv1.Note, weirv1.NotesResponse]) error {
	p := s.plane
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	start := first.GetStart()
	from := controlmsg.DecodeProcess(start.GetSender())
	switch {
	case from.ID == "":
		return p.refuse(codes.InvalidArgument, "a stream of notes begins with the name of its sender")
	case controlmsg.DecodeProcess(start.GetReceiver()) != p.cfg.Self:
		return p.refuse(codes.FailedPrecondition, "notes for %v came to %v", controlmsg.DecodeProcess(start.GetReceiver()), p.cfg.Self)
	case start.GetClusterId() == "" || start.GetClusterId() != p.cfg.ClusterID():
		return p.refuse(codes.FailedPrecondition, "notes of cluster %q came to cluster %q", start.GetClusterId(), p.cfg.ClusterID())
	}
	if p.cfg.Sender != nil {
		if err := p.cfg.Sender(stream.Context(), from.ID); err != nil {
			p.StreamRefused()
			return err
		}
	}
	for {
		next, err := stream.Recv()
		if code := status.Code(err); code == codes.ResourceExhausted || code == codes.Internal {
			return p.refuse(code, "a note is too large or cannot be read: %v", err)
		}
		if err != nil {
			return nil // the sender has disconnected, or will open another stream
		}
		m, err := controlmsg.Decode(next)
		if err != nil {
			return p.refuse(codes.InvalidArgument, "%v", err)
		}
		p.receive(from, m)
	}
}

// refuse counts a stream that is ended, and returns the error for its sender.
func (p *Plane) refuse(code codes.Code, format string, args ...any) error {
	p.StreamRefused()
	return status.Errorf(code, format, args...)
}
