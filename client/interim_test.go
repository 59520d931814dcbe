package client_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/test/bubble"
)

// abilities names the optional interfaces of a writer.
func abilities(w http.ResponseWriter) string {
	_, flush := w.(http.Flusher)
	_, hijack := w.(http.Hijacker)
	_, readFrom := w.(io.ReaderFrom)
	_, push := w.(http.Pusher)
	_, text := w.(io.StringWriter)
	_, notify := w.(interface{ CloseNotify() <-chan bool })
	return fmt.Sprint(flush, hijack, readFrom, push, text, notify, http.NewResponseController(w).SetWriteDeadline(time.Time{}))
}

func TestFieldsOutlastInterimAnswers(t *testing.T) {
	bubble.Run(t, testFieldsOutlastInterimAnswers)
}

func testFieldsOutlastInterimAnswers(t *testing.T) {
	hints := func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusEarlyHints) }
	service := bubble.NewServer(http.HandlerFunc(hints))
	defer service.Close()
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: service.Listener.Addr().String()})
	forward.Transport = service.Client().Transport
	mux := http.NewServeMux()
	mux.Handle("/proxy", forward)
	mux.HandleFunc("/hints", hints)
	var given string
	ends := map[string]func(http.ResponseWriter){
		"/return": func(http.ResponseWriter) {},
		"/write":  func(w http.ResponseWriter) { _, _ = w.Write([]byte("a")) },
		"/text":   func(w http.ResponseWriter) { _, _ = io.WriteString(w, "a") },
		"/copy":   func(w http.ResponseWriter) { _, _ = io.CopyN(w, strings.NewReader("a"), 1) },
		"/flush":  func(w http.ResponseWriter) { w.(http.Flusher).Flush() },
	}
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		if got := abilities(w); got != given {
			t.Errorf("%s: the writer can do %s, want %s", r.Proto, got, given)
		}
		header := w.Header()
		hints(w, r)
		clear(header) // as a ReverseProxy does
		ends[r.URL.Path](w)
	})
	limited := limitOf("outer", 2)(limitOf("inner", 9)(mux))
	for _, http2 := range []bool{false, true} {
		front := bubble.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			given = abilities(w)
			limited.ServeHTTP(w, r)
		}))
		front.EnableHTTP2 = http2
		front.StartTLS()
		front.Client().Transport.(*http.Transport).DialContext = netstack.Dial
		for _, path := range []string{"/proxy", "/hints", "/return", "/write", "/text", "/copy", "/flush"} {
			resp, err := front.Client().Get(front.URL + path)
			if err != nil {
				t.Fatal(err)
			}
			_, _ = io.Copy(io.Discard, resp.Body)
			_ = resp.Body.Close()
			if got, want := strings.Join(resp.Header.Values("RateLimit"), "|"), `"outer";r=2;a=2, "inner";r=9;a=9`; got != want {
				t.Errorf("%s %s: RateLimit %s, want %s", resp.Proto, path, got, want)
			}
		}
		front.Close()
	}
}
