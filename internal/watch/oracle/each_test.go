package oracle_test

import (
	"slices"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/internal/watch/oracle"
)

func TestJudgeEachNamesEvents(t *testing.T) {
	at := func(id uint64, ms int64, allowed bool) oracle.Event {
		return oracle.Event{ID: id, N: 1, Send: ms * 1e6, Recv: ms*1e6 + 1, Allowed: allowed}
	}
	limit := oracle.Limit{Algorithm: oracle.FixedWindow, Count: 1, Period: time.Second}
	events := []oracle.Event{at(5, 2500, false), at(4, 2000, false), at(3, 1300, false), at(2, 1200, true), at(1, 1100, true)}
	got, err := oracle.JudgeEach(limit, events, oracle.Config{})
	if err != nil || !slices.Equal(got.Wrong, []uint64{2, 5}) || !slices.Equal(got.Ambiguous, []uint64{4}) || got.Excess != 1 {
		t.Errorf("JudgeEach = %+v, %v; want 2 and 5 wrong, 4 ambiguous, and an excess of 1", got, err)
	}
	if _, err := oracle.JudgeEach(limit, []oracle.Event{{N: 1, Send: 2, Recv: 1}}, oracle.Config{}); !errtest.Contains(err, "hits from 2 to 1") {
		t.Errorf("an event that ends before it begins is judged, or the error is wrong: %v", err)
	}
}
