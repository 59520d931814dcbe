package reputation

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/internal/policy/records"
	"github.com/weir-io/weir/internal/storage/statefile"
	"github.com/weir-io/weir/policystore"
	logstate "github.com/weir-io/weir/policystore/state"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A rig is a follower of one file, with its clock and a store that edits records as the log does.
type rig struct {
	*Follower
	t               *testing.T
	peer            *Follower // another member, or nil
	dir, dataDir    string
	feed            Feed
	state           logstate.State
	at              time.Time
	leading, seeded bool
	writes          int
	failAt          int // the write that fails; 0 = none
}

func newRig(t *testing.T) *rig {
	r := &rig{t: t, dir: t.TempDir(), at: time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC), leading: true, seeded: true}
	r.feed = Feed{domain: "d", list: "l", action: "none", file: r.source(""), every: time.Hour, maxAge: 24 * time.Hour}
	r.restart()
	return r
}

func (r *rig) restart() {
	log := slog.New(slog.DiscardHandler)
	r.Follower = New(Config{
		Feeds: []Feed{r.feed}, Members: r, Dir: statefile.Dir{Path: r.dataDir, Logger: log},
		Seeded: func() bool { return r.seeded }, Clock: r, Logger: log,
	})
}

func (*rig) Handle(string, func(context.Context, []byte) ([]byte, error)) {}

func (r *rig) Gather(ctx context.Context, _ string, question []byte) (map[string][]byte, map[string]error) {
	if r.peer == nil {
		return nil, nil
	}
	answer, _ := pollsTopic.Serve(ctx, question, r.peer.answer)
	return map[string][]byte{"peer": answer}, nil
}

func (r *rig) Now() int64                { return r.at.UnixNano() }
func (r *rig) Leading() bool             { return r.leading }
func (r *rig) Records() *records.Table   { return r.state.Records }
func (r *rig) source(text string) string { return write(r.t, r.dir, "list", text) }

func (r *rig) Apply(_ context.Context, c policystore.Change) (policystore.Result, error) {
	if r.writes++; r.writes == r.failAt {
		return policystore.Result{}, policystore.ErrNoLeader
	}
	after, err := r.state.EditRecords(c.Records, 1, r.Now())
	if err != nil {
		r.t.Fatal(err)
	}
	r.state.Records = after
	return policystore.Result{}, nil
}

// put writes the list as an operator does.
func (r *rig) put(fields string) {
	list := &weirv1.RecordChange_List{List: []byte(`{"domain":"d","name":"l",` + fields + "}")}
	_, _ = r.Apply(r.t.Context(), policystore.Change{Records: []*weirv1.RecordChange{{What: list}}})
	r.writes = 0
}

func (r *rig) pass(d time.Duration) {
	r.at = r.at.Add(d)
	r.round(r.t.Context(), r)
	r.tries.Wait()
}

// want checks the values in force, with ! before exceptions, and the number of writes so far.
func (r *rig) want(values string, writes int) {
	r.t.Helper()
	var got []string
	for _, e := range listOf(r, &r.feed).At(r.Now()).Entries {
		if e.Except {
			e.Value = "!" + e.Value
		}
		got = append(got, e.Value)
	}
	if strings.Join(got, " ") != values || r.writes != writes {
		r.t.Fatalf("the list is %.200q after %d writes, want %q after %d", got, r.writes, values, writes)
	}
}

// wantMetrics checks age, entries, failures and up, as far as they are given.
func (r *rig) wantMetrics(want ...float64) {
	r.t.Helper()
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(r.Follower)
	all, err := registry.Gather()
	if err != nil || len(all) != len(want) {
		r.t.Fatalf("metrics %v, %v; want %v", all, err, want)
	}
	for i, family := range all {
		m := family.GetMetric()[0]
		if got := m.GetGauge().GetValue() + m.GetCounter().GetValue(); got != want[i] {
			r.t.Errorf("%s is %v, want %v", family.GetName(), got, want[i])
		}
	}
}

func TestOnlyASeededLeaderWrites(t *testing.T) {
	r := newRig(t)
	r.source("10.0.0.1")
	r.leading = false
	r.pass(time.Second)
	r.leading, r.seeded = true, false
	r.pass(time.Second)
	r.want("", 0)
	r.seeded = true
	r.pass(time.Second)
	r.want("10.0.0.1", 1)
	r.wantMetrics(0, 1, 0, 1)
	r.leading = false
	r.pass(time.Second)
	r.wantMetrics(0)
}

func TestEntriesAreRenewedAndEnd(t *testing.T) {
	r := newRig(t)
	r.source("10.0.0.1\n10.0.0.2")
	r.pass(0)
	r.source("10.0.0.2\n10.0.0.3")
	r.pass(time.Hour - 1)
	r.want("10.0.0.1 10.0.0.2", 1)
	r.pass(1)
	r.pass(4 * time.Hour)
	r.want("10.0.0.2 10.0.0.3", 2)
	r.pass(time.Hour) // a quarter of max_age
	r.want("10.0.0.2 10.0.0.3", 3)

	r.source("<html>")
	r.restart()
	r.pass(23 * time.Hour)
	r.want("10.0.0.2 10.0.0.3", 3)
	r.wantMetrics(23*3600, 2, 1, 0)
	r.pass(time.Hour)
	r.want("", 3)
	r.pass(time.Minute) // the second retry waits for two
	r.wantMetrics(24*3600+60, 0, 2, 0)
	r.source("10.0.0.3")
	r.pass(time.Minute)
	r.want("10.0.0.3", 4)
}

func TestOperatorsEntriesStay(t *testing.T) {
	r := newRig(t)
	r.put(`"attribute":"client_ip","entries":[{"value":"10.0.0.1"},{"value":"10.1.0.0/16","except":true},` +
		`{"value":"10.0.0.2","except":true,"until":"2027-01-01T00:30:00Z"}]`)
	r.source("10.0.0.0/8\n10.0.0.1\n10.0.0.2\n10.1.0.0/16\n10.1.2.3")
	r.pass(0)
	r.want("10.0.0.0/8 10.0.0.1 !10.0.0.2 !10.1.0.0/16", 1)
	r.source("10.0.0.2")
	r.pass(time.Hour)
	r.want("10.0.0.1 10.0.0.2 !10.1.0.0/16", 2)
	for i, action := range []string{"block", "none"} {
		r.feed.action = action
		r.restart()
		r.pass(0)
		r.want("10.0.0.1 10.0.0.2 !10.1.0.0/16", 3+i)
		if got := listOf(r, &r.feed).Action; got != action {
			t.Errorf("the action is %s, want %s", got, action)
		}
	}
}

func TestListOfAnotherKindIsLeftAlone(t *testing.T) {
	for _, kind := range []string{`"attribute":"user"`, `"attribute":"client_ip","action":"allow"`} {
		r := newRig(t)
		r.put(kind + `,"entries":[{"value":"10.0.0.1"}]`)
		r.source("10.0.0.2")
		r.pass(0)
		r.want("10.0.0.1", 0)
		r.wantMetrics(0, 0, 1, 0)
	}
}

func TestShrinking(t *testing.T) {
	for name, accept := range map[string]func(*rig){
		"min_entries": func(r *rig) { r.feed.minEntries = 1; r.restart() },
		"max_age":     func(r *rig) { r.at = r.at.Add(r.feed.maxAge) },
		"removal": func(r *rig) {
			e := r.Records().Edit()
			_ = e.ChangeEntries("d", "l", nil, []string{"10.0.0.2"}, 1, r.at)
			r.state.Records = e.Table()
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			r.source(addresses(3))
			r.pass(0)
			r.source(addresses(1))
			r.pass(time.Hour)
			r.want("10.0.0.0 10.0.0.1 10.0.0.2", 1)
			accept(r)
			r.pass(time.Minute)
			r.want("10.0.0.0", 2)
		})
	}
}

func TestLargeListIsWrittenInParts(t *testing.T) {
	const n = 33_000 // with the long note, more than one change holds
	r := newRig(t)
	r.feed.list = strings.Repeat("l", 64)
	r.restart()
	r.source(addresses(n))
	r.failAt = 3
	r.pass(0)
	r.pass(time.Minute)
	r.wantMetrics(0, n, 1, 1)
}
