package crashloop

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

// Version 7 is admitted, then the events happen. kill, crash, quit and stop each end the process and start the
// next, which begins to compile the versions that were admitted.
func TestProbation(t *testing.T) {
	for events, want := range map[string]error{
		"kill":                                  nil,
		"kill kill":                             errCrashed,
		"compiled kill compiled kill":           nil,
		"kill compiled kill kill":               nil,
		"compiled quit compiled quit":           nil,
		"compiled crash":                        nil,
		"compiled crash compiled kill":          nil,
		"compiled crash compiled crash":         errCrashed,
		"kill compiled crash":                   errCrashed,
		"compiled 59s crash compiled 59s crash": errCrashed,
		"compiled 61s crash crash":              nil,
		"crash compiled 61s crash crash":        nil,
		"stop crash crash":                      nil,
		"crash crash 61s compiled kill":         errCrashed,
		"crash crash stop":                      nil,
		"crash crash stop crash":                nil,
		"crash crash stop crash crash":          errCrashed,
		"newer crash crash crash":               nil,
		"newer crash crash crash crash":         errCrashed,
		"crash damage crash":                    nil,
	} {
		synctest.Test(t, func(t *testing.T) {
			path, log := filepath.Join(t.TempDir(), "activating"), slog.New(slog.DiscardHandler)
			l := Open(path, log)
			err := l.Admit(7)
			restart := func() {
				l = Open(path, log)
				_, _ = l.Readmit(7), l.Readmit(9) // the last Admit tells whether 7 is refused
			}
			reports := map[string]string{"kill": "", "crash": "panic: boom\n", "quit": "SIGQUIT: quit\n"}
			for event := range strings.FieldsSeq(events) {
				switch event {
				case "kill", "crash", "quit":
					l.stop()
					l.wg.Wait()
					if report := reports[event]; report != "" {
						err = errors.Join(err, os.WriteFile(crashFile(path), []byte(report), 0o600))
					}
					restart()
				case "stop":
					l.Close()
					restart()
				case "compiled":
					l.Compiled()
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
