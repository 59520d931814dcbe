package attacklog

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/attack/detect"
)

// tinyLog has an attack in the seconds 0 to 7, and a crowd from the same network in the seconds 8 to 11.
func tinyLog() *Log {
	attack := Attack{Label: attackLabel(1), Kind: detect.Flood, Since: time.Unix(0, 0), Lines: 8}
	log := &Log{Name: "tiny", Attacks: []Attack{attack}}
	for at := range int64(12) {
		l := Line{at, Client{netip.MustParseAddr("203.0.113.1"), "u1", "tool"}, get("/api/a"), attack.Label}
		if at >= 8 {
			l = Line{at, Client{netip.MustParseAddr("203.0.113.2"), "", "browser"}, get("/"), Crowd}
		}
		log.Lines = append(log.Lines, l)
	}
	return log
}

func alarm(attribute, value, target string, since, until int64) detect.Incident {
	return detect.Incident{
		Kind: detect.Flood, Severity: detect.Warning, Subjects: []detect.Subject{{Attribute: attribute, Value: value}},
		Target: target, Since: time.Unix(since, 0), Until: time.Unix(until, 0), Detected: time.Unix(10, 0),
	}
}

func TestJudgeOneAlarm(t *testing.T) {
	for _, c := range []struct {
		attribute, value, target string
		since, until             int64
		right                    bool
	}{
		{"client_ip", "203.0.113.1", "", 0, 11, true},
		{"client_ip", "203.0.113.1", "", 4, 7, true},     // half of the attack
		{"client_ip", "203.0.113.1", "", 5, 7, false},    // less
		{"client_ip", "203.0.113.0/24", "", 0, 9, true},  // 80 % of the lines
		{"client_ip", "203.0.113.0/24", "", 1, 9, false}, // 78 %
		{"client_ip", "203.0.113.0/24", "/api/*", 0, 11, true},
		{"client_ip", "203.0.113.0/24", "/api/", 0, 11, false},
		{"client_ip", "2001:db8::/48", "", 0, 7, false},
		{"client_ip", "no address", "", 0, 7, false},
		{"user", "u1", "", 0, 11, true},
		{"user", "tool", "", 0, 11, false},
		{"user_agent", "tool", "", 0, 11, true},
		{"path", "/api/a", "", 0, 11, true},
		{"path", "/", "", 0, 11, false},
	} {
		r := tinyLog().Judge([]detect.Incident{alarm(c.attribute, c.value, c.target, c.since, c.until)})
		if r.Alarms[0].Right != c.right || r.Outcomes[0].Found != c.right {
			t.Errorf("%+v:\n%s", c, r.String())
		}
	}
}

func TestRemarkFindsOnlyAnAttackWithoutHarm(t *testing.T) {
	remark := alarm("user", "u1", "", 0, 7)
	remark.Severity = detect.Info
	for kind, want := range map[detect.Kind]bool{detect.Flood: false, detect.KeyRotation: false, detect.Scraping: true} {
		log := tinyLog()
		log.Attacks[0].Kind = kind
		if r := log.Judge([]detect.Incident{remark}); r.Outcomes[0].Found != want || len(r.Alarms) > 0 {
			t.Errorf("%s: want found %v and no alarm:\n%s", kind, want, r.String())
		}
	}
}

func TestReport(t *testing.T) {
	first, second := alarm("user", "u1", "", 0, 7), alarm("user_agent", "tool", "", 0, 7)
	second.Detected, second.Kind = time.Unix(20, 0), detect.Scraping
	wrong, remark := alarm("client_ip", "203.0.113.0/24", "", 0, 11), alarm("path", "/", "", 0, 11)
	remark.Severity = detect.Info
	r := tinyLog().Judge([]detect.Incident{second, first, wrong, remark})
	r.Add(tinyLog().Judge(nil))
	if got, ok := r.Median("flood"); got != 10*time.Second || !ok {
		t.Errorf("Median = %s, %v; want 10s", got, ok)
	}
	for _, want := range []string{
		"missed: tiny: attack 1, flood",
		"lines: 8 of 8 of attack 1 (flood), 4 crowd",
		"duplicate: tiny: warning scraping",
		"precision 0.667 (3 alarms, 1 wrong, 1 duplicates), recall 0.500 as alarms and 1.000 as findings (2 attacks, 1 found, 1 by the right kind)",
	} {
		if !strings.Contains(r.String(), want) {
			t.Errorf("the report lacks %q:\n%s", want, r.String())
		}
	}
}
