package dashboard

import (
	"bytes"
	"context"
	"hash/maphash"
	"net/http"
	"slices"
	"time"

	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/api/sse"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/base/shed"
)

// A stream renders its page every second. If that takes long it waits longer, restFactor times as long but at most
// longestPause, so that tabs cannot use up a busy node.
const (
	shortestPause = time.Second
	longestPause  = 5 * time.Second
	restFactor    = 20
)

// stream sends the live regions of a page until the tab, the caller's rights or the node end. Its events are
// region, with the HTML of one that has changed, and beat, after each round.
func (d *Dashboard) stream(q *request) {
	ctx, cancel := d.cfg.Watch.Lasting(q.r.Context())
	defer cancel()
	tab := d.tabs.add(cancel)
	defer d.tabs.remove(tab)
	if tab == nil {
		d.cfg.Shed.Add(shed.Streams)
		problem.WriteStatus(q.w, http.StatusServiceUnavailable, "this node keeps too many tabs live: close some, or open another node", "")
		return
	}
	if q.page.template == "" || len(templatesOf(q.page.template).regions) == 0 {
		q.w.WriteHeader(http.StatusNoContent)
		return
	}
	out := sse.Open(ctx, q.w)
	defer out.Close()
	q.Live = true
	caller, sent := q.Caller(), map[string]uint64{}
	for q.stillAdmitted(caller) {
		began := time.Now()
		if !d.addRegions(ctx, q, out, sent) {
			return
		}
		if out.Add("", "beat", nil); out.Flush() != nil {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(min(max(restFactor*time.Since(began), shortestPause), longestPause)):
		}
	}
}

var regionSeed = maphash.MakeSeed()

// addRegions loads the page, and adds the regions whose hash differs from that in sent. If the page cannot be
// loaded, the notices say why. It reports whether the stream can go on.
func (d *Dashboard) addRegions(ctx context.Context, q *request, out *sse.Writer, sent map[string]uint64) bool {
	load, cancel := context.WithTimeout(q.context(ctx), loadTime)
	defer cancel()
	defer q.hold.Resize(0)
	t, regions := templatesOf(q.page.template), []string{noticesRegion}
	q.Notices, q.Since, q.partial = nil, time.Time{}, false
	data, err := q.page.load(load, q)
	if err == nil && data == nil {
		return false // the page has answered by itself, as with a redirect
	}
	if q.optional(err); err == nil {
		regions = slices.Concat(regions, t.regions)
	}
	var b bytes.Buffer
	for _, name := range regions {
		b.Reset()
		if err := t.ExecuteTemplate(&b, name, view{request: q, D: data}); err != nil {
			d.cfg.Logger.Error("a page of the dashboard cannot be rendered", "page", q.page.template, "err", err, condition.Repeats)
			return false
		}
		if sum := maphash.Bytes(regionSeed, b.Bytes()); sum != sent[name] {
			sent[name] = sum
			out.Add("", "region", q.relink(q.addTokens(b.Bytes())))
		}
	}
	return ctx.Err() == nil
}
