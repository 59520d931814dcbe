package cli

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/weir-io/weir/internal/base/listen"
)

// healthSocket returns the address at which the command of this container tells its state. It is an abstract socket of Linux,
// which needs no writable folder. Containers can share a network, but no mount namespace, so that is a part of the name.
func healthSocket() string {
	namespace, _ := os.Readlink("/proc/self/ns/mnt") // without /proc, the network alone separates containers
	return fmt.Sprintf("unix:@weir-health-%.12x", sha256.Sum256([]byte(namespace+os.Getenv("WEIR_DATA_DIR"))))
}

// A healthFunc returns why a command is not ready, or else what is wrong although it is. Both may be nil.
type healthFunc func() (notReady, warning error)

type healthSource = atomic.Pointer[healthFunc]

// healthKey is the key of a command's *healthSource in its context.
type healthKey struct{}

// setHealth makes ready the source of the container's health. It does nothing outside a container.
func setHealth(ctx context.Context, ready healthFunc) {
	if h, ok := ctx.Value(healthKey{}).(*healthSource); ok {
		h.Store(&ready)
	}
}

// serveHealth responds to weir healthcheck in a container until stop is called. serve and proxy are not ready before they
// call [setHealth]. Other commands are ready while they run.
func serveHealth(ctx context.Context, command string) (_ context.Context, stop func()) {
	inContainer, _ := strconv.ParseBool(os.Getenv("WEIR_CONTAINER"))
	if !inContainer || command == "healthcheck" {
		return ctx, func() {}
	}
	l, err := listen.Listen(healthSocket())
	if err != nil { // the container's own command has the socket, and this one runs beside it
		return ctx, func() {}
	}
	h := new(healthSource)
	ctx = context.WithValue(ctx, healthKey{}, h)
	setHealth(ctx, func() (notReady, warning error) {
		if command == "serve" || command == "proxy" {
			return errors.New("weir " + command + " is starting"), nil
		}
		return nil, nil
	})
	server := &http.Server{
		Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			switch notReady, warning := (*h.Load())(); {
			case notReady != nil:
				http.Error(w, notReady.Error(), http.StatusServiceUnavailable)
			case warning != nil:
				http.Error(w, "ready, but "+warning.Error(), http.StatusOK)
			default:
				http.Error(w, "ready", http.StatusOK)
			}
		}),
		ReadTimeout: statusTimeout, WriteTimeout: statusTimeout, MaxHeaderBytes: statusHeaderBytes,
	}
	var wg sync.WaitGroup
	wg.Go(func() { _ = server.Serve(listen.Limit(l, statusConnections)) }) // a failure shows in the health check
	return ctx, func() {
		_ = server.Close() // the command ends anyway
		wg.Wait()
	}
}
