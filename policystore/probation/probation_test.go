package probation

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// Version 7 is admitted, then the events happen. crash and stop each end the process and start the next.
func TestProbation(t *testing.T) {
	for events, want := range map[string]error{
		"crash":                         nil,
		"crash crash":                   errCrashed,
		"59s crash 59s crash":           errCrashed,
		"61s crash crash":               nil,
		"crash 61s crash crash":         nil,
		"stop crash crash":              nil,
		"crash crash 61s crash":         errCrashed,
		"crash crash stop":              nil,
		"crash crash stop crash":        errCrashed,
		"newer crash crash crash":       nil,
		"newer crash crash crash crash": errCrashed,
		"crash damage crash":            nil,
	} {
		synctest.Test(t, func(t *testing.T) {
			path, log := filepath.Join(t.TempDir(), "activating"), slog.New(slog.DiscardHandler)
			l := Open(path, log)
			err := l.Admit(7)
			for event := range strings.FieldsSeq(events) {
				switch event {
				case "crash":
					l.stop()
					l.wg.Wait()
					l = Open(path, log)
				case "stop":
					l.Close()
					l = Open(path, log)
				case "newer":
					err = errors.Join(err, l.Admit(9))
				case "damage":
					err = errors.Join(err, os.WriteFile(path, []byte("[{"), 0o600))
				default:
					d, bad := time.ParseDuration(event)
					err = errors.Join(err, bad)
					time.Sleep(d)
				}
			}
			defer l.Close()
			if got := l.Admit(7); !errors.Is(got, want) || err != nil || l.Admit(8) != nil {
				t.Errorf("%s: Admit = %v (setup: %v), want %v for version 7 only", events, got, err, want)
			}
		})
	}
}
