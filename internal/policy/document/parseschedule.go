package document

import (
	"fmt"
	"time"

	"github.com/weir-io/weir/internal/file/filetext"
	"github.com/weir-io/weir/internal/policy/schedule"
	"github.com/weir-io/weir/internal/policy/strictyaml"
)

// maxSchedules bounds the schedules of a policy, and the entries of each of their lists.
const maxSchedules = 64

var scheduleFields = []string{"days", "hours", "dates", "zone", "from", "until"}

// schedules reads when a policy applies: one schedule, or a list of which any may be on.
func (r *reader) schedules(f *strictyaml.Field) []*schedule.Schedule {
	if f == nil || strictyaml.Blank(f.Value) {
		return nil
	}
	list := f.Value
	if !list.Is(strictyaml.List) {
		if s := r.schedule(f.Value, f.Path); s != nil {
			return []*schedule.Schedule{s}
		}
		return nil
	}
	if len(list.Items) == 0 || len(list.Items) > maxSchedules {
		r.Report(f.Key, f.Path, "%d schedules: write 1 to %d, or remove the field", len(list.Items), maxSchedules)
		return nil
	}
	var all []*schedule.Schedule
	for i, n := range list.Items {
		path := fmt.Sprintf("%s[%d]", f.Path, i)
		if strictyaml.Blank(n) {
			r.Report(n, path, "blank: write a schedule or remove the dash")
			continue
		}
		if s := r.schedule(n, path); s != nil {
			all = append(all, s)
		}
	}
	return all
}

// schedule reads one schedule; nil if something is wrong with it.
func (r *reader) schedule(n *strictyaml.Node, path string) *schedule.Schedule {
	before := len(r.Problems)
	fields := r.Known(n, path, "want the fields of a schedule, as {days: Mon-Fri, hours: \"09:00-18:00\"}", scheduleFields, nil)
	s := &schedule.Schedule{Zone: r.zone(fields["zone"])}
	each(r, fields["days"], schedule.ParseDays, func(d schedule.Days) { s.Days |= d })
	each(r, fields["hours"], schedule.ParseHours, func(h schedule.Hours) { s.Hours = append(s.Hours, h) })
	each(r, fields["dates"], schedule.ParseDates, func(d schedule.Dates) { s.Dates = append(s.Dates, d) })
	s.From, s.Until = r.instant(fields["from"], s.Zone), r.instant(fields["until"], s.Zone)
	if len(r.Problems) > before {
		return nil
	}
	if len(fields) == 0 || len(fields) == 1 && fields["zone"] != nil {
		r.Report(n, path, "says no time: give it days, hours, dates, from or until, or remove it")
		return nil
	}
	if err := s.Check(); err != nil {
		r.Report(n, path, "%v", err)
		return nil
	}
	return s
}

// instant reads a time or a date of a zone; 0 if the field is absent.
func (r *reader) instant(f *strictyaml.Field, zone *time.Location) int64 {
	if f != nil {
		r.respell(f.Value, f.Path, asRFC3339)
	}
	s, ok := r.TextOf(f)
	if !ok {
		return 0
	}
	at, err := schedule.ParseInstant(s, zone)
	if err != nil {
		r.Report(f.Value, f.Path, "%v", err)
	}
	return at
}

// asRFC3339 returns a time in another spelling as RFC 3339 has it, and any other text as it is.
func asRFC3339(s string) string {
	if _, err := time.Parse(time.RFC3339, s); err == nil {
		return s
	}
	if t, err := filetext.Time(s); err == nil {
		return t.Format(time.RFC3339Nano)
	}
	return s
}

// each reads a field that is one text or a list of texts, each by parse.
func each[T any](r *reader, f *strictyaml.Field, parse func(string) (T, error), add func(T)) {
	if f == nil || strictyaml.Blank(f.Value) {
		return
	}
	nodes, listed := []*strictyaml.Node{f.Value}, false
	if list := f.Value; list.Is(strictyaml.List) {
		nodes, listed = list.Items, true
		if len(nodes) == 0 || len(nodes) > maxSchedules {
			r.Report(f.Key, f.Path, "%d entries: write 1 to %d, or remove the field", len(nodes), maxSchedules)
			return
		}
	}
	for i, n := range nodes {
		path := f.Path
		if listed {
			path = fmt.Sprintf("%s[%d]", path, i)
		}
		if strictyaml.Blank(n) {
			r.Report(n, path, "blank: give it a value or remove it")
			continue
		}
		s, ok := r.Text(n, path)
		if !ok {
			continue
		}
		v, err := parse(s)
		if err != nil {
			r.Report(n, path, "%v", err)
			continue
		}
		add(v)
	}
}
