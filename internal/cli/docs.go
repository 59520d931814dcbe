package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"time"

	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/dashboard"
	"github.com/weir-io/weir/internal/manual"
)

// manualFiles gives commands the argument of [Run] that has the manual.
type manualFiles struct{ fs.FS }

type docsCmd struct {
	Words  []string `arg:"" optional:"" help:"A page and perhaps its section, or words to search for."`
	Listen string   `default:"127.0.0.1:0" placeholder:"HOST:PORT" help:"Address to serve at; default: a free port on loopback."`
}

// Help is shown by --help.
func (docsCmd) Help() string {
	return `Prints an address to open in a browser, and serves the manual there until it is stopped. It needs no node and no network. Each node's dashboard has the same pages.

Examples:

  weir docs
  weir docs runbooks weirnodedown
  weir docs rolling restart`
}

// Run serves the manual until it is told to stop.
func (c *docsCmd) Run(ctx context.Context, s *console.Streams, files manualFiles) error {
	if files.FS == nil {
		return errors.New("this program has no manual: see " + manual.PublicURL + manual.Home)
	}
	listener, err := netstack.Listen("tcp", c.Listen)
	if err != nil {
		return fmt.Errorf("--listen: %w", err)
	}
	pages := manual.New(files.FS)
	address := "http://" + listener.Addr().String() + dashboard.ManualPath + pages.Locate(c.Words)
	if s.JSON {
		_ = s.PrintJSON(map[string]string{"url": address}) // the command's end reports a failed output
	} else {
		s.Printf("the manual is at %s\npress Ctrl-C to stop\n", address)
	}
	server := &http.Server{Handler: dashboard.Manual(pages), ReadTimeout: time.Minute, WriteTimeout: time.Minute, MaxHeaderBytes: 64 << 10}
	stop := context.AfterFunc(ctx, func() { _ = server.Close() }) // Serve reports the end
	defer stop()
	err = server.Serve(listener)
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return err
}
