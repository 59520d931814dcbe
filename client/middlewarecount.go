package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"regexp"
	"strconv"
	"time"
)

// maxSettling is how many settlements of one middleware may outlast their requests. Further requests wait for theirs.
const maxSettling = 10_000

var (
	errNotReserved = errors.New("client: the request cannot count by its response: " +
		"the Checker must pass its Request to a Client and return that Verdict")
	costSyntax = regexp.MustCompile(`^[0-9]{1,20}(\.[0-9]{1,20})?$`)
)

// byResponse reports whether requests are reserved first and settled when their response ends.
func (o *MiddlewareOptions) byResponse() bool { return o.Counts != nil || len(o.CostFields) > 0 }

// serveReserved runs the handler of a reserved request, and then settles what the response says it cost.
func (m *middleware) serveReserved(w http.ResponseWriter, r *http.Request, next http.Handler, v Verdict) {
	w, k := withKeeper(w, true)
	returned := false
	defer func() {
		status := k.status
		if status == 0 && !returned && r.Context().Err() == nil {
			status = http.StatusInternalServerError // the handler panics
		}
		if costs := m.costs(r, status, k.Header()); len(costs) > 0 {
			m.settle(r, &v, costs)
		}
	}()
	next.ServeHTTP(w, r)
	returned = true
}

// costs returns the costs that a response changes. A request without a status stays counted, because a client
// could otherwise avoid the limit by disconnecting.
func (m *middleware) costs(r *http.Request, status int, header http.Header) map[string]uint32 {
	if status != 0 && m.opts.Counts != nil && !m.opts.Counts(status) {
		return map[string]uint32{"": 0}
	}
	costs := map[string]uint32{}
	for name, field := range m.opts.CostFields {
		text := lastValue(header, field)
		if text == "" {
			continue
		}
		cost, err := strconv.ParseFloat(text, 64)
		if err != nil || !costSyntax.MatchString(text) {
			m.opts.OnError(r, fmt.Errorf("client: the response's %s is %.40q, not a cost: the estimate stays counted", field, text))
			continue
		}
		costs[name] = uint32(min(math.Ceil(cost), math.MaxUint32))
	}
	return costs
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

// settle sends a settlement. The end of the response waits for one attempt, and retries go on in the background.
func (m *middleware) settle(r *http.Request, v *Verdict, costs map[string]uint32) {
	c := v.reservedAt
	if c == nil {
		m.opts.OnError(r, errNotReserved)
		return
	}
	ctx, done := context.WithoutCancel(r.Context()), make(chan struct{})
	commit := func() {
		defer close(done)
		defer m.settling.Add(-1)
		reserved := Reservation{client: c, token: v.reservation}
		if err := reserved.CommitCosts(ctx, costs); err != nil {
			m.opts.OnError(r, err)
		}
	}
	if m.settling.Add(1) > maxSettling || !c.life.run(func(context.Context) { commit() }) {
		commit()
	}
	select {
	case <-done:
	case <-time.After(c.timeout):
	}
}
