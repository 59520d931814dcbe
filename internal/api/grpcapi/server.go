// Package grpcapi is the gRPC server of a node: weir.v1.Limiter, health and reflection, and
// every service that is registered with it.
//
// Check, CheckBatch and CheckStream go through package codec, which reads a message once and
// writes the answer by hand. All other messages go through generated code. The server
// translates; package limiter decides.
//
// # Concurrency
//
// A [Server] is safe for concurrent use. Serve blocks until Shutdown, which ends every
// goroutine of the server and waits for it. Every message, queue and call is bounded.
package grpcapi

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/weir-io/weir/internal/api/admission"
	"github.com/weir-io/weir/internal/api/codec"
	"github.com/weir-io/weir/internal/api/connections"
	"github.com/weir-io/weir/internal/api/grpccodec"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/security/access"
	"github.com/weir-io/weir/internal/watch/tracing"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Config is what a Server is made of.
type Config struct {
	Limiter *limiter.Limiter
	Gate    *admission.Gate   // refuses checks until the node can answer one; nil = open
	Budget  *admission.Budget // bounds the memory of batches and answers; nil = no bound
	Guard   *access.Guard     // admits calls; nil = all
	Tracer  *tracing.Tracer   // traces the calls that were admitted; nil = none
	// Ready returns nil while the node is ready, else what is missing. Health follows it.
	// nil = always ready.
	Ready func() error
	// TakesClients returns nil if clients may move to the node, else why not. A health check with the metadata
	// weir-rebalance also follows it. nil = whenever the node is ready.
	TakesClients func() error
	// AppendHints appends the fields node and hints to the answer of a stream; nil = there are none.
	AppendHints func([]byte, *limiter.Batch) []byte
	// NoWorkers keeps no idle goroutines for calls. It suits a server that has no socket.
	NoWorkers bool
}

// Server is the gRPC server of a node.
type Server struct {
	limiter *limiter.Limiter
	gate    *admission.Gate
	budget  *admission.Budget
	guard   *access.Guard
	tracer  *tracing.Tracer
	hints   func([]byte, *limiter.Batch) []byte
	lanes   lanes
	ready   func() error // nil = always
	server  *grpc.Server
	health  *health.Server

	reporting sync.Mutex // keeps an older state of health from replacing a newer one
	files     protoFiles // complete before Serve

	services []string       // names that health knows; complete before Serve
	draining chan struct{}  // closed by Shutdown: streams end
	wg       sync.WaitGroup // readers of streams and the watch of health

	// inProcess is held for reading by each CheckInto. Shutdown locks it for good.
	inProcess     sync.RWMutex
	endsInProcess sync.Once

	mu   sync.Mutex
	shut bool // guarded by mu: Shutdown has begun
}

var _ grpc.ServiceRegistrar = (*Server)(nil)

// Limits of a connection. With them a client takes little memory before its first call.
const (
	maxStreams     = 100 // calls at once; a gRPC client waits if it has more
	maxHeaderBytes = 16 << 10
	connWindow     = 1 << 20
	minPing        = 10 * time.Second // a client that pings more often is disconnected
	pingIdle       = 30 * time.Second // connections silent for so long are pinged
	pingTimeout    = 10 * time.Second
	handshake      = 5 * time.Second
)

// streamWorkers is how many goroutines are kept to run calls; further calls get a new goroutine
// each. A new goroutine has to grow its stack, which takes longer than to decide a check.
const streamWorkers = 128

// New returns a server that listens nowhere yet: register further services, then call Serve.
// Call Shutdown even if Serve was never called.
func New(cfg Config) *Server {
	s := &Server{limiter: cfg.Limiter, gate: cfg.Gate, budget: cfg.Budget, lanes: newLanes(), ready: cfg.Ready, health: health.NewServer(), services: []string{"", weirv1.Limiter_ServiceDesc.ServiceName}, draining: make(chan struct{})}
	s.guard, s.tracer, s.hints = cfg.Guard, cfg.Tracer, cfg.AppendHints
	s.services = append(s.services, "ratelimit") // the name that probes of envoyproxy/ratelimit ask for
	workers := uint32(streamWorkers)
	if cfg.NoWorkers {
		workers = 0
	}
	s.server = grpc.NewServer(
		grpc.ForceServerCodecV2(grpccodec.New()),
		grpc.MaxRecvMsgSize(bounds.MaxAdminMessage), // Limiter's messages are refused earlier, by the codec
		grpc.MaxSendMsgSize(bounds.MaxAnswer),
		grpc.MaxConcurrentStreams(maxStreams),
		grpc.MaxHeaderListSize(maxHeaderBytes),
		grpc.InitialWindowSize(codec.StreamWindow), grpc.InitialConnWindowSize(connWindow),
		grpc.ConnectionTimeout(handshake),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: minPing, PermitWithoutStream: true}),
		// An old connection takes no new calls. No call is cancelled for that, so an open stream keeps it.
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: pingIdle, Timeout: pingTimeout, MaxConnectionAge: connections.MaxAge}),
		grpc.NumStreamWorkers(workers),
		grpc.WaitForHandlers(true),
		grpc.UnknownServiceHandler(handleUnknown),
	)
	s.server.RegisterService(recordingErrors(protected(s.guard, s.tracer.Service(limiterService()))), s)
	healthv1.RegisterHealthServer(guarded{s.server, s.guard}, currentHealth{s.health, s.reportHealth, cfg.TakesClients})
	s.files.serve(guarded{s.server, s.guard})
	s.reportHealth()
	return s
}

// RegisterService adds a service before Serve. Its methods answer a malformed message
// with INVALID_ARGUMENT, and health reports it together with the node. A service without generated
// code gives its [protoreflect.FileDescriptor] as desc.Metadata, for reflection.
func (s *Server) RegisterService(desc *grpc.ServiceDesc, service any) {
	guarded{s.server, s.guard}.RegisterService(s.tracer.Service(desc), service)
	if file, ok := desc.Metadata.(protoreflect.FileDescriptor); ok {
		s.files.add(file)
	}
	s.services = append(s.services, desc.ServiceName)
	s.reportHealth()
}

// A guarded server admits the calls of its services, checks their messages, and counts them in the budget.
type guarded struct {
	*grpc.Server
	guard *access.Guard
}

func (g guarded) RegisterService(desc *grpc.ServiceDesc, service any) {
	g.Server.RegisterService(recordingErrors(codec.Budgeted(grpccodec.Strict(protected(g.guard, desc), bounds.MaxAdminMessage))), service)
}

// Serve answers the calls that arrive at l until Shutdown, and closes l.
func (s *Server) Serve(l net.Listener) error {
	s.mu.Lock()
	if !s.shut { // else Shutdown may wait already
		s.wg.Go(s.watchHealth)
	}
	s.mu.Unlock()
	if err := s.server.Serve(s.budget.Listen(l)); err != nil && !errors.Is(err, grpc.ErrServerStopped) {
		return fmt.Errorf("serve gRPC at %s: %w", l.Addr(), err)
	}
	return nil
}

// Shutdown accepts no more calls, ends streams with UNAVAILABLE so that their clients go to
// another node, and returns once all accepted calls are answered. Calls still in flight when
// ctx ends are cancelled.
func (s *Server) Shutdown(ctx context.Context) error {
	s.mu.Lock()
	if !s.shut {
		s.shut = true
		close(s.draining)
	}
	s.mu.Unlock()
	s.health.Shutdown()
	done := make(chan struct{})
	go func() {
		defer close(done)
		s.server.GracefulStop()
	}()
	var err error
	select {
	case <-done:
	case <-ctx.Done():
		err = fmt.Errorf("calls in flight were cancelled: %w", ctx.Err())
		s.server.Stop()
		<-done
	}
	s.endsInProcess.Do(s.inProcess.Lock) // each check has a deadline
	s.wg.Wait()
	return err
}
