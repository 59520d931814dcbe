package proxy

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/attribute/httpsource"
	"github.com/weir-io/weir/internal/proxy/modelapi"
)

// usageWait is how long a stream is read on for its usage, if its client leaves at the end of the text.
const usageWait = time.Second

// A modelCall is a request to a model server. It ends when its client leaves, or up to usageWait later if its usage is due.
type modelCall struct {
	client context.Context
	cancel context.CancelFunc
	// awaitsUsage is the meter's last AwaitsUsage, for the goroutine that sees the client leave.
	awaitsUsage atomic.Bool
}

// beginCall returns the request to send in place of r.
func (x *exchange) beginCall(r *http.Request) *http.Request {
	ctx, cancel := context.WithCancel(context.WithoutCancel(r.Context()))
	x.call = &modelCall{client: r.Context(), cancel: cancel}
	context.AfterFunc(r.Context(), x.call.end)
	return r.WithContext(ctx)
}

func (c *modelCall) end() {
	if c.awaitsUsage.Load() {
		time.AfterFunc(usageWait, c.cancel)
	} else {
		c.cancel()
	}
}

// meterAnswer makes the body of a model's successful response pass through a meter.
func (x *exchange) meterAnswer(answer *http.Response) {
	isStream := strings.HasPrefix(strings.ToLower(answer.Header.Get("Content-Type")), "text/event-stream")
	x.meter = modelapi.NewMeter(x.api.call, isStream && !httpsource.IsEncoded(answer.Header))
	answer.Body = &meteredBody{ReadCloser: answer.Body, meter: x.meter, call: x.call}
	if x.meter.Hides() {
		answer.Header.Del("Content-Length")
	}
}

// A meteredBody is the body of a response as its meter relays it.
type meteredBody struct {
	io.ReadCloser
	meter *modelapi.Meter
	call  *modelCall
	// unread is what Read has yet to return, and err is what it returns after that.
	unread []byte
	err    error
}

func (b *meteredBody) Read(p []byte) (n int, err error) {
	for len(b.unread) == 0 && b.err == nil && len(p) > 0 {
		b.feed(p)
	}
	n = copy(p, b.unread)
	b.unread = b.unread[n:]
	if len(b.unread) > 0 {
		return n, nil
	}
	return n, b.err
}

// feed reads the next bytes into p, and passes them to the meter.
func (b *meteredBody) feed(p []byte) {
	n, err := b.ReadCloser.Read(p)
	if b.call.client.Err() != nil {
		b.meter.ClientLeft()
	}
	b.unread, b.err = b.meter.Feed(p[:n], errors.Is(err, io.EOF)), err
	b.call.awaitsUsage.Store(err == nil && b.meter.AwaitsUsage())
	if b.call.client.Err() != nil && !b.call.awaitsUsage.Load() {
		b.call.cancel()
	}
}

// Close reads on while the usage is due. That happens if a write to the client has failed.
func (b *meteredBody) Close() error {
	if b.call.awaitsUsage.Load() {
		b.meter.ClientLeft()
		defer time.AfterFunc(usageWait, b.call.cancel).Stop()
		for p := make([]byte, 4<<10); b.call.awaitsUsage.Load(); {
			b.feed(p)
		}
	}
	return b.ReadCloser.Close()
}

// usedTokens returns the costs of a request to a model server whose response has ended.
func (p *Proxy) usedTokens(r *http.Request) map[string]float64 {
	x := exchangeOf(r)
	used, reported, known := modelapi.Tokens{}, modelapi.Tokens{}, true
	serving, isServed := r.Context().Value(servingKey{}).(context.Context)
	graceEnded := isServed && serving.Err() != nil
	clientLeft := !x.fromService && x.own.status == 0 && !graceEnded
	switch {
	case x.meter != nil:
		used, known = x.meter.Used()
		reported = x.meter.Reported()
		if x.api.route == 0 {
			used, known = reported, true
		}
		if used != reported && x.meter.Ended() {
			p.log.Warn("a model's response has no usage, so the call costs an estimate", "model", x.api.call.Model)
		}
	case clientLeft:
		used.Input = x.api.call.Estimate.Input
	}
	if x.visit != nil {
		x.visit.used, x.visit.estimated = used, used != reported
	}
	if v, decided := client.FromContext(r.Context()); !known && decided && !v.Degraded {
		return nil // the ledger then shows the estimate as unsettled
	}
	return map[string]float64{
		modelapi.CostInput: float64(used.Input), modelapi.CostCached: float64(used.Cached), modelapi.CostOutput: float64(used.Output),
	}
}

// recordCostFields warns while the successful responses of the service have none of Config.CostFields.
func (p *Proxy) recordCostFields(x *exchange) {
	if len(p.cfg.CostFields) == 0 || !x.succeeded {
		return
	}
	for _, field := range p.cfg.CostFields {
		if name := http.CanonicalHeaderKey(field); x.Header()[name] != nil || x.Header()[http.TrailerPrefix+name] != nil {
			p.missingCosts.Store(0)
			return
		}
	}
	inARow := p.missingCosts.Add(1)
	if inARow >= manyMissing {
		p.log.Warn("responses have no header or trailer of --cost-field, so requests cost their estimates: for a model, use --api llm")
	}
}
