package cli

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/security/keyring"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/memnet"
)

// twoProxies returns a function that starts the proxy at 127.0.1.1 or 127.0.1.2, with a limit of some requests per day.
func twoProxies(t *testing.T, limit string) (start func(host string) (get func() int)) {
	policies := file(t, "shop.yaml", shopWith(strings.Replace(twoPerDay, "2", limit, 1)))
	keys := file(t, "keys", string(keyring.Text(keyring.New())))
	return func(host string) func() int {
		config := strings.ReplaceAll("grpc_addr: H:7070\npeer_addr: H:7071\nhttp_addr: H:7072\ngossip_addr: H:7946\n", "H", host)
		return runProxy(t, host+":8000", "--policies", policies, "--join", "127.0.1.1:7946", "--gossip-keys", keys,
			"--config", file(t, "weir.yaml", config), "--status-listen", host+":8001")
	}
}

func readyzOf(t *testing.T, host string) string {
	conn, err := netstack.Dial(t.Context(), "tcp", host+":8001")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	_, _ = io.WriteString(conn, "GET /readyz HTTP/1.0\r\n\r\n") // an error shows in the response
	response, _ := io.ReadAll(conn)
	return string(response)
}

func TestProxyThatCannotJoinLimitsByItself(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		start := twoProxies(t, "3")
		first := start("127.0.1.1")
		first()
		unblock := bubble.Network().Add(memnet.Fault{Port: 7071, Drop: true})
		second := start("127.0.1.2")
		time.Sleep(31 * time.Second)
		if got := fmt.Sprint(second(), second(), second(), second()); got != "200 200 200 429" {
			t.Errorf("statuses %s, want 200 200 200 429", got)
		}
		if got := readyzOf(t, "127.0.1.2"); !strings.Contains(got, " 503 ") || !strings.Contains(got, "has not joined") {
			t.Errorf("/readyz before the join:\n%s", got)
		}
		unblock()
		time.Sleep(30 * time.Second)
		if got := readyzOf(t, "127.0.1.2"); !strings.Contains(got, " 200 ") {
			t.Errorf("/readyz after the join:\n%s", got)
		}
		if got := first(); got != http.StatusTooManyRequests {
			t.Errorf("status %d at the first proxy, want 429 for the hits that the second has reported", got)
		}
	})
}
