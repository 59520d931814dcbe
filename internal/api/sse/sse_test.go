package sse

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

func TestEventsOutlastTheServersWriteTimeout(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		out := Open(r.Context(), w)
		defer out.Close()
		out.Add("7", "note", []byte("a\r\nevent: b"))
		_, _ = out.Flush(), out.Flush() // the reader tells
	}))
	server.Config.WriteTimeout = time.Nanosecond
	server.Start()
	defer server.Close()
	answer, err := http.Get(server.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = answer.Body.Close() }()
	const want = "retry: 1000\n\nid: 7\nevent: note\ndata: a\ndata: event: b\n\n:\n\n"
	if got, _ := io.ReadAll(answer.Body); string(got) != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestEndOfContextFreesAWriteThatHangs(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		defer close(ended)
		out := Open(ctx, w)
		defer out.Close()
		for data := make([]byte, 1<<20); out.Flush() == nil; {
			out.Add("", "note", data)
		}
	}))
	defer server.Close()
	answer, err := http.Get(server.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = answer.Body.Close() }()
	cancel()
	select {
	case <-ended:
	case <-time.After(writeTime / 2):
		t.Error("the handler still writes to a reader that does not read")
	}
}
