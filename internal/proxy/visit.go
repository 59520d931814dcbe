package proxy

import (
	"bufio"
	"context"
	"net"
	"net/http"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/proxy/modelapi"
)

// An outcome is what the limits made of a request.
type outcome uint8

const (
	malformed outcome = iota // it is ambiguous, or a node refused its attributes
	allowed
	denied
	undecided // no node answered, none may decide, or there was no room for its body
)

var outcomeNames = [...]string{malformed: "malformed", allowed: "allowed", denied: "denied", undecided: "undecided"}

// A visit is what metrics and the access log learn of one request. It wraps the server's writer.
type visit struct {
	http.ResponseWriter
	began      time.Time
	peer       string
	attributes []client.Attribute // none if the request is ambiguous

	asked   bool          // a check was made
	waited  time.Duration // for its verdict
	verdict client.Verdict
	outcome outcome
	excused *excuse

	status   int   // of the final answer; 0 until its head is written
	bytes    int64 // of its body
	complete bool  // the answer was not broken off

	// used is what a call of a model has cost, and estimated is set if that differs from what the server has reported.
	used      modelapi.Tokens
	estimated bool
}

// observe makes the metrics and opens the access log.
func (p *Proxy) observe() (err error) {
	if p.metrics, err = newMetrics(p.cfg.Metrics); err != nil || p.cfg.AccessLog == "" {
		return err
	}
	return p.openAccessLog()
}

func (p *Proxy) begin(w http.ResponseWriter, r *http.Request, attributes []client.Attribute) *visit {
	p.metrics.inFlight.Inc()
	return &visit{ResponseWriter: w, began: time.Now(), peer: r.RemoteAddr, attributes: attributes}
}

// end counts and logs a request, also one that is broken off by a panic.
func (p *Proxy) end(v *visit) {
	took := time.Since(v.began)
	if v.status == 0 && v.complete {
		v.status = http.StatusOK // the server sends that for a handler that wrote nothing
	}
	if v.excused.cause != "" {
		v.outcome = v.excused.outcome
	}
	p.metrics.inFlight.Dec()
	p.metrics.add(v, took)
	if p.accessLog != nil {
		p.logVisit(v, took)
	}
}

// attribute returns the value that policies saw, "" for none.
func (v *visit) attribute(name string) string {
	for _, a := range v.attributes {
		if a.Key == name {
			return a.Value
		}
	}
	return ""
}

// clientIP returns the address of the client, or that of the peer if the request is ambiguous.
func (v *visit) clientIP() string {
	if ip := v.attribute(httpattr.NameClientIP); ip != "" {
		return ip
	}
	return httpattr.Peer(v.peer).String()
}

// WriteHeader sends the head of an interim or final answer.
func (v *visit) WriteHeader(status int) {
	if v.status == 0 && status >= http.StatusOK {
		v.status = status
	}
	v.ResponseWriter.WriteHeader(status)
}

// Write sends a part of the body.
func (v *visit) Write(b []byte) (int, error) {
	if v.status == 0 {
		v.status = http.StatusOK
	}
	n, err := v.ResponseWriter.Write(b)
	v.bytes += int64(n)
	return n, err
}

// Hijack takes the connection over, as the proxy does when the service switches protocols.
func (v *visit) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	c, rw, err := http.NewResponseController(v.ResponseWriter).Hijack()
	if err == nil {
		v.status = http.StatusSwitchingProtocols
	}
	return c, rw, err
}

// Unwrap lets http.ResponseController reach the server's writer.
func (v *visit) Unwrap() http.ResponseWriter { return v.ResponseWriter }

// noting is a checker that notes each verdict in the visit of its request.
type noting struct{ client.Checker }

// Check returns the verdict on one request.
func (n noting) Check(ctx context.Context, r client.Request) (client.Verdict, error) {
	began := time.Now()
	verdict, err := n.Checker.Check(ctx, r)
	v := ctx.Value(exchangeKey{}).(*exchange).visit
	v.asked, v.waited, v.verdict, v.outcome = true, time.Since(began), verdict, outcomeOf(&verdict, err)
	return verdict, err
}

// outcomeOf classes the result of a check as [client.Middleware] does.
func outcomeOf(v *client.Verdict, err error) outcome {
	switch code := status.Code(err); {
	case code == codes.InvalidArgument, code == codes.ResourceExhausted:
		return malformed
	case v.Local && (v.Reason == client.Limited || v.Reason == client.Blocked):
		return denied
	case err != nil, v.DegradedReason == "no_answer", !v.Allowed && v.Reason == client.Unavailable:
		return undecided
	case v.Allowed:
		return allowed
	}
	return denied
}
