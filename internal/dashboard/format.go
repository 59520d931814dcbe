package dashboard

import (
	"fmt"
	"html/template"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/weir-io/weir/internal/api/render"
	"github.com/weir-io/weir/internal/base/printable"
	"github.com/weir-io/weir/internal/dashboard/chart"
)

// functions are those of templates. Whatever clients or authors wrote goes through text, which shows control
// characters as escapes.
var functions = template.FuncMap{
	"asset":         asset,
	"runbook":       runbook,
	"text":          printable.Text,
	"exact":         exact,
	"count":         count,
	"amount":        amount,
	"short":         chart.Short,
	"seconds":       chart.Seconds,
	"bytes":         humanize.IBytes,
	"money":         render.Money,
	"percent":       percent,
	"width":         width,
	"headline":      headline,
	"fullness":      fullness,
	"ago":           ago,
	"until":         until,
	"stamp":         stamp,
	"nanos":         func(n int64) time.Time { return time.Unix(0, n) },
	"join":          strings.Join,
	"policyPath":    policyPath,
	"keyAddress":    keyAddress,
	"hasPolicyPage": hasPolicyPage,
	"keyQuery":      keyQuery,
}

// exact is [printable.Text] that also shows the spaces at both ends of a value, which browsers hide.
func exact(value string) string {
	rest := strings.TrimLeft(value, " ")
	inner := strings.TrimRight(rest, " ")
	return strings.Repeat(`\x20`, len(value)-len(rest)) + printable.Text(inner) + strings.Repeat(`\x20`, len(rest)-len(inner))
}

func count(n uint64) string { return humanize.Comma(int64(min(n, 1<<63-1))) }

// percent returns a share, and never rounds a little to nothing or much to all.
func percent(part, whole uint64) string {
	switch p := 100 * float64(part) / float64(max(whole, 1)); {
	case part > 0 && p < 0.1:
		return "<0.1%"
	case part < whole && p > 99.9:
		return ">99.9%"
	default:
		return strings.TrimSuffix(fmt.Sprintf("%.1f", p), ".0") + "%"
	}
}

// headline splits a long text before its first colon or semicolon, so that only its beginning is bold.
func headline(text string) [2]string {
	const longest = 100
	if at := strings.IndexAny(text, ":;"); at > 0 && len(text) > longest {
		return [2]string{text[:at], text[at:]}
	}
	return [2]string{text}
}

// fullness returns the class that colours the bar of a limit: a warning from 80 % on, and red once it is used up.
func fullness(part, whole uint64) string {
	switch {
	case part >= whole:
		return "denied"
	case float64(part) >= 0.8*float64(whole):
		return "warn"
	}
	return ""
}

// width returns the width of a bar in hundredths.
func width(part, whole uint64) string {
	return fmt.Sprintf("%.1f", min(100*float64(part)/float64(max(whole, 1)), 100))
}

// ago says how far a time is from now, as "5 min ago" or "in 2 h".
func ago(now, t time.Time) string {
	d := now.Sub(t).Abs()
	var span string
	switch {
	case d < 2*time.Second:
		return "now"
	case d < 2*time.Minute:
		span = fmt.Sprintf("%d s", d/time.Second)
	case d < 2*time.Hour:
		span = fmt.Sprintf("%d min", d/time.Minute)
	case d < 48*time.Hour:
		span = fmt.Sprintf("%d h", d/time.Hour)
	default:
		span = fmt.Sprintf("%d days", d/(24*time.Hour))
	}
	if t.After(now) {
		return "in " + span
	}
	return span + " ago"
}

// until is ago for the end of a wait, which is not over while a part of a second is left.
func until(now, t time.Time) string {
	if left := t.Sub(now); left > 0 && left < 2*time.Second {
		return fmt.Sprintf("in %d s", 1+(left-1)/time.Second)
	}
	return ago(now, t)
}

func stamp(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05 UTC") }

// sentence makes a message of the API a sentence.
func sentence(message string) string {
	message = printable.Lines(message)
	if message != "" && message[0] >= 'a' && message[0] <= 'z' {
		message = strings.ToUpper(message[:1]) + message[1:]
	}
	if message == "" || strings.HasSuffix(message, "?") {
		return message
	}
	return strings.TrimSuffix(message, ".") + "."
}

// policyPath returns the path of the page of a domain, or of one of its policies.
func policyPath(names ...string) string {
	parts := []string{Path + "policies"}
	for _, name := range names {
		if name == "." || name == ".." { // browsers resolve these, however they are escaped
			name = "~" + name
		}
		if name != "" {
			parts = append(parts, url.PathEscape(name))
		}
	}
	return strings.Join(parts, "/")
}

// keyQuery returns the parameters that name one key, each after an ampersand.
func keyQuery(key map[string]string) string {
	var query strings.Builder
	for _, name := range slices.Sorted(maps.Keys(key)) {
		query.WriteString("&" + url.QueryEscape("key."+name) + "=" + url.QueryEscape(key[name]))
	}
	return query.String()
}
