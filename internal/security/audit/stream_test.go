package audit

import (
	"errors"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"
)

// Go ends a process that writes to its standard output when nobody reads that any more.
func TestTheProcessOutlivesTheReaderOfItsStandardOutput(t *testing.T) {
	t.Parallel()
	const inChild = "AUDIT_TEST_BROKEN_STDOUT"
	if os.Getenv(inChild) != "" {
		s := &stream{path: "/dev/stdout"}
		_, err := s.end()
		if err == nil {
			err = s.append(makeChain(1, 0, time.Second))
		}
		if !errors.Is(err, syscall.EPIPE) {
			t.Errorf("the write says %v, want a broken pipe", err)
		}
		return
	}
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$") //nolint:gosec // this test's binary
	child.Env, child.Stdout = append(os.Environ(), inChild+"=1"), w
	if err := errors.Join(r.Close(), child.Run(), w.Close()); err != nil {
		t.Errorf("the process whose reader has gone: %v", err)
	}
}
