// Command weir is the whole of weir in one binary: a node of the cluster, and every
// tool to talk to one. Each subcommand has a file with its flags and help; what it does
// lies in packages, those of the command line alone in internal/.
package main

import (
	"context"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/weir-io/weir/cmd/weir/internal/systemd"
	"github.com/weir-io/weir/internal/base/gcpace"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	// The first signal asks to stop; from then on a second one ends the process at once.
	context.AfterFunc(ctx, stop)
	var stderr io.Writer = os.Stderr
	command := ""
	if len(os.Args) > 1 {
		command = os.Args[1]
	}
	if command == "serve" && systemd.IsJournal(os.Stderr) {
		stderr = systemd.Errors(os.Stderr)
	}
	stopPacing := gcpace.Start()
	code := run(ctx, os.Args[1:], os.Stdin, os.Stdout, stderr)
	stopPacing()
	if command == "serve" || command == "proxy" {
		code = supervisedExit(code)
	}
	os.Exit(code)
}
