package resp_test

import (
	"io"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/test/bubble"
)

// Rows share one connection and the counts. The key has room for 5 hits.
func TestTransactions(t *testing.T) { bubble.Run(t, testTransactions) }

func testTransactions(t *testing.T) {
	c := open(t).dial(t)
	const take, look = "CL.THROTTLE k 4 1 3600", "CL.THROTTLE k 4 1 3600 0"
	for i, tt := range []struct{ words, want string }{
		{"EXEC", "-ERR EXEC without MULTI"},
		{"DISCARD", "-ERR DISCARD without MULTI"},
		{"MULTI", "OK"}, {"EXEC", "[]"},

		{"MULTI", "OK"}, {take, "QUEUED"}, {"ECHO a", "QUEUED"}, {"MULTI", "-ERR MULTI calls can not be nested"},
		{"WEIR.CHECK shop 1 client a", "QUEUED"},
		{"exec", "[[0 5 4 -1 3600] a [0 2 1 -1 2800]]"},

		{"MULTI", "OK"}, {take, "QUEUED"}, {"DISCARD", "OK"}, {look, "[0 5 4 -1 3600]"},

		{"MULTI", "OK"}, {take, "QUEUED"}, {"GET k", "-ERR unknown command"}, {take, "QUEUED"},
		{"EXEC", "-EXECABORT"}, {look, "[0 5 4 -1 3600]"},

		{"MULTI", "OK"}, {take, "QUEUED"}, {"CL.THROTTLE k", "-ERR wrong number"},
		{"EXEC", "-EXECABORT"}, {look, "[0 5 4 -1 3600]"},

		{"MULTI", "OK"}, {"CL.THROTTLE k 4 1 x", "QUEUED"}, {take, "QUEUED"},
		{"EXEC", `[-ERR period: "x" is not a whole number from 1 to 31622400 [0 5 3 -1 7200]]`},

		{"MULTI", "OK"}, {take, "QUEUED"}, {"QUIT", "OK"},
	} {
		if got := c.ask(t, strings.Fields(tt.words)...); !strings.HasPrefix(got, tt.want) {
			t.Errorf("%d: %s: got %s, want %s", i, tt.words, got, tt.want)
		}
	}
}

// A transaction is run whole up to its bounds, and not at all beyond them.
func TestBoundsOfTransactions(t *testing.T) { bubble.Run(t, testBoundsOfTransactions) }

func testBoundsOfTransactions(t *testing.T) {
	for _, tt := range []struct {
		name, key string
		commands  int
		want      string // what remains of 20,000
	}{
		{"most commands", "k", 10_000, "10000"},
		{"one command too many", "k", 10_001, "20000"},
		{"too many bytes", strings.Repeat("k", 2048), 2100, "20000"},
	} {
		c := open(t).dial(t)
		take := encode("CL.THROTTLE", tt.key, "19999", "1", "60")
		go func() {
			_, _ = io.WriteString(c, encode("MULTI")+strings.Repeat(take, tt.commands)+encode("EXEC")+encode("PING"))
		}()
		for range 1 + tt.commands {
			c.reply(t)
		}
		exec, pong := c.reply(t), c.reply(t)
		if aborted := strings.HasPrefix(exec, "-EXECABORT"); aborted != (tt.want == "20000") || pong != "PONG" {
			t.Errorf("%s: EXEC and PING are answered %.60s and %.60s", tt.name, exec, pong)
		}
		if got := c.ask(t, "CL.THROTTLE", tt.key, "19999", "1", "60", "0"); strings.Fields(got)[2] != tt.want {
			t.Errorf("%s: afterwards %s, want %s left", tt.name, got, tt.want)
		}
	}
}
