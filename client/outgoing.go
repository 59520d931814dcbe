package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"

	"google.golang.org/grpc"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	// longestPause is the most that nodes accept.
	longestPause = time.Hour
	// defaultPause follows a status 429 without a Retry-After that can be read.
	defaultPause = time.Second
)

// Pause holds back all requests with the key that r has in a policy, in all processes, and returns for how long they are
// held back now. d is at most an hour. A pause that ends later stays as it is, so many callers can report the same
// one. It is tried for up to 15 s.
func (c *Client) Pause(ctx context.Context, r Request, policy string, d time.Duration) (paused time.Duration, _ error) {
	if err := r.malformed(); err != nil {
		return 0, fmt.Errorf("pause: %w", err)
	}
	err := c.persist(ctx, func(ctx context.Context) (err error) {
		paused, err = c.askPause(ctx, r, policy, d)
		return err
	})
	return paused, err
}

func (c *Client) askPause(ctx context.Context, r Request, policy string, d time.Duration) (paused time.Duration, _ error) {
	req := &weirv1.PauseRequest{Domain: r.Domain, Attributes: r.proto().GetAttributes(), Policy: policy, Seconds: d.Seconds()}
	err := c.nodes.Do(ctx, "pause", func(ctx context.Context, conn *grpc.ClientConn) error {
		resp, err := weirv1.NewLimiterClient(conn).Pause(ctx, req)
		paused = duration(resp.GetPaused())
		return err
	})
	return paused, err
}

// Transport returns a RoundTripper for calls to someone else's API. It waits for each request's turn as
// [Client.WaitAcquire] does, sends it by base, and holds its permits until the response's body is closed. A nil base is
// [http.DefaultTransport].
//
// After a status 429, or any error status with Retry-After, it pauses the request's key in policy for all processes.
// It returns that response like any other, and does not repeat the request. A pause that fails is logged to [log/slog.Default],
// as is a request to which no policy applies.
//
// While no node answers, the mode of [WithNoAnswer] decides, or else [FailLocal] with the policy's fail_mode. If that
// mode is closed, the error wraps [ErrNoNode].
func (c *Client) Transport(base http.RoundTripper, policy string, request func(*http.Request) Request) http.RoundTripper {
	if base == nil {
		base = http.DefaultTransport
	}
	return &limitedTransport{client: c, base: base, policy: policy, request: request, log: logErrors()}
}

type limitedTransport struct {
	client  *Client
	base    http.RoundTripper
	policy  string
	request func(*http.Request) Request
	log     func(error)
}

// RoundTrip implements [http.RoundTripper].
func (t *limitedTransport) RoundTrip(out *http.Request) (*http.Response, error) {
	r := t.request(out)
	r.defaultMode = true
	hold, err := t.client.WaitAcquire(out.Context(), r)
	if err != nil {
		if out.Body != nil {
			_ = out.Body.Close() // a RoundTripper must
		}
		return nil, err
	}
	if hold.Verdict.unmatched() && hold.Verdict.DegradedReason != reasonNoAnswer {
		t.log(fmt.Errorf("client: policy %s does not apply to a request, so it did not wait: "+
			"check the domain %s and the names of the attributes", t.policy, r.Domain))
	}
	resp, err := t.base.RoundTrip(out)
	if err != nil {
		_ = hold.Release() // the permits free themselves after their ttl
		return nil, err
	}
	if d := pauseAfter(resp, time.Now()); d > 0 {
		if _, err := t.client.Pause(out.Context(), r, t.policy, d); err != nil {
			t.log(err)
		}
	}
	if len(hold.Verdict.Permits()) > 0 {
		resp.Body = &holdingBody{resp.Body, hold}
	}
	return resp, nil
}

// pauseAfter returns for how long a response asks its callers to pause, or 0.
func pauseAfter(resp *http.Response, now time.Time) time.Duration {
	if resp.StatusCode < http.StatusBadRequest {
		return 0
	}
	field := resp.Header.Get("Retry-After")
	if seconds, err := strconv.ParseFloat(field, 64); err == nil && seconds >= 0 {
		return time.Duration(min(seconds, longestPause.Seconds()) * float64(time.Second))
	}
	if until, err := http.ParseTime(field); err == nil {
		return min(max(until.Sub(now), 0), longestPause)
	}
	if resp.StatusCode == http.StatusTooManyRequests {
		return defaultPause
	}
	return 0
}

// A holdingBody releases its permits when it is closed.
type holdingBody struct {
	io.ReadCloser
	hold *Hold
}

// Close closes the body, and releases the permits.
func (b *holdingBody) Close() error {
	err := b.ReadCloser.Close()
	_ = b.hold.Release() // the permits free themselves after their ttl
	return err
}

// Write writes to a connection that has switched protocols.
func (b *holdingBody) Write(p []byte) (int, error) {
	if w, ok := b.ReadCloser.(io.Writer); ok {
		return w.Write(p)
	}
	return 0, errors.ErrUnsupported
}
