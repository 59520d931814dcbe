package systemd

import (
	"fmt"
	"io"
	"os"
	"syscall"
)

// IsJournal reports whether systemd has connected a writer to the journal. A child process may have inherited the variable
// that says so, and write elsewhere.
func IsJournal(w io.Writer) bool {
	f, isFile := w.(*os.File)
	if !isFile {
		return false
	}
	info, err := f.Stat()
	if err != nil {
		return false
	}
	stat := info.Sys().(*syscall.Stat_t)
	return os.Getenv("JOURNAL_STREAM") == fmt.Sprintf("%d:%d", stat.Dev, stat.Ino)
}
