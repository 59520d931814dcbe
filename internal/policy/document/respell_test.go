package document_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/policy/document"
)

// Each policy is written with the first spelling, and with the second.
func TestOtherSpellings(t *testing.T) {
	limit := func(fields string) string { return "limits: [{algorithm: " + fields + "}]" }
	for _, tt := range []struct{ fields, written, usual string }{
		{"mode: %s", "Shadow", "shadow"},
		{"mode: %s", "OFF", "off"},
		{"fail_mode: %s", "CLOSED", "closed"},
		{"partition_mode: %s", "Strict", "strict"},
		{"cold_start: %s", "Empty", "empty"},
		{"limits: %s", "Unlimited", "unlimited"},
		{"key: [{user: [trim, %s]}]", "LOWER", "lower"},
		{"key: [{client_ip: %s}]", "IPv6/64", "ipv6/64"},
		{"adapt: {signal: db, latency: 1s, control: %s}", "Gradient", "gradient"},
		{"adapt: {signal: db, latency: %s}", "250MS", "250ms"},
		{limit("%s, rate: 1/s"), "Token_Bucket", "token_bucket"},
		{limit("token_bucket, rate: %s"), "5/S", "5/s"},
		{limit("token_bucket, rate: %s"), "5/1H30M", "5/1h30m"},
		{limit("token_bucket, rate: 1/s, cost: %s"), "Hits", "hits"},
		{limit("token_bucket, rate: 1/s, block: %s"), "1H", "1h"},
		{limit("leaky_bucket, rate: 1/s, max_wait: %s"), "2S", "2s"},
		{limit("concurrency, permits: 1, ttl: %s"), "1D", "1d"},
		{limit("fixed_window, rate: %s"), "5/Month", "5/month"},
		{limit("fixed_window, rate: 5/week, anchor: {weekday: %s}"), "Sun", "sun"},
		{limit("fixed_window, rate: 5/day, zone: %s"), "america/new_york", "America/New_York"},
		{"schedule: {days: mon, zone: %s}", "utc", "UTC"},
		{"schedule: {from: '%s'}", "2027-03-01 08:00:00Z", "2027-03-01T08:00:00Z"},
		{"schedule: {until: '%s'}", "2027-03-01t08:00:00.5 +0100", "2027-03-01T08:00:00.5+01:00"},
	} {
		written := parse(t, doc("d", "name: a, "+fmt.Sprintf(tt.fields, tt.written)))
		usual := parse(t, doc("d", "name: a, "+fmt.Sprintf(tt.fields, tt.usual)))
		if plan := document.Diff(usual, written); len(plan) > 0 {
			t.Errorf("%s differs from %s: %v", tt.written, tt.usual, plan)
		}
	}
}

func TestCaseThatMeansSomething(t *testing.T) {
	for fields, want := range map[string]string{
		"limits: [{algorithm: fixed_window, rate: 5/M}]":           "minutes or months",
		"limits: [{algorithm: concurrency, permits: 1, ttl: 10M}]": "minutes or months",
		"schedule: {days: mon, zone: local}":                       "unknown time zone",
		"schedule: {from: '2027-03-01 08:00:00'}":                  "is not a time",
		"mode: Shadw": `"Shadw": did you mean "shadow"`,
	} {
		if _, err := document.Parse("", []byte(doc("d", "name: a, "+fields))); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v, want %q", fields, err, want)
		}
	}
	p := parse(t, doc("d", "name: Off, match: {Mode: Shadow}, key: [{User: lower}, Trim]")).Policies[0]
	got := fmt.Sprintln(p.Name, p.Match[0].Attribute, p.Match[0].Values, p.Key[0].Attribute, p.Key[1].Attribute)
	if got != "Off Mode [Shadow] Trim User\n" {
		t.Errorf("names and values are %s", got)
	}
}

// The limits of a client are stored and read in one spelling.
func TestOverridesHaveOneSpelling(t *testing.T) {
	l := &parse(t, doc("d", "name: a")).Policies[0].Limits[0]
	for name, text := range map[string]string{"rate": "5/S", "block": "1H"} {
		fields := map[string]string{name: text}
		read := document.ReadOverrides(fields)
		_, ok := read.Apply(l)
		if _, err := l.Override(fields); ok || !strings.Contains(fmt.Sprint(err), strings.ToLower(text)) {
			t.Errorf("%s: Apply reports %v, and Override %v", text, ok, err)
		}
	}
}
