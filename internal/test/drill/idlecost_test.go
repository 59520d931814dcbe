//go:build slow

package drill

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/test/poll"
)

var idleConnections = flag.Int("idle", 0, "connections of TestIdleConnectionCost")

// TestIdleConnectionCost prints the memory that a node holds for an HTTP connection which has had one check.
func TestIdleConnectionCost(t *testing.T) {
	if *idleConnections == 0 {
		t.Skip("run `make bench NAME=idle`")
	}
	for _, secure := range []bool{false, true} {
		t.Run(fmt.Sprint("tls=", secure), func(t *testing.T) {
			n := newCluster(t, 1)[0]
			dial := func() (net.Conn, error) { return net.Dial("tcp", n.HTTP) }
			if secure {
				config := giveCertificate(t, n)
				dial = func() (net.Conn, error) { return tls.Dial("tcp", n.HTTP, config) }
			}
			launch(n)
			var probe keptConn
			poll.Eventually(t, "the node to be ready", func() (err error) {
				if probe.Conn, err = dial(); err == nil {
					t.Cleanup(probe.close)
					_, err = probe.call("GET /readyz", "")
				}
				return err
			})
			heldBefore, residentBefore := probe.held(t), probe.metrics(t)["process_resident_memory_bytes"]
			for range *idleConnections {
				conn, err := dial()
				must(t, err)
				t.Cleanup(keptConn{conn}.close)
				_, err = keptConn{conn}.call("POST /v1/check", `{"domain":"shop","attributes":{"user":"ann"}}`)
				must(t, err)
			}
			resident := probe.metrics(t)["process_resident_memory_bytes"] - residentBefore
			perKiB := float64(*idleConnections) * 1024
			t.Logf("a connection holds %.1f KiB of heap and stack after a collection, and added %.1f KiB of resident memory before",
				(probe.held(t)-heldBefore)/perKiB, resident/perKiB)
		})
	}
}

// giveCertificate makes a node speak TLS, and returns the settings of its clients.
func giveCertificate(t *testing.T, n *node) *tls.Config {
	dir := t.TempDir()
	command(t, "cert", "ca", "--dir", dir)
	command(t, "cert", "node", "--dir", dir, "--node-id", n.ID, "--host", "localhost")
	ca := filepath.Join(dir, "ca.crt")
	with("--tls-ca", ca, "--tls-cert", filepath.Join(dir, n.ID+".crt"), "--tls-key", filepath.Join(dir, n.ID+".key"), "--auth", "off")(n)
	pem, err := os.ReadFile(ca)
	must(t, err)
	config := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "localhost"}
	config.RootCAs.AppendCertsFromPEM(pem)
	return config
}

// A keptConn is an HTTP connection that stays open.
type keptConn struct{ net.Conn }

func (c keptConn) close() { _ = c.Close() }

// call returns the body of the answer to a request, and an error unless its status is 200.
func (c keptConn) call(route, body string) (string, error) {
	const format = "%s HTTP/1.1\r\nHost: localhost\r\nUser-Agent: drill\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s"
	if _, err := fmt.Fprintf(c, format, route, len(body), body); err != nil {
		return "", err
	}
	answer, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		return "", err
	}
	defer func() { _ = answer.Body.Close() }()
	text, err := io.ReadAll(answer.Body)
	if answer.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s: %s", answer.Status, text)
	}
	return string(text), err
}

func (c keptConn) metrics(t *testing.T) map[string]float64 {
	page, err := c.call("GET /metrics", "")
	must(t, err)
	values := map[string]float64{}
	for line := range strings.SplitSeq(page, "\n") {
		name, text, _ := strings.Cut(line, " ")
		values[name], _ = strconv.ParseFloat(text, 64) // comments and most labels are of no interest
	}
	return values
}

// held scrapes the node until that has caused three collections, and returns the least bytes of heap and stacks that it saw
// after the first.
func (c keptConn) held(t *testing.T) (least float64) {
	const collections = "go_gc_duration_seconds_count"
	first := c.metrics(t)[collections]
	for now := first; now < first+3; {
		m := c.metrics(t)
		now = m[collections]
		bytes := m["go_memstats_heap_alloc_bytes"] + m["go_memstats_stack_inuse_bytes"]
		if now > first && (least == 0 || bytes < least) {
			least = bytes
		}
	}
	return least
}
