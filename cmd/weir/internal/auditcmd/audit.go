// Package auditcmd is `weir audit`: it lists the records of the audit log, and verifies its files.
package auditcmd

import (
	"context"

	"google.golang.org/grpc"

	"github.com/weir-io/weir/cmd/weir/internal/console"
	"github.com/weir-io/weir/cmd/weir/internal/nodes"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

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

// call makes one call of weir.v1.Audit, within the command's time limit.
func call[Req, Resp any](ctx context.Context, n *nodes.Flags,
	method func(weirv1.AuditClient, context.Context, *Req, ...grpc.CallOption) (*Resp, error), req *Req,
) (*Resp, error) {
	if n.Timeout <= 0 {
		return nil, console.Usage("--timeout: %v is not positive: give a duration like 5s", n.Timeout)
	}
	c, err := n.Client(n.Addr)
	if err != nil {
		return nil, err
	}
	defer func() { _ = c.Close() }() // the answer is there, or there is none
	ctx, cancel := context.WithTimeout(ctx, n.Timeout)
	defer cancel()
	resp, err := method(weirv1.NewAuditClient(c.Conn()), ctx, req)
	return resp, nodes.Explained(err)
}
