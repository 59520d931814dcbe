package resp_test

import (
	"bufio"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/test/bufconn"

	"github.com/weir-io/weir/internal/api/admission"
	"github.com/weir-io/weir/internal/api/fairqueue"
	"github.com/weir-io/weir/internal/api/resp"
)

func TestRefusalsOfLargePipelinesAreHeldBack(t *testing.T) {
	const commands, pipelines = 1000, 200 // 12 MB, of which a node refuses 4 MiB in a second
	pipeline := strings.Repeat("*5\r\n$10\r\nWEIR.CHECK\r\n$4\r\nshop\r\n$1\r\n1\r\n$6\r\nclient\r\n$4\r\nacme\r\n", commands)
	synctest.Test(t, func(t *testing.T) {
		budget := admission.NewBudget(64 << 20)
		budget.Queue = fairqueue.New(fairqueue.Config{Timeout: time.Second}) // it has no room, and refuses every call at once
		server, listener := resp.New(resp.Config{Budget: budget}), bufconn.Listen(1<<20)
		go func() { _ = server.Serve(listener) }()
		defer func() { _ = server.Shutdown(t.Context()) }()
		conn, err := listener.Dial()
		if err != nil {
			t.Fatal(err)
		}
		c, began := &client{conn, bufio.NewReader(conn)}, time.Now()
		for range pipelines {
			if _, err := io.WriteString(c, pipeline); err != nil {
				t.Fatal(err)
			}
			for range commands {
				if reply := c.reply(t); !strings.Contains(reply, "overloaded") {
					t.Fatalf("got %q, want a refusal", reply)
				}
			}
		}
		if took := time.Since(began); took < 2*time.Second || took > 3*time.Second {
			t.Errorf("the refusals took %v, want 2 to 3 s", took)
		}
	})
}
