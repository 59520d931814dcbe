package condition_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weir-io/weir/internal/base/collapse"
	"github.com/weir-io/weir/internal/base/condition"
)

func expect(t *testing.T, list *condition.List, when, want string) {
	t.Helper()
	var got []string
	for _, one := range list.All() {
		got = append(got, strings.TrimSpace(one.Message+" "+one.Details))
	}
	if strings.Join(got, "; ") != want {
		t.Errorf("%s: got %q, want %q", when, got, want)
	}
}

func TestStatesAreListedUntilTheyEnd(t *testing.T) {
	log, list := condition.Attach(slog.New(slog.DiscardHandler)) // the log level must not matter
	var failing atomic.Bool
	failing.Store(true)
	log.Warn("a", condition.While(failing.Load))
	log.With("peer", "n2").Error("b", "err", "no route", condition.Until("link"))
	log.Warn("c", condition.Event)
	log.Info("d", condition.UntilRestart)
	expect(t, list, "at first", `a; b peer=n2 err="no route"`)
	condition.End(slog.New(collapse.New(log.Handler())), "link")
	expect(t, list, "after End", "a")
	failing.Store(false)
	expect(t, list, "after the state has ended", "")
}

func TestRecordsThatRepeatAreListedWhileTheyDo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		plain, list := condition.Attach(slog.New(slog.DiscardHandler))
		log := slog.New(collapse.New(plain.Handler()))
		repeat := func(times int) {
			for range times {
				time.Sleep(5 * time.Second)
				log.Warn("a", condition.Repeats)
			}
		}
		repeat(4)
		expect(t, list, "after 15 s", "")
		repeat(400)
		expect(t, list, "while the log withholds the records", "a")
		time.Sleep(31 * time.Second)
		expect(t, list, "after they have stopped", "")
		repeat(1)
		expect(t, list, "after a single one", "")
	})
}

func TestNoLogShowsMarks(t *testing.T) {
	var out bytes.Buffer
	for _, plain := range []*slog.Logger{slog.New(slog.NewTextHandler(&out, nil)), slog.New(slog.NewJSONHandler(&out, nil))} {
		attached, _ := condition.Attach(plain)
		for _, log := range []*slog.Logger{plain, attached} {
			out.Reset()
			log.Warn("a", "n", 1, condition.UntilRestart, condition.Alert("Cold"))
			if got := out.String(); !strings.HasSuffix(got, "msg=a n=1\n") && !strings.HasSuffix(got, `"msg":"a","n":1}`+"\n") {
				t.Errorf("got the line %q, want one that ends with n", got)
			}
		}
	}
}

func TestOneMessageCannotFillTheList(t *testing.T) {
	log, list := condition.Attach(slog.New(slog.DiscardHandler))
	for i := range 1000 {
		log.Warn("a", "domain", fmt.Sprint(i, strings.Repeat("\xff", 5000)), condition.UntilRestart)
	}
	log.Warn("b", condition.UntilRestart)
	all := list.All()
	if len(all) != 17 || len(all[0].Details) > 1300 {
		t.Errorf("got %d troubles, the first with %d bytes; want 16 of a and one of b, all short", len(all), len(all[0].Details))
	}
}
