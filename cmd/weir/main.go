// Command weir is the whole of weir in one binary: a node of the cluster, and every
// tool to talk to one. The commands are in internal/cli.
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"github.com/weir-io/weir"
	"github.com/weir-io/weir/internal/base/gcpace"
	"github.com/weir-io/weir/internal/cli"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	// The first signal asks to stop; from then on a second one ends the process at once.
	context.AfterFunc(ctx, stop)
	stopPacing := gcpace.Start()
	code := cli.Run(ctx, weir.Manual, os.Args[1:], os.Stdin, os.Stdout, os.Stderr)
	stopPacing()
	os.Exit(code)
}
