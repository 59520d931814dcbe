package client

import (
	"bufio"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httputil"
	"reflect"
	"slices"
)

// keepFields returns next, but keeps the fields that are set so far for the final answer. An
// httputil.ReverseProxy deletes all fields after it has passed on an interim answer (1xx).
func keepFields(next http.Handler) http.Handler {
	_, forwards := next.(*httputil.ReverseProxy)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if len(w.Header()) > 0 {
			var k *keeper
			if w, k = withKeeper(w, forwards); k != nil {
				k.kept = k.Header().Clone()
				defer k.restore() // the handler may return without writing
			}
		}
		if forwards && r.Header["Upgrade"] != nil {
			w = upgrading{w}
		}
		next.ServeHTTP(w, r)
	})
}

// upgrading is the writer of an httputil.ReverseProxy, which hijacks a connection only after a successful upgrade.
type upgrading struct{ http.ResponseWriter }

// Hijack tells the keepers of the success, since the status 101 bypasses them.
func (u upgrading) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	conn, buffered, err := http.NewResponseController(u.ResponseWriter).Hijack()
	for w := u.ResponseWriter; err == nil; {
		if k, ok := w.(interface{ begin(status int) }); ok {
			k.begin(http.StatusOK)
		}
		wrapper, ok := w.(interface{ Unwrap() http.ResponseWriter })
		if !ok {
			break
		}
		w = wrapper.Unwrap()
	}
	return conn, buffered, err
}

// Unwrap lets http.ResponseController reach the server's writer.
func (u upgrading) Unwrap() http.ResponseWriter { return u.ResponseWriter }

// withKeeper returns a writer with the optional interfaces of w, and its keeper. A writer that is not the server's
// own is wrapped only if always is set, since handlers may assert its type; the keeper is nil then.
func withKeeper(w http.ResponseWriter, always bool) (http.ResponseWriter, *keeper) {
	switch w := w.(type) {
	case *keeper1: // of a middleware further out
		return w, &w.keeper
	case *keeper2:
		return w, &w.keeper
	case writer1:
		if isServers(w) {
			k := &keeper1{keeper{ResponseWriter: w}, w, w}
			return k, &k.keeper
		}
	case writer2:
		if isServers(w) {
			k := &keeper2{keeper{ResponseWriter: w}, w, w}
			return k, &k.keeper
		}
	}
	if !always {
		return w, nil
	}
	k := &keeper{ResponseWriter: w}
	return k, k
}

// isServers reports whether the type of w is one of Go's HTTP servers, which no program can name.
func isServers(w http.ResponseWriter) bool {
	t := reflect.TypeOf(w)
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t.PkgPath() == "net/http" || t.PkgPath() == "golang.org/x/net/http2"
}

// The writers of HTTP/1 and HTTP/2, by what only one of them or not every writer has.
type (
	closeNotifier interface{ CloseNotify() <-chan bool } // deprecated, but frameworks assert it
	writer1       interface {
		http.ResponseWriter
		http.Hijacker
		io.ReaderFrom
		closeNotifier
	}
	writer2 interface {
		http.ResponseWriter
		http.Pusher
		closeNotifier
	}
)

// A keeper1 is the keeper of a writer1.
type keeper1 struct {
	keeper
	http.Hijacker
	closeNotifier
}

// ReadFrom lets io.Copy send files without a buffer.
func (w *keeper1) ReadFrom(r io.Reader) (int64, error) {
	w.begin(http.StatusOK)
	if w.frames != nil {
		return io.Copy(&w.keeper, r)
	}
	return w.ResponseWriter.(io.ReaderFrom).ReadFrom(r)
}

// A keeper2 is the keeper of a writer2.
type keeper2 struct {
	keeper
	http.Pusher
	closeNotifier
}

// A keeper leaves the quota out of interim answers, and puts fields back that were cleared after one.
type keeper struct {
	http.ResponseWriter
	kept    http.Header
	interim bool // the last call sent an interim answer
	status  int  // of the final answer; 0 until it begins
	// frames follows the body of a response that has its real status at the end. It is nil for other responses.
	frames *frameReader
	// onStatus are called before the head of the final answer is sent, unless its real status comes at the end.
	onStatus []func(status int)
}

// quotaFields are the fields that [tell] sets for a request that is allowed, as keys of an http.Header.
var quotaFields = [...]string{"Ratelimit", "Ratelimit-Policy", "X-Ratelimit-Limit", "X-Ratelimit-Remaining", "X-Ratelimit-Reset"}

// restore puts the kept fields back if all fields were deleted since an interim answer.
func (w *keeper) restore() {
	if !w.interim {
		return
	}
	w.interim = false
	if header := w.ResponseWriter.Header(); len(header) == 0 {
		maps.Copy(header, w.kept)
	}
}

// begin records the status of the final answer, unless that has begun already.
func (w *keeper) begin(status int) {
	w.restore()
	if w.status != 0 {
		return
	}
	header := w.ResponseWriter.Header()
	w.status, w.frames = status, frameReaderFor(header)
	if len(w.onStatus) == 0 || (status == http.StatusOK && hasRPCStatus(header)) {
		return
	}
	for _, tell := range slices.Backward(w.onStatus) {
		tell(status)
	}
}

// Header returns the fields of the next answer.
func (w *keeper) Header() http.Header {
	w.restore()
	return w.ResponseWriter.Header()
}

// WriteHeader sends the head of an interim or final answer.
func (w *keeper) WriteHeader(status int) {
	w.restore()
	if status >= http.StatusOK || status == http.StatusSwitchingProtocols {
		w.begin(status)
		w.ResponseWriter.WriteHeader(status)
		return
	}
	header, whole := w.ResponseWriter.Header(), http.Header{}
	for _, name := range quotaFields { // the service's values follow the kept ones
		kept, values := w.kept[name], header[name]
		if len(kept) > 0 && slices.Equal(kept, values[:min(len(kept), len(values))]) {
			whole[name], header[name] = values, values[len(kept):]
		}
	}
	w.ResponseWriter.WriteHeader(status)
	maps.Copy(header, whole)
	w.interim = true
}

// Write sends a part of the body.
func (w *keeper) Write(p []byte) (int, error) {
	w.begin(http.StatusOK)
	if w.frames != nil {
		w.frames.feed(p)
	}
	return w.ResponseWriter.Write(p)
}

// WriteString sends a part of the body.
func (w *keeper) WriteString(s string) (int, error) {
	w.begin(http.StatusOK)
	if w.frames != nil {
		return w.Write([]byte(s))
	}
	return io.WriteString(w.ResponseWriter, s)
}

// FlushError sends what was written so far.
func (w *keeper) FlushError() error {
	w.begin(http.StatusOK)
	return http.NewResponseController(w.ResponseWriter).Flush()
}

// Flush is FlushError for an http.Flusher, whose next write reports the error.
func (w *keeper) Flush() { _ = w.FlushError() }

// Unwrap lets http.ResponseController reach the server's writer.
func (w *keeper) Unwrap() http.ResponseWriter { return w.ResponseWriter }
