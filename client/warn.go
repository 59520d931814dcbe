package client

import (
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/internal/attribute/httpattr"
)

// A warning goes to the default logger at most once a minute. The zero warning is ready.
type warning struct{ next atomic.Pointer[time.Time] }

// due reports whether the warning is to be logged now, and then not again for a minute.
func (w *warning) due() bool {
	next := w.next.Load()
	return (next == nil || time.Until(*next) <= 0) && w.next.CompareAndSwap(next, new(time.Now().Add(time.Minute)))
}

// logErrors returns what is done with errors if a program sets no OnError. Requests may pass without a
// limit meanwhile, and nothing else would show that.
func logErrors() func(error) {
	return new(warning).undecided
}

// undecided logs why a request got no verdict, if the warning is due.
func (w *warning) undecided(err error) {
	if w.due() {
		slog.Warn("weir: requests are not decided or not counted", "error", err)
	}
}

// fromHTTP returns an extractor that logs if it ignores or misses the field in which proxies name the client.
func fromHTTP(proxies Proxies, field string) Extractor {
	var untrusted, missing warning
	named := !strings.EqualFold(field, "X-Forwarded-For")
	return func(r *http.Request) []Attribute {
		peer := httpattr.Peer(r.RemoteAddr)
		switch trusted := proxies.Contains(peer); {
		case !trusted && r.Header.Get(field) != "" && untrusted.due():
			slog.Warn("weir: a peer that names a client is not a trusted proxy: all its clients count as one address",
				"peer", peer.String(), "field", field)
		case trusted && named && !httpattr.NamesClient(field, r.Header.Values(field)) && missing.due():
			slog.Warn("weir: a trusted proxy names no client in the field: such requests count as one address",
				"peer", peer.String(), "field", field)
		}
		return httpAttributes(r, proxies, field)
	}
}
