package reach_test

import (
	"testing"

	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/reach"
	"github.com/weir-io/weir/ring"
)

func TestOnlyTroubleIsReported(t *testing.T) {
	b := event.Process{ID: "b", Boot: 1}
	table := &ring.Table{Members: []ring.Member{{ID: "a", Boot: 1, State: ring.Up}, {ID: "b", Boot: 1, State: ring.Up}, {ID: "dead", State: ring.Silent}}}
	var a, other reach.Machine
	for _, tt := range []struct {
		ms                    int64
		reaches, leased, lost bool // a's situation, and whether its report is lost
		reports               bool
		thoughtWell           bool // by the other node afterwards
	}{
		{ms: 0, reaches: true, leased: true, thoughtWell: true},
		{ms: 50, leased: true, reports: true},
		{ms: 100, leased: true},
		{ms: 300, leased: true, reports: true},
		{ms: 350, reaches: true, leased: true, reports: true, thoughtWell: true},
		{ms: 400, reaches: true, reports: true},
		{ms: 450, reaches: true, leased: true, reports: true, lost: true},
		{ms: 1400, reaches: true, leased: true, thoughtWell: true},
	} {
		now, s := event.Time{Mono: tt.ms * 1e6}, &event.Situation{Self: event.Process{ID: "a", Boot: 1}, Table: table, Leased: tt.leased}
		if tt.reaches {
			s.Alive = []event.Process{b}
		}
		report := a.Step(now, s)
		if other.Step(now, s); report != nil && !tt.lost {
			other.Received(now, "a", report)
		}
		if well := other.Map().Reaches("a", "b") && other.Map().Leased("a"); (report != nil) != tt.reports || well != tt.thoughtWell {
			t.Errorf("%+v: report %+v, thought well: %t", tt, report, well)
		}
	}
}

func TestLossIsRememberedForASecond(t *testing.T) {
	var m reach.Machine
	s := &event.Situation{Table: &ring.Table{}, Leased: true}
	for _, tt := range []struct {
		ms              int64
		report          *reach.Report
		reaches, lately bool // of a and b
	}{
		{ms: 0, report: &reach.Report{Silent: []string{"b", "c"}}, lately: true},
		{ms: 100, report: &reach.Report{Silent: []string{"c"}}, reaches: true, lately: true},
		{ms: 200, report: &reach.Report{}, reaches: true, lately: true},
		{ms: 1099, reaches: true, lately: true},
		{ms: 1100, reaches: true},
	} {
		now := event.Time{Mono: tt.ms * 1e6}
		if m.Step(now, s); tt.report != nil {
			m.Received(now, "a", tt.report)
		}
		if reaches, lately := m.Map().Reaches("a", "b"), m.Map().LostLately("a", "b"); reaches != tt.reaches || lately != tt.lately {
			t.Errorf("%+v: reaches: %t, lost lately: %t", tt, reaches, lately)
		}
	}
	if len(m.Map()) != 0 {
		t.Errorf("reports are left: %+v", m.Map())
	}
}
