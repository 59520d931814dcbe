package crashloop

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime/debug"
)

// crashFile returns where the report of a crash lies beside the file of a list.
func crashFile(list string) string { return filepath.Join(filepath.Dir(list), "crash") }

// ReportCrashes has the Go runtime write a panic or a fatal error of this process to where the next [Open] of
// a list looks for it. It is called after Open. Without it, only ends during a compilation count.
func ReportCrashes(list string) error {
	f, err := os.OpenFile(crashFile(list), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err == nil {
		err = errors.Join(debug.SetCrashOutput(f, debug.CrashOptions{}), f.Close())
	}
	if err != nil {
		return fmt.Errorf("open the file for crash reports: %w", err)
	}
	return nil
}

// takeCrashReport reports whether the previous process has crashed by itself, and removes its report. The runtime
// also reports the signals with which operators and watchdogs end a process.
func takeCrashReport(list string) bool {
	f, err := os.Open(crashFile(list))
	if err != nil {
		return false
	}
	head, _ := io.ReadAll(io.LimitReader(f, 16))
	_ = f.Close() // only read
	if os.Remove(f.Name()) != nil {
		return false // it would count at every start
	}
	return len(head) > 0 && !bytes.HasPrefix(head, []byte("SIGQUIT")) && !bytes.HasPrefix(head, []byte("SIGABRT"))
}
