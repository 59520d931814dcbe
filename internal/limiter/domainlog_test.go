package limiter_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/records"
)

func TestUnknownDomainsAreLoggedOnceAMinute(t *testing.T) {
	w := newWorld(t, "domain: shop\npolicies:\n  - {name: a, key: [user], limits: [{algorithm: fixed_window, rate: 1/h}]}\n")
	var log bytes.Buffer
	l := limiter.New(limiter.Config{
		Policies: w.snapshot.Load, Decider: w.local, Clock: w.local, Logger: slog.New(slog.NewTextHandler(&log, nil)),
	})
	var b limiter.Batch
	check := func(domain string) {
		b.Reset()
		b.Requests = append(b.Requests, request(domain))
		l.Check(t.Context(), &b)
	}
	for i, step := range []struct {
		wait   time.Duration
		domain string
		lines  int
	}{{0, "shop", 0}, {0, "shpo", 1}, {59 * time.Second, "shpo", 1}, {0, "site", 2}, {time.Second, "shpo", 3}} {
		w.local.Time.Add(int64(step.wait))
		if check(step.domain); strings.Count(log.String(), "\n") != step.lines {
			t.Fatalf("step %d: want %d lines, got\n%s", i, step.lines, &log)
		}
	}
	if n := testing.AllocsPerRun(100, func() { check("shpo") }); n > 0 {
		t.Errorf("%v allocations", n)
	}
	for i := range 1000 {
		check(fmt.Sprint("d", i))
	}
	if lines := strings.Count(log.String(), "\n"); lines != 10 || !strings.Contains(log.String(), "domain=site") {
		t.Errorf("%d lines, want 8 in the second minute:\n%.2000s", lines, &log)
	}
}

func TestOverriddenAttributesAreLogged(t *testing.T) {
	w := newWorld(t, "domain: shop\npolicies:\n  - {name: a, key: [client.tier], limits: [{algorithm: fixed_window, rate: 1/h}]}\n")
	var log bytes.Buffer
	var known *records.Table
	l := limiter.New(limiter.Config{
		Policies: w.snapshot.Load, Records: func() policy.Records { return known }, Decider: w.local, Clock: w.local,
		Logger: slog.New(slog.NewTextHandler(&log, nil)),
	})
	b := limiter.Batch{Requests: []limiter.Request{request("shop", "client", "acme", "client.tier", "gold")}}
	if l.Check(t.Context(), &b); log.Len() > 0 {
		t.Errorf("without records: %s", &log)
	}
	edit := known.Edit()
	acme, err := records.ParseClient([]byte(`{"domain":"shop","id":"acme","tier":"free"}`))
	if err != nil {
		t.Fatal(err)
	}
	edit.PutClient(acme)
	known = edit.Table()
	if n := testing.AllocsPerRun(10, func() { l.Check(t.Context(), &b) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
	if got := log.String(); strings.Count(got, "\n") != 1 || !strings.Contains(got, "domain=shop attribute=client.tier") {
		t.Errorf("the log is %q, want one line with domain and attribute", got)
	}
}

// A cluster with nothing but domain "*" is meant to serve any domain.
func TestDomainsThatOnlyGlobalPoliciesMeetAreLogged(t *testing.T) {
	const policies = "\npolicies:\n  - {name: a, key: [], limits: [{algorithm: fixed_window, rate: 9/h}]}\n"
	for text, want := range map[string]int{"domain: '*'" + policies: 0, "domain: '*'" + policies + "---\ndomain: shop" + policies: 1} {
		w := newWorld(t, strings.Split(text, "---\n")...)
		var log bytes.Buffer
		l := limiter.New(limiter.Config{
			Policies: w.snapshot.Load, Decider: w.local, Clock: w.local, Logger: slog.New(slog.NewTextHandler(&log, nil)),
		})
		l.Check(t.Context(), &limiter.Batch{Requests: []limiter.Request{request("shop"), request("shpo"), request("shpo")}})
		if got := log.String(); strings.Count(got, "\n") != want || strings.Count(got, "domain=shpo") != want {
			t.Errorf("%s: the log is %q, want %d lines", text, got, want)
		}
	}
}
