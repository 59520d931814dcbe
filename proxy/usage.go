package proxy

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/attribute/httpsource"
	"github.com/weir-io/weir/internal/attribute/modelapi"
)

// meterAnswer makes the body of a model's successful response pass through a meter.
func (x *exchange) meterAnswer(answer *http.Response) {
	isStream := strings.HasPrefix(strings.ToLower(answer.Header.Get("Content-Type")), "text/event-stream")
	x.meter = modelapi.NewMeter(x.api.call, isStream && !httpsource.IsEncoded(answer.Header))
	answer.Body = &meteredBody{ReadCloser: answer.Body, meter: x.meter}
	if x.meter.Hides() {
		answer.Header.Del("Content-Length")
	}
}

// A meteredBody is the body of a response as its meter relays it.
type meteredBody struct {
	io.ReadCloser
	meter *modelapi.Meter
	// unread is what Read has yet to return, and err is what it returns after that.
	unread []byte
	err    error
}

func (b *meteredBody) Read(p []byte) (n int, err error) {
	for len(b.unread) == 0 && b.err == nil && len(p) > 0 {
		n, b.err = b.ReadCloser.Read(p)
		b.unread = b.meter.Feed(p[:n], errors.Is(b.err, io.EOF))
	}
	n = copy(p, b.unread)
	b.unread = b.unread[n:]
	if len(b.unread) > 0 {
		return n, nil
	}
	return n, b.err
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
