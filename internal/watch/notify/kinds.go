package notify

import (
	"cmp"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/base/printable"
)

// The types of receivers.
const (
	webhook      = "webhook"
	slack        = "slack"
	pagerDuty    = "pagerduty"
	alertmanager = "alertmanager"
)

// A kind is what a type of receiver needs.
type kind struct {
	size    int           // the most alerts of a message
	refresh time.Duration // after which an alert that fires is sent again; 0 = never
	least   string        // the lowest severity that it gets by default
	body    func(message) any
}

var kinds = map[string]kind{
	webhook:      {size: 100, least: "info", body: webhookBody},
	slack:        {size: 20, least: "info", body: slackBody},
	pagerDuty:    {size: 1, least: "critical", body: pagerDutyBody},
	alertmanager: {size: 100, least: "info", refresh: time.Minute, body: alertmanagerBody},
}

// A message is a group on its way to a receiver.
type message struct {
	group
	to      *Receiver
	cluster string
	now     time.Time
	lead    time.Duration // by which the node's time is ahead of the wall clock
}

// onWallClock converts a time of the node for a receiver that compares it with its own clock.
func (m message) onWallClock(t time.Time) time.Time { return t.Add(-m.lead) }

type object = map[string]any

func webhookBody(m message) any {
	alerts := make([]entry, len(m.entries))
	for i, e := range m.entries {
		alerts[i] = entry{Alert: e.Alert, ID: e.ID}
	}
	first := m.entries[0]
	return object{"cluster": m.cluster, "status": m.status(), "name": first.Name, "severity": first.Severity, "alerts": alerts}
}

// slackBody has plain text alone, in which Slack makes neither links nor mentions. The field text repeats the
// blocks, because push notifications and Mattermost show nothing else.
func slackBody(m message) any {
	const mostText = 3000 // characters of a section
	const mostLine = 180  // characters of a summary in the field text
	section := func(text string) object {
		return object{"type": "section", "text": object{"type": "plain_text", "text": printable.Cut(text, mostText), "emoji": false}}
	}
	first := m.entries[0]
	title := fmt.Sprintf("%s %s (%s)", strings.ToUpper(m.status()), first.Name, first.Severity)
	blocks := []object{{"type": "header", "text": object{"type": "plain_text", "text": printable.Cut(title, 150)}}}
	lines := []string{slackEscaper.Replace(title)}
	for _, e := range m.entries {
		lines = append(lines, slackEscaper.Replace(printable.Cut(e.Summary, mostLine)))
		blocks = append(blocks, section(e.Summary))
	}
	if !m.resolved && first.Description != "" {
		blocks = append(blocks, section(first.Description))
	}
	foot := fmt.Sprintf("<%s|Runbook> · cluster %s", slackEscaper.Replace(first.Runbook), slackEscaper.Replace(m.cluster))
	blocks = append(blocks, object{"type": "context", "elements": []object{{"type": "mrkdwn", "text": foot, "verbatim": true}}})
	return object{"text": strings.Join(append(lines, foot), "\n"), "blocks": blocks}
}

var slackEscaper = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;")

// pagerDutyBody is an event of the Events API v2.
func pagerDutyBody(m message) any {
	e := m.entries[0]
	key := "weir-" + cmp.Or(e.Cluster, m.cluster) + "-" + e.ID
	event := object{"routing_key": string(m.to.secret), "dedup_key": key, "event_action": "resolve"}
	if m.resolved {
		return event
	}
	const mostSummary = 250 // characters; the API takes 1,024 bytes
	event["event_action"], event["links"] = "trigger", []object{{"href": e.Runbook, "text": "Runbook"}}
	event["payload"] = object{
		"summary": printable.Cut(e.Name+": "+e.Summary, mostSummary), "source": "weir " + m.cluster, "severity": e.Severity,
		"timestamp": e.Since, "class": e.Name, "custom_details": object{"description": e.Description, "labels": e.Labels},
	}
	return event
}

// alertmanagerLife is how long Alertmanager keeps an alert that is not sent again.
const alertmanagerLife = 5 * time.Minute

// alertmanagerBody is a request to /api/v2/alerts.
func alertmanagerBody(m message) any {
	alerts := make([]object, len(m.entries))
	for i, e := range m.entries {
		labels := map[string]string{"alertname": e.Name, "severity": e.Severity, "job": "weir", "cluster": m.cluster}
		maps.Copy(labels, e.Labels)
		ends := m.now.Add(alertmanagerLife)
		if m.resolved {
			ends = e.Until
		}
		alerts[i] = object{"labels": labels, "startsAt": m.onWallClock(e.Since), "endsAt": m.onWallClock(ends), "annotations": object{
			"summary": printable.Text(e.Summary), "description": e.Description, "runbook_url": e.Runbook,
		}}
	}
	return alerts
}
