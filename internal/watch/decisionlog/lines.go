package decisionlog

import (
	"math/rand/v2"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/file/jsonlog"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/watch/label"
	"github.com/weir-io/weir/internal/watch/tap"
)

var _ tap.Watcher = (*Log)(nil)

// A line is one line of the decision log.
type line struct{ jsonlog.Line }

// begin starts a new line with the fields that all kinds have.
func (w *line) begin(at int64, node, kind string) {
	w.Begin(at)
	w.Text("node", node)
	w.Text("kind", kind)
}

func (w *line) labels(name string, set label.Set) {
	w.BeginObject(name)
	for name, value := range set.All() {
		w.Member(name, value)
	}
	w.EndObject()
}

// Watch implements [tap.Watcher]. It looks at all checks, not at the tap's sample. A check gets a line for its
// verdict, and one for each shadow policy that would have denied it.
func (l *Log) Watch(v *tap.View) {
	var dropped int64
	note := func(i int, s *limiter.LimitStatus) {
		if l.admit(v.Batch.At) {
			l.noteCheck(v, i, s)
		} else {
			dropped++
		}
	}
	for i := range v.Batch.Verdicts {
		verdict := &v.Batch.Verdicts[i]
		if verdict.Err != nil || !tap.Counts(&v.Batch.Requests[i]) {
			continue
		}
		if !verdict.Allowed || l.cfg.Allowed > 0 && rand.Float64() < l.cfg.Allowed {
			note(i, deciding(verdict))
		}
		var noted *limiter.LimitStatus // the limits of a policy follow each other
		for j := range verdict.Limits {
			if s := &verdict.Limits[j]; s.Shadow && !s.Allowed && (noted == nil || noted.Policy != s.Policy) {
				note(i, s)
				noted = s
			}
		}
	}
	if dropped > 0 {
		l.out.Drop(dropped)
	}
}

// deciding returns the limit that decided a verdict, nil if none did.
func deciding(v *limiter.Verdict) *limiter.LimitStatus {
	if v.Deciding < 0 || v.Deciding >= len(v.Limits) {
		return nil
	}
	return &v.Limits[v.Deciding]
}

// noteCheck queues the line of the i-th check and one of its limits, which may be nil.
func (l *Log) noteCheck(v *tap.View, i int, s *limiter.LimitStatus) {
	c := v.At(i)
	mode, reason, by, degraded := "enforce", c.Verdict.Reason, c.Verdict.By, c.Verdict.Degraded
	if s != nil && s.Shadow {
		mode, reason, by, degraded = "shadow", limiter.Limited, "", s.Degraded
		if degraded == bucket.Closed {
			reason = limiter.Unavailable
		}
	}
	w := l.lines.Get().(*line)
	w.begin(v.Batch.At, l.cfg.NodeID, "check")
	w.Text("domain", c.Request.Domain)
	w.Truth("allowed", c.Verdict.Allowed)
	w.Text("mode", mode)
	w.Text("reason", reason.String())
	w.Text("by", by)
	switch {
	case s != nil:
		w.limit(c, s)
	case c.Request.NoHits, c.Request.Free:
		w.Number("hits", 0)
	default:
		w.Number("hits", max(c.Request.Hits, 1))
	}
	w.Text("degraded", limiter.DegradedName(degraded))
	w.Number("policy_version", int64(v.Batch.VersionOf(c.Verdict)))
	w.labels("attributes", c.Attributes())
	l.out.Put(w.End(), false)
	l.lines.Put(w)
}

// limit adds the fields of one limit of a check.
func (w *line) limit(c *tap.Check, s *limiter.LimitStatus) {
	if s.Policy.Domain != c.Request.Domain {
		w.Text("policy_domain", s.Policy.Domain)
	}
	w.Text("policy", s.Policy.Name)
	w.Text("limit_name", s.Limit.Name)
	w.labels("key", c.Key(s))
	w.Number("hits", s.Hits)
	w.Number("limit", s.Status.Limit)
	w.Number("remaining", s.Remaining)
	if s.RetryAfter == bucket.Never {
		w.Number("retry_after", -1)
	} else {
		w.Fraction("retry_after", float64(s.RetryAfter)/1e9)
	}
}

func (l *Log) droppedLine(n int64) []byte {
	var w line
	w.begin(l.cfg.Clock.Now(), l.cfg.NodeID, "dropped")
	w.Number("dropped", n)
	return w.End()
}

// An Event is the start, a step or the end of an emergency or a rollout. Its fields are those of
// policystore.Event.
type Event struct {
	Time          int64
	Kind, Action  string
	Name          string
	Domains       []string
	Stage         string
	Until         int64
	Actor, Reason string
	PolicyVersion bucket.PolicyVersion
}

// Note queues the line of an event. The rate does not hold for it, and checks leave room for it in the queue.
func (l *Log) Note(e Event) {
	var w line
	w.begin(e.Time, l.cfg.NodeID, e.Kind)
	w.Text("event", e.Action)
	w.Text("name", e.Name)
	w.Texts("domains", e.Domains)
	w.Text("stage", e.Stage)
	if e.Until != 0 {
		w.Text("until", time.Unix(0, e.Until).UTC().Format(time.RFC3339Nano))
	}
	w.Text("actor", e.Actor)
	w.Text("reason", e.Reason)
	w.Number("policy_version", int64(e.PolicyVersion))
	l.out.Put(w.End(), true)
}
