package watch_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weir-io/weir/internal/base/fanout"
	"github.com/weir-io/weir/internal/security/auth"
	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/internal/watch"
)

// slowMembers has one member that never answers.
type slowMembers struct{ watch.Members }

func (slowMembers) Gather(ctx context.Context, _ string, _ []byte) (map[string][]byte, map[string]error) {
	<-ctx.Done()
	return map[string][]byte{"n4": []byte("4"), "n1": []byte("1"), "n2": []byte("junk")},
		map[string]error{"n3": ctx.Err(), "n0": errors.New("down")}
}

func TestAskNamesTheMissingWithinASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		var log strings.Builder
		asker := fanout.NewAsker(slowMembers{}, slog.New(slog.NewTextHandler(&log, nil)))
		got := watch.AskRaw(t.Context(), asker, "topic", nil, func(b []byte) (int, error) { return strconv.Atoi(string(b)) })
		if !strings.Contains(log.String(), "peer=n2") {
			t.Errorf("the log is %q, want the unreadable answer of n2", &log)
		}
		if want := "{[n1 n4] [1 4] [n0 n2 n3]}"; fmt.Sprint(got) != want || time.Since(began) >= time.Second {
			t.Errorf("Ask = %v after %v, want %s within a second", got, time.Since(began), want)
		}
	})
}

func TestDomains(t *testing.T) {
	for _, row := range []struct {
		caller      *auth.Caller
		named, want string
	}{
		{nil, "", "a b *"},
		{nil, "*", "*"},
		{&auth.Caller{Scope: auth.Scope{"*"}}, "", "a b *"},
		{&auth.Caller{Scope: auth.Scope{"a", "b"}}, "", "a b"},
		{&auth.Caller{Scope: auth.Scope{"a", "b"}}, "b", "b"},
		{&auth.Caller{Scope: auth.Scope{"a"}}, "b", "refused"},
		{&auth.Caller{Scope: auth.Scope{"a"}}, "*", "refused"},
		{&auth.Caller{}, "", ""},
	} {
		domains, err := watch.Domains(auth.WithCaller(t.Context(), row.caller), row.named)
		var covered []string
		for _, d := range []string{"a", "b", "*"} {
			if watch.Covers(domains, d) {
				covered = append(covered, d)
			}
		}
		if err != nil {
			covered = []string{"refused"}
		}
		if got := strings.Join(covered, " "); got != row.want {
			t.Errorf("caller %+v naming %q sees %q, want %q", row.caller, row.named, got, row.want)
		}
	}
}

func TestParseWindow(t *testing.T) {
	for name, want := range map[string]watch.Window{"": watch.Hour, "1m": watch.Minute, "24H": watch.Day} {
		if got, err := watch.ParseWindow(name, watch.Hour, watch.Day); got != want || err != nil {
			t.Errorf("ParseWindow(%q) = %v, %v; want %v", name, got, err, want)
		}
	}
	for _, name := range []string{"7d", "5m", "\x1b" + strings.Repeat("x", 999)} {
		_, err := watch.ParseWindow(name, watch.Hour, watch.Day)
		if text := fmt.Sprint(err); !strings.HasSuffix(text, "1m, 10m, 1h, 24h") || len(text) > 120 || strings.Contains(text, "\x1b") {
			t.Errorf("ParseWindow(%.9q): %v, want a short list of the windows", name, err)
		}
	}
}

func TestLimit(t *testing.T) {
	for asked, want := range map[uint32]int{0: 20, 1: 1, 1000: 1000, 1001: 0, 1<<32 - 1: 0} {
		if got, err := watch.Limit(asked, 20, 1000); got != want || !errtest.ContainsIf(want == 0, err, "is too many") {
			t.Errorf("Limit(%d) = %d, %v; want %d", asked, got, err, want)
		}
	}
}
