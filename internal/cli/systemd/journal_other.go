//go:build !linux

package systemd

import "io"

// IsJournal reports false: only Linux has the journal.
func IsJournal(io.Writer) bool { return false }
