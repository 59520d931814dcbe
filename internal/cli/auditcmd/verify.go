package auditcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/nodes"
	"github.com/weir-io/weir/internal/security/audit"
	"github.com/weir-io/weir/internal/security/audit/chain"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// lagTime is how far a node's file and the node that is asked may lag behind each other.
const lagTime = 750 * time.Millisecond

type verifyCmd struct {
	Files   []string      `arg:"" name:"file" help:"The audit files of one node, in any order."`
	Partial bool          `help:"Accept files that begin in the middle of the chain."`
	Addr    []string      `env:"WEIR_ADDR" placeholder:"HOST:PORT" help:"gRPC address of a node; the files must include its newest audit record. Without it, no node is contacted (${env})."`
	Timeout time.Duration `default:"${timeout}" placeholder:"TIME" help:"How long to wait for the response (default ${default})."`
	nodes.Security
}

// Help is shown by --help.
func (verifyCmd) Help() string {
	return `Finds a line that was changed, dropped or moved, names the first bad one and exits with 3. Detecting a truncated or completely rewritten chain needs --addr, which compares the files with the newest record (the head) in the cluster's replicated state.

Examples:

  weir audit verify data/audit*.jsonl
  weir audit verify data/audit*.jsonl --addr 127.0.0.1:7070`
}

// Run verifies files.
func (c *verifyCmd) Run(ctx context.Context, s *console.Streams) error {
	v, err := c.verify(ctx)
	if fault, ok := errors.AsType[*audit.Fault](err); ok {
		if s.JSON {
			if err := s.PrintJSON(map[string]any{"ok": false, "file": fault.File, "line": fault.Line, "problem": fault.Why}); err != nil {
				return err
			}
		}
		return &console.Exit{Code: console.ExitDenied, Err: fault}
	}
	compared := len(c.Addr) > 0
	switch {
	case err != nil:
		return err
	case s.JSON:
		return s.PrintJSON(map[string]any{
			"ok": true, "records": v.Records, "first_index": v.First.Index, "last_index": v.Last.Index,
			"hash": cmp.Or(v.Last.Hash, chain.Origin), "head_compared": compared,
		})
	case v.Records == 0:
		s.Printf("there are no records\n")
	default:
		s.Printf("the chain is unbroken: %s, from index %d to %d\nlast hash %s\n",
			console.Counted(v.Records, "record"), v.First.Index, v.Last.Index, v.Last.Hash)
	}
	if v.Records > 0 && v.First.Prev != chain.Origin {
		s.Printf("the chain has older records, which are not in these files\n")
	}
	if compared {
		s.Printf("the files agree with the cluster's head\n")
	} else {
		s.Note("the head was not compared: only --addr detects a truncated or rewritten chain")
	}
	return nil
}

// verify reads the head first, so the files must reach it whatever is committed meanwhile.
func (c *verifyCmd) verify(ctx context.Context) (audit.Verified, error) {
	if len(c.Addr) == 0 {
		return audit.Verify(c.Files, 0, c.Partial)
	}
	flags := &nodes.Flags{Addr: c.Addr, Timeout: c.Timeout, Security: c.Security}
	head, err := nodes.Call(ctx, flags, nodes.Service.Head, &weirv1.AuditHeadRequest{})
	if err != nil {
		return audit.Verified{}, err
	}
	v, err := c.compare(ctx, flags, head)
	if _, bad := errors.AsType[*audit.Fault](err); !bad || !c.rereadable() {
		return v, err
	}
	select {
	case <-time.After(lagTime):
		return c.compare(ctx, flags, head)
	case <-ctx.Done():
		return v, ctx.Err()
	}
}

// rereadable reports whether all files can be read a second time.
func (c *verifyCmd) rereadable() bool {
	for _, path := range c.Files {
		if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() || audit.IsStream(path) {
			return false
		}
	}
	return true
}

// compare verifies the files, and that they hold the head.
func (c *verifyCmd) compare(ctx context.Context, flags *nodes.Flags, head *weirv1.AuditHeadResponse) (audit.Verified, error) {
	v, err := audit.Verify(c.Files, head.GetIndex(), c.Partial)
	switch at := v.Marked; {
	case err != nil:
		return v, err
	case v.Last.Index < head.GetIndex():
		return v, &audit.Fault{File: v.Last.File, Line: v.Last.Number + 1, Why: fmt.Sprintf(
			"the files end at index %d, but the cluster's head is at index %d: the tail is cut, or a file is missing", v.Last.Index, head.GetIndex())}
	case v.Records > 0 && at.Hash != head.GetHash() && at.Prev != head.GetHash():
		return v, &audit.Fault{File: at.File, Line: at.Number, Why: fmt.Sprintf(
			"the cluster's head at index %d has another hash: the chain was rewritten from this line or an earlier one", head.GetIndex())}
	case v.Last.Index == head.GetIndex():
		return v, nil
	}
	if ok, err := leadsToHead(ctx, flags, v.Last.Line); ok || err != nil {
		return v, err
	}
	return v, &audit.Fault{File: v.Last.File, Line: v.Last.Number, Why: fmt.Sprintf(
		"the cluster's chain does not have this record: the lines after index %d were added, or the node lags", head.GetIndex())}
}

// leadsToHead reports whether the hashes of the records that a node has lead from a line to its present head.
func leadsToHead(ctx context.Context, flags *nodes.Flags, last chain.Line) (bool, error) {
	head, err := nodes.Call(ctx, flags, nodes.Service.Head, &weirv1.AuditHeadRequest{})
	if err != nil {
		return false, err
	}
	for last.Index < head.GetIndex() {
		page, err := nodes.Call(ctx, flags, nodes.Service.List, &weirv1.AuditListRequest{AfterIndex: last.Index, Limit: pageRecords})
		if err != nil || len(page.GetRecords()) == 0 {
			return false, err
		}
		for _, r := range page.GetRecords() {
			if last.Index >= head.GetIndex() {
				break
			}
			line, _, bad := chain.Parse(r.GetLine())
			if follows := bad == nil && line.Prev == last.Hash && line.Index > last.Index; !follows {
				return false, nil
			}
			last = line
		}
	}
	return last.Hash == head.GetHash(), nil
}
