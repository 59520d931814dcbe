//go:build unix

package proxy_test

import (
	"net/http"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/weir-io/weir/internal/proxy"
)

// A named pipe needs the real clock, so this test also has real sockets. It starts no node, whose deadlines could pass.
func TestAnAccessLogThatNobodyReadsHoldsNoRequestUp(t *testing.T) {
	t.Parallel()
	var reader *os.File
	o := startObserved(t, 0, func(http.ResponseWriter, *http.Request) {}, func(cfg *proxy.Config) {
		err := syscall.Mkfifo(cfg.AccessLog, 0o600)
		if err == nil {
			reader, err = os.OpenFile(cfg.AccessLog, os.O_RDONLY|syscall.O_NONBLOCK, 0)
		}
		if err != nil {
			t.Fatal(err)
		}
	})
	defer func() { _ = reader.Close() }()
	// The log escapes each of these characters in six bytes, so 1,500 lines are more than its queue and the pipe hold.
	path := "/" + strings.Repeat("\u0085", 1000)
	for range 1500 {
		if r, _ := o.get(t, path); r.StatusCode != http.StatusOK {
			t.Fatalf("status %d, want 200", r.StatusCode)
		}
	}
	got := o.counted(t)
	if !slices.ContainsFunc(got, func(m string) bool { return strings.HasPrefix(m, "access_log_dropped_total ") }) {
		t.Errorf("the metrics are %q, want dropped lines", got)
	}
}
