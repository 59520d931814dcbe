// Package nodes is how commands reach the nodes that --addr, the environment or the settings
// name, and how they tell a person what is wrong if none answers.
package nodes

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/base/listen"
	"github.com/weir-io/weir/internal/base/netstack/grpcdial"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/policy/document"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Flags tell commands which nodes to talk to.
type Flags struct {
	Addr    []string      `env:"WEIR_ADDR,WEIR_GRPC_ADDR" default:"127.0.0.1:7070" placeholder:"HOST:PORT" help:"gRPC addresses of nodes; any of them responds for the cluster (default ${default}, ${env})."`
	Timeout time.Duration `default:"${timeout}" placeholder:"TIME" help:"How long to wait for the response (default ${default})."`

	Security `group:"TLS and key"`
}

// A Service is all calls that a node answers.
type Service interface {
	weirv1.LimiterClient
	weirv1.AdminClient
	weirv1.RegionsClient
	weirv1.PeeringClient
	weirv1.AuthClient
	weirv1.AuditClient
	weirv1.WatchClient
	weirv1.SecurityClient
	weirv1.SilencesClient
	weirv1.DoctorClient
}

// serviceAt returns the calls of a connection. It is not a part of [Call], because Go would then compile all methods
// of the struct again in every package that uses Call.
func serviceAt(conn grpc.ClientConnInterface) Service {
	return struct {
		weirv1.LimiterClient
		weirv1.AdminClient
		weirv1.RegionsClient
		weirv1.PeeringClient
		weirv1.AuthClient
		weirv1.AuditClient
		weirv1.WatchClient
		weirv1.SecurityClient
		weirv1.SilencesClient
		weirv1.DoctorClient
	}{
		weirv1.NewLimiterClient(conn), weirv1.NewAdminClient(conn), weirv1.NewRegionsClient(conn),
		weirv1.NewPeeringClient(conn), weirv1.NewAuthClient(conn), weirv1.NewAuditClient(conn),
		weirv1.NewWatchClient(conn), weirv1.NewSecurityClient(conn), weirv1.NewSilencesClient(conn),
		weirv1.NewDoctorClient(conn),
	}
}

// Call makes one call to a node, within the command's time limit, and says in words for a
// person what went wrong:
//
//	r, err := nodes.Call(ctx, &c.Flags, nodes.Service.ListMembers, &weirv1.ListMembersRequest{})
func Call[Req, Resp any](ctx context.Context, n *Flags, method func(Service, context.Context, *Req, ...grpc.CallOption) (*Resp, error), req *Req) (*Resp, error) {
	if n.Timeout <= 0 {
		return nil, console.Usage("--timeout: %v is not positive: give a duration like 5s", n.Timeout)
	}
	c, err := n.Client(n.Addr)
	if err != nil {
		return nil, err
	}
	defer func() { _ = c.Close() }() // the answer is there, or there is none
	ctx, cancel := context.WithTimeout(ctx, n.Timeout)
	defer cancel()
	resp, err := method(serviceAt(c.Conn()), ctx, req)
	if problems := problemsOf(err); len(problems) > 0 {
		return nil, &failure{Explained(err).Error(), errors.Join(err, problems)}
	}
	return resp, Explained(err)
}

// Now returns the time of the nodes. Ends of blocks, grants and silences count from it, since this machine's clock may
// differ. For a node that cannot tell its time, Now returns this machine's.
func Now(ctx context.Context, n *Flags) (time.Time, error) {
	r, err := Call(ctx, n, Service.GetTime, &weirv1.GetTimeRequest{})
	// A call that the node's release lacks is refused in either way. A caller without the right is refused at its next call.
	if code := status.Code(err); code == codes.Unimplemented || code == codes.PermissionDenied {
		return time.Now(), nil
	}
	return time.Unix(0, r.GetTimeNanos()), err
}

// problemsOf returns the problems of documents that a node has sent with an error.
func problemsOf(err error) (problems document.Problems) {
	for _, detail := range status.Convert(err).Details() {
		if p, ok := detail.(*weirv1.DocumentProblem); ok {
			problems = append(problems, document.Problem{File: p.GetFile(), Line: int(p.GetLine()), Column: int(p.GetColumn()), Path: p.GetPath(), Message: p.GetMessage()})
		}
	}
	return problems
}

// Apply is Call of ApplyPolicies. A change that is too large for one message is sent in parts.
func Apply(ctx context.Context, n *Flags, req *weirv1.ApplyPoliciesRequest) (*weirv1.ApplyPoliciesResponse, error) {
	if proto.Size(req) <= bounds.MaxAdminMessage {
		return Call(ctx, n, Service.ApplyPolicies, req)
	}
	head := proto.CloneOf(req)
	head.Documents = nil
	return Call(ctx, n, func(s Service, ctx context.Context, head *weirv1.ApplyPoliciesRequest, _ ...grpc.CallOption) (*weirv1.ApplyPoliciesResponse, error) {
		// A stream does not fail over. It begins at the node that answered last.
		_, err := s.ListMembers(ctx, &weirv1.ListMembersRequest{})
		if err != nil && status.Code(err) != codes.PermissionDenied { // a refusal is an answer too
			return nil, err
		}
		stream, err := s.ApplyPoliciesInParts(ctx)
		if err != nil {
			return nil, err
		}
		err = stream.Send(head)
		for i := 0; err == nil && i < len(req.GetDocuments()); i++ {
			err = stream.Send(&weirv1.ApplyPoliciesRequest{Documents: req.GetDocuments()[i : i+1]})
		}
		answer, err := stream.CloseAndRecv() // it has the reason if sending failed
		return answer, Explain(err, strings.Join(n.Addr, ","))
	}, head)
}

// Explained says in words for a person what went wrong with a call of package client.
func Explained(err error) error {
	tried := client.NodeErrors(err)
	if len(tried) == 0 {
		return err
	}
	all := make([]error, len(tried))
	for i, e := range tried {
		all[i] = Explain(e.Err, e.Addr)
	}
	return errors.Join(all...)
}

// Refused reports whether the caller's credential or TLS is at fault, so that trying again does not help.
func Refused(err error) bool {
	code := status.Code(err)
	_, unusable := errors.AsType[*unusableError](err)
	if code == codes.Unavailable && !unusable {
		return strings.Contains(err.Error(), tlsFails) || strings.Contains(err.Error(), wrongProtocol)
	}
	return unusable || code == codes.Unauthenticated || code == codes.PermissionDenied
}

// probe asks whether a node is at an address, by a call that every caller may make.
func probe(ctx context.Context, n *Flags, addr string) error {
	c, err := n.Client([]string{addr})
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }() // the answer is there, or there is none
	ctx, cancel := context.WithTimeout(ctx, n.Timeout)
	defer cancel()
	r, err := healthv1.NewHealthClient(c.Conn()).Check(ctx, &healthv1.HealthCheckRequest{})
	if err == nil && r.GetStatus() != healthv1.HealthCheckResponse_SERVING {
		return fmt.Errorf("%s cannot respond now: it is starting or stopping", addr)
	}
	return Explained(err)
}

// Answering returns the addresses at which a node answers, and warns of the others. It is an error
// if there is none.
func Answering(ctx context.Context, s *console.Streams, n *Flags) ([]string, error) {
	var addrs []string
	var errs []error
	if err := n.Load(); err != nil {
		return nil, err
	}
	for _, addr := range n.Addr {
		if err := probe(ctx, n, addr); err != nil {
			errs = append(errs, err)
			continue
		}
		addrs = append(addrs, addr)
	}
	if len(addrs) == 0 {
		return nil, errors.Join(errs...)
	}
	for _, err := range errs {
		s.Warn("going on without a node: %v", err)
	}
	return addrs, nil
}

// Addresses returns the values of --addr as package client takes them.
func Addresses(given []string) []string {
	addrs := make([]string, len(given))
	for i, addr := range given {
		addrs[i] = Reachable(addr, grpcPort)
	}
	return addrs
}

// dnsScheme begins an address that stands for all addresses of a name.
const dnsScheme = "dns:///"

// Ports of a node, for addresses without one.
const (
	grpcPort = "7070"
	HTTPPort = "7072"
)

// Reachable returns the address at which this machine reaches a node that was given as
// HOST, HOST:PORT, or as the address where it listens: :7070 and 0.0.0.0:7070 are every
// address, of which loopback is one. unix:PATH and dns:///NAME:PORT stay as they are.
func Reachable(addr, port string) string {
	if _, ok := listen.Socket(addr); ok || strings.HasPrefix(addr, dnsScheme) {
		return addr
	}
	host, given, err := net.SplitHostPort(addr)
	if err != nil {
		host = strings.Trim(addr, "[]")
	} else {
		port = given
	}
	if ip, err := netip.ParseAddr(host); host == "" || err == nil && ip.IsUnspecified() {
		host = "127.0.0.1"
		if ip.Is6() {
			host = "::1"
		}
	}
	return net.JoinHostPort(host, port)
}

// Misasked makes the error of a call one of usage if the node refused the request itself:
// for commands whose arguments are the request.
func Misasked(err error) error {
	if status.Code(err) == codes.InvalidArgument {
		return &console.Exit{Code: console.ExitUsage, Err: err}
	}
	return err
}

// Dial returns a bare connection to one node, for what measures calls; it is made with the
// first.
func Dial(addr string) (*grpc.ClientConn, error) {
	return grpcdial.NewClient("passthrough:///"+Reachable(strings.TrimPrefix(addr, dnsScheme), grpcPort), grpc.WithNoProxy(),
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(bounds.MaxAnswer)))
}

// A failure says what a call's error means, and still is that error.
type failure struct {
	text  string
	cause error
}

func (e *failure) Error() string { return e.text }
func (e *failure) Unwrap() error { return e.cause }

// connectTimeout matches the errors of a connection that was given up. Without TLS, gRPC closes it while it waits for
// the server's preface.
var connectTimeout = regexp.MustCompile(`context deadline exceeded|i/o timeout|server preface: .*use of closed network`)

// Explain turns the error of a call to one address into one that says what to do.
func Explain(err error, addr string) error {
	st, ok := status.FromError(err)
	if err == nil || !ok {
		return err
	}
	say := func(format string, args ...any) error { return &failure{fmt.Sprintf(format, args...), err} }
	switch st.Code() {
	case codes.Unauthenticated:
		return say("%s does not know who calls: %s (give a key with --key-file or in WEIR_KEY, or a certificate with --tls-cert)", addr, st.Message())
	case codes.PermissionDenied:
		return say("%s does not allow this: %s (weir auth matrix shows the roles that each call needs)", addr, st.Message())
	case codes.Unavailable:
		if err := ExplainTLS(err, addr); err != nil {
			return err
		}
		switch message := st.Message(); {
		case connectTimeout.MatchString(message):
			return say("%s did not respond in time: it may hang, be overloaded, or be cut off (%s)", addr, lastPart(message))
		case strings.Contains(message, "connection error"), strings.Contains(message, "name resolver error"):
			return say("no node responds at %s: start one with weir serve, or give its gRPC address with --addr (%s)", addr, lastPart(message))
		default:
			return say("%s cannot respond now: %s", addr, message)
		}
	case codes.DeadlineExceeded:
		return say("%s did not respond in time: try again, or allow more with --timeout", addr)
	case codes.Canceled:
		return say("stopped before %s responded", addr)
	case codes.Unimplemented:
		return say("what listens at %s does not know this call: is it the gRPC address of a node of this version, and not that of peers?", addr)
	}
	return say("%s: %s", addr, st.Message())
}

// lastPart returns the cause at the end of gRPC's message about a connection.
func lastPart(message string) string {
	if i := strings.LastIndex(message, "desc = "); i >= 0 {
		message = message[i+len("desc = "):]
	}
	return strings.TrimPrefix(strings.Trim(message, `"`), "transport: Error while dialing: ")
}
