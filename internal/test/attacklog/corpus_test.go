//go:build slow

package attacklog

import (
	"fmt"
	"slices"
	"testing"

	"github.com/weir-io/weir/internal/attack/detect"
)

func TestAccuracyOnTuningKinds(t *testing.T)  { wantNoHarm(t, false) }
func TestAccuracyOnHeldOutKinds(t *testing.T) { wantNoHarm(t, true) }

// wantNoHarm runs each kind with and without status and user. None may be critical or allow an automatic response,
// and in each of the four forms at most one in ten may raise a warning.
func wantNoHarm(t *testing.T, heldOut bool) {
	t.Helper()
	t.Parallel()
	kinds := slices.DeleteFunc(Corpus(), func(k Traffic) bool { return k.HeldOut != heldOut })
	forms := []struct {
		name         string
		status, user bool
		warned       int
	}{{name: "complete", status: true, user: true}, {name: "neither"}, {name: "no status", user: true}, {name: "no user", status: true}}
	if *seeds == "" { // the quick run has only the two extremes
		forms = forms[:2]
	}
	chosen := chosenSeeds(t, "1")
	for _, k := range kinds {
		for _, seed := range chosen {
			log := k.Log(seed)
			write(t, log, fmt.Sprint(k.Name, "-", seed))
			for i, form := range forms {
				alarms := slices.DeleteFunc(incidentsOf(keeping(log, form.status, form.user)), func(in detect.Incident) bool {
					return in.Severity == detect.Info && !in.Automatic
				})
				forms[i].warned += min(len(alarms), 1)
				for _, in := range alarms {
					t.Logf("%s, %s: %s by rule %s at %q", log.Name, form.name, in.Severity, in.Rule, in.Target)
					if in.Severity == detect.Critical || in.Automatic {
						t.Errorf("that is more than a warning: %v", in.Evidence)
					}
				}
			}
		}
	}
	for _, form := range forms {
		logs := len(kinds) * len(chosen)
		if t.Logf("%s: %d of %d logs have an alarm", form.name, form.warned, logs); form.warned*10 > logs {
			t.Error("that is more than one in ten")
		}
	}
}

// keeping returns a copy of a log with or without statuses and users.
func keeping(log *Log, status, user bool) *Log {
	lines := slices.Clone(log.Lines)
	for i := range lines {
		if !status {
			lines[i].Status = 0
		}
		if !user {
			lines[i].User = ""
		}
	}
	return &Log{Lines: lines}
}
