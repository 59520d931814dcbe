package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net/http"
	"regexp"
	"strconv"
	"sync/atomic"
	"time"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

var (
	errNotReserved = errors.New("client: the request cannot count by its response: " +
		"the Checker must pass its Request to a Client and return that Verdict")
	costSyntax = regexp.MustCompile(`^([0-9]{1,40}(\.[0-9]{0,40})?|\.[0-9]{1,40})([eE][-+]?[0-9]{1,3})?$`)
)

// asReserved is the name of the only cost of a settlement that changes no amount.
const asReserved = "="

// byResponse reports whether requests are reserved first and settled when their response ends.
func (o *MiddlewareOptions) byResponse() bool { return o.Counts != nil || o.hasCosts() }

// hasCosts reports whether requests are checked with estimates, and their real costs follow.
func (o *MiddlewareOptions) hasCosts() bool { return len(o.CostFields) > 0 || o.Costs != nil }

// countsSuccess reports whether Counts accepts any 2xx status.
func (o *MiddlewareOptions) countsSuccess() bool {
	for status := http.StatusOK; status < http.StatusMultipleChoices; status++ {
		if o.Counts(status) {
			return true
		}
	}
	return false
}

// An admission is a request that counts by its response. docs/sdks.md has the rules, which the packages for
// Python and Node.js follow too.
type admission struct {
	request Request
	verdict Verdict
	// unanswered is set if the request is served without a reservation, because no node has answered.
	unanswered bool
	// panicked is set if the handler has panicked before it wrote a status.
	panicked bool
}

// refusedKey is the key of an *atomic.Bool in a request's context. It is set if a middleware further in does not
// let the request reach its handler.
type refusedKey struct{}

// refuse tells the middlewares further out that the handler of a request does not run.
func refuse(r *http.Request) {
	if refused, ok := r.Context().Value(refusedKey{}).(*atomic.Bool); ok {
		refused.Store(true)
	}
}

// serveReserved runs the handler of a reserved request, and then settles what the response says it cost.
func (m *middleware) serveReserved(w http.ResponseWriter, r *http.Request, next http.Handler, a *admission) {
	refused, stacked := r.Context().Value(refusedKey{}).(*atomic.Bool)
	if !stacked {
		refused = new(atomic.Bool)
		r = r.WithContext(context.WithValue(r.Context(), refusedKey{}, refused))
	}
	w, k := withKeeper(w, true)
	returned, refunded, outer := false, false, len(k.onStatus)
	if m.opts.Counts != nil && !a.unanswered {
		k.onStatus = append(k.onStatus, func(status int) { // a long response must not hold a hit that does not count
			refunded = !m.opts.Counts(status)
			if refunded {
				m.settle(r, a, map[string]float64{"": 0})
			}
		})
	}
	defer func() {
		k.onStatus = k.onStatus[:outer]
		if refunded {
			return
		}
		fields := k.finalFields()
		status, known := k.finalStatus(fields)
		mayBeHijacked := r.Method == http.MethodConnect || r.Header.Get("Upgrade") != ""
		connected := r.Context().Err() == nil
		switch {
		case connected && !returned && k.status == 0:
			status, a.panicked = http.StatusInternalServerError, true
		case connected && returned && !known && !mayBeHijacked:
			m.warnOfNoStatus(r)
		}
		if costs := m.costs(r, a, status, fields, refused.Load()); len(costs) > 0 {
			m.settle(r, a, costs)
		}
	}()
	next.ServeHTTP(w, r)
	returned = true
}

func (m *middleware) warnOfNoStatus(r *http.Request) {
	if m.noStatus.due() {
		slog.Warn("weir: a handler has returned without a status, so its request stays counted: "+
			"write the response, also that of an error, before the middleware returns", "path", r.URL.Path)
	}
}

// costs returns the costs that a response changes. A request without a status stays counted, because a client
// could otherwise avoid the limit by disconnecting.
func (m *middleware) costs(r *http.Request, a *admission, status int, header http.Header, refused bool) map[string]float64 {
	uncounted := status != 0 && m.opts.Counts != nil && !m.opts.Counts(status)
	if uncounted && a.panicked {
		uncounted = m.opts.countsSuccess() // a limiter that counts only failures, as of logins, counts this one
	}
	costs := map[string]float64{}
	if uncounted {
		if !a.unanswered {
			costs[""] = 0
		}
		return costs
	}
	given := m.addReported(r, header, costs)
	holdsEstimate := m.opts.hasCosts() && !given && !a.unanswered
	switch {
	case !m.opts.hasCosts() && a.verdict.metered: // otherwise its hits would show as an estimate
		costs[asReserved] = 0
	case holdsEstimate && refused:
		costs[""] = 0
	case holdsEstimate && turnedAway(r.Method, status):
		costs["*"] = 0
		if a.request.Hits > 1 && m.opts.Counts == nil {
			costs[""] = 0
		}
	}
	return costs
}

// addReported adds the costs that the handler has reported. given is also set by one that is not valid.
func (m *middleware) addReported(r *http.Request, header http.Header, costs map[string]float64) (given bool) {
	add := func(name, source, text string) {
		given = true
		cost, err := strconv.ParseFloat(text, 64)
		if err != nil || !costSyntax.MatchString(text) || cost > math.MaxUint32 {
			m.opts.OnError(r, fmt.Errorf("client: the response's %s is %.40q, not a cost from 0 to %d: the estimate stays counted",
				source, text, uint32(math.MaxUint32)))
			return
		}
		costs[name] = cost
	}
	if m.opts.Costs != nil {
		for name, cost := range m.opts.Costs(r) {
			add(name, cmp.Or(name, "cost"), strconv.FormatFloat(cost, 'g', -1, 64))
		}
	}
	for name, field := range m.opts.CostFields {
		if text := lastValue(header, field); text != "" {
			add(name, field, text)
		}
	}
	return given
}

// turnedAway reports whether a response is of the kind that routers and guards send in place of the handler's.
func turnedAway(method string, status int) bool {
	switch status {
	case http.StatusMovedPermanently, http.StatusTemporaryRedirect, http.StatusPermanentRedirect:
		return true
	}
	return status/100 == 4 || status != 0 && method == http.MethodOptions
}

// lastValue returns the last value of a field. A trailer, announced or not, comes after the header.
func lastValue(header http.Header, field string) string {
	last := func(key string) string {
		if values := header[key]; len(values) > 0 {
			return values[len(values)-1]
		}
		return ""
	}
	canonical := http.CanonicalHeaderKey(field)
	return cmp.Or(last(http.TrailerPrefix+canonical), last(http.TrailerPrefix+field), last(canonical))
}

// settle sends a settlement. The end of the response waits for one attempt, unless nodes were failing at the check
// or no amount changes. Retries go on in the background.
func (m *middleware) settle(r *http.Request, a *admission, costs map[string]float64) {
	c := a.verdict.from
	if c == nil {
		m.opts.OnError(r, errNotReserved)
		return
	}
	in := settlement(a.verdict.reservation, costs)
	if local := a.verdict.admission; local != nil {
		c.settleLocally(local, in)
		return
	}
	var check *weirv1.CheckRequest
	if a.unanswered {
		check = emptyReservation(a.request)
	}
	d, err := newDelivery(check, in)
	ctx, done := context.WithoutCancel(r.Context()), make(chan struct{})
	switch {
	case m.opts.OnSettleError != nil:
		d.fail = m.opts.OnSettleError
	case m.logError != nil && !c.readsContexts:
		d.fail = m.logError
	default:
		d.caller, d.callerBytes = ctx, sizeOfRequest(r)
		d.fail = func(err error) { m.opts.OnError(r, err) }
	}
	if err != nil {
		d.fail(err)
		return
	}
	deliver := func(context.Context) {
		defer close(done)
		c.deliver(ctx, d)
	}
	if !c.inBackground(deliver) {
		deliver(ctx)
	}
	if _, unchanged := costs[asReserved]; unchanged || a.unanswered || (a.verdict.Degraded && !a.verdict.byOwner()) {
		return
	}
	select {
	case <-done:
	case <-time.After(c.timeout):
	}
}

// byOwner reports whether a degraded verdict comes from an owner that answers.
func (v *Verdict) byOwner() bool { return v.DegradedReason == "cold" || v.DegradedReason == "region" }

// settlement returns the message that settles a reservation with some costs.
func settlement(reservation []byte, costs map[string]float64) *weirv1.SettleRequest {
	named := &weirv1.SettleCosts{Reservation: reservation, Hits: map[string]uint32{}, Decimals: map[string]float64{}}
	for name, cost := range costs {
		if name == "" || cost == math.Trunc(cost) { // hits have no weight, so they are rounded here
			named.Hits[name] = uint32(math.Ceil(cost))
		} else {
			named.Decimals[name] = cost
		}
	}
	return &weirv1.SettleRequest{Costs: named}
}
