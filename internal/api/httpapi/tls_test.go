package httpapi_test

import (
	"fmt"
	"io"
	"net/http"
	"testing"

	"github.com/weir-io/weir/internal/api/admission"
	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/security/certs"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/certstest"
	"github.com/weir-io/weir/internal/test/poll"
)

func TestUnderTLS(t *testing.T) { bubble.Run(t, testUnderTLS) }

func testUnderTLS(t *testing.T) {
	ca, n := certstest.New(t), apitest.New(t)
	n.HTTP.HandleBodiless("/who", map[string]http.HandlerFunc{http.MethodGet: func(w http.ResponseWriter, r *http.Request) {
		name, _ := certs.ClientName(admission.OfHTTP(r).Certificate())
		_, _ = io.WriteString(w, name)
	}})
	l, err := netstack.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	secure, addr := ca.Store("n1").Listen(l, certs.HTTP), l.Addr().String()
	go func() { _ = n.HTTP.Serve(secure) }()
	defer func() { _ = n.HTTP.Shutdown(t.Context()) }()

	client := &http.Client{Transport: &http.Transport{
		DialContext: netstack.Dialer(), TLSClientConfig: ca.Dialler(ca.Client("shop")), ForceAttemptHTTP2: true,
	}}
	defer client.CloseIdleConnections()
	for origin, want := range map[string]int{"": 200, "https://" + addr: 200, "http://" + addr: 403, "https://example.com": 403} {
		req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://"+addr+"/who", nil)
		req.Header.Set("Origin", origin)
		r, err := client.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		name, _ := io.ReadAll(r.Body)
		_ = r.Body.Close()
		if r.StatusCode != want || want == 200 && string(name) != "shop" {
			t.Errorf("origin %q: %s %q, want %d for shop", origin, r.Status, name, want)
		}
	}

	// A large body counts in the budget until its connection ends.
	c, err := bubble.DialTLS(t.Context(), addr, ca.Dialler(certs.Files{}))
	if err != nil {
		t.Fatal(err)
	}
	_, _ = fmt.Fprintf(c, "POST /v1/check/batch HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: 900000\r\n\r\n%500000s", "{")
	poll.Eventually(t, "the body to be counted", poll.True(func() bool { return n.Budget.Used() >= 500_000 }))
	_ = c.Close()
	poll.Eventually(t, "its memory to be free", poll.True(func() bool { return n.Budget.Used() == 0 }))
}
