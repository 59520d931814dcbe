// Package auditcmd is `weir audit`: it lists the records of the audit log, and verifies its files.
package auditcmd

// Audit is `weir audit`.
type Audit struct {
	List   listCmd   `cmd:"" help:"List who changed what, the oldest first."`
	Verify verifyCmd `cmd:"" help:"Check that audit files hold one unbroken chain."`
}

// Help is shown by --help.
func (Audit) Help() string {
	return `Every change is a record in the audit log, which every node writes to audit.jsonl. Each line holds the hash of the line before it.

Examples:

  weir audit list --since 24h
  weir audit verify data/audit*.jsonl --addr 127.0.0.1:7070`
}
