package document

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/policy/strictyaml"
)

// A Meter says that the ledger keeps what each key of a policy uses, and by which calendar.
type Meter struct {
	bucket.Meter
	Zone *time.Location
	// DefaultDays is set if the document does not give Days. One that release v0.6.0 has stored keeps that release's default.
	DefaultDays bool
}

// How many periods the ledger keeps by default.
const (
	defaultDays   = 100
	defaultMonths = 13
)

// String returns a meter as documents write it. m may be nil.
func (m *Meter) String() string {
	if m == nil {
		return none
	}
	var shares []string
	for _, share := range m.Notices {
		if share != 0 {
			shares = append(shares, fmt.Sprint(share, "%"))
		}
	}
	return fmt.Sprintf("{days: %d, months: %d, zone: %s, notify: %s}", m.Days, m.Months, m.Zone, list(shares))
}

// meter reads the field meter of a policy whose limits were read. The field may be absent.
func (r *reader) meter(p *Policy, f *strictyaml.Field) *Meter {
	if f == nil || strictyaml.Blank(f.Value) {
		return nil
	}
	var fields map[string]*strictyaml.Field
	if on := f.Value; !on.Is(strictyaml.Bool) {
		fields = r.Known(f.Value, f.Path, "want true, or fields such as {notify: [80%]}", []string{"days", "months", "zone", "notify"}, nil)
	} else if !on.IsTrue() {
		return nil
	}
	if !slices.ContainsFunc(p.Limits, func(l Limit) bool { return l.Numbers.Algorithm != bucket.Concurrency }) {
		r.Report(f.Key, f.Path, "only limits with a rate are metered: add one, with a high rate if it is only to count")
	}
	m := &Meter{Zone: r.zone(fields["zone"])}
	if i := slices.IndexFunc(p.Limits, func(l Limit) bool { return l.Numbers.Zone != nil && l.Numbers.Zone != time.UTC }); i >= 0 && fields["zone"] == nil {
		m.Zone = p.Limits[i].Numbers.Zone
	}
	m.Days = uint16(r.Integer(fields["days"], 1, bucket.MaxMeterDays, defaultDays))
	m.DefaultDays = fields["days"] == nil || strictyaml.Blank(fields["days"].Value)
	m.Months = uint16(r.Integer(fields["months"], 1, bucket.MaxMeterMonths, defaultMonths))
	if f := fields["notify"]; f != nil && !strictyaml.Blank(f.Value) {
		r.notices(p, m, f)
	}
	return m
}

// notices reads the shares of a quota at which receivers are told.
func (r *reader) notices(p *Policy, m *Meter, f *strictyaml.Field) {
	values := []*strictyaml.Node{f.Value}
	if all := f.Value; all.Is(strictyaml.List) {
		values = all.Items
	}
	if len(values) > len(m.Notices) {
		r.Report(f.Key, f.Path, "%d shares are too many: give at most %d", len(values), len(m.Notices))
		return
	}
	for i, v := range values {
		m.Notices[i] = r.percent(v, f.Path)
	}
	if len(values) > 0 && !slices.ContainsFunc(p.Limits, func(l Limit) bool { return bucket.IsQuota(&l.Numbers) }) {
		r.Report(f.Key, f.Path, "notices are sent for a fixed_window of an hour or more, without anchor first_hit: add one, or remove notify")
	}
}

// percent reads a share in whole percent.
func (r *reader) percent(n *strictyaml.Node, path string) uint8 {
	at := n
	digits, isPercent := strings.CutSuffix(at.Text, "%")
	share, err := strconv.Atoi(strings.TrimSpace(digits))
	if !isPercent || err != nil || share < 1 || share > 100 {
		r.Report(at, path, "%s is not a share: write one from 1%% to 100%%", strictyaml.Clip(at.Text))
	}
	return uint8(share)
}
