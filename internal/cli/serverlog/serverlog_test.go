package serverlog_test

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/cli/serverlog"
	_ "github.com/weir-io/weir/internal/test/testenv"
)

func open(t *testing.T, stderr io.Writer) (*serverlog.Log, *condition.List) {
	t.Helper()
	log, err := serverlog.Open(io.Discard, stderr, "info", "text")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { log.Close() })
	_, troubles := condition.Attach(log.Logger)
	return log, troubles
}

func TestALineIsWrittenBeforeTheCallReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var stderr bytes.Buffer
		log, _ := open(t, &stderr)
		log.Info("last words")
		if !strings.Contains(stderr.String(), "last words") {
			t.Errorf("got %q, want the line", stderr.String())
		}
	})
}

func TestAStalledReaderCostsOnlyCountedLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const lines = 10_000
		reader, stderr := io.Pipe()
		log, troubles := open(t, stderr)
		began := time.Now()
		for range lines {
			log.Info("one of many")
		}
		if took := time.Since(began); took > 10*time.Millisecond {
			t.Errorf("logging took %v", took)
		}
		time.Sleep(time.Hour)
		dropped := int(testutil.ToFloat64(log.Dropped))
		count := fmt.Sprint("lines=", dropped)
		if got := troubles.All(); len(got) != 1 || got[0].Details != count {
			t.Errorf("got the troubles %v, want one with %s", got, count)
		}

		var read bytes.Buffer
		go func() { _, _ = read.ReadFrom(reader) }()
		time.Sleep(2 * time.Second)
		_ = stderr.Close()
		synctest.Wait()
		if got := strings.Count(read.String(), "one of many"); got+dropped != lines || !strings.HasSuffix(read.String(), count+"\n") {
			t.Errorf("%d lines were read and %d dropped, want %d in all and a last line with the count", got, dropped, lines)
		}
		if got := troubles.All(); len(got) > 0 {
			t.Errorf("got the troubles %v after the reader has returned", got)
		}
	})
}

func TestAReaderThatHasExitedStaysATrouble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reader, stderr := io.Pipe()
		_ = reader.Close()
		log, troubles := open(t, stderr)
		log.Info("unread")
		time.Sleep(time.Hour)
		if got := troubles.All(); len(got) != 1 || got[0].Details != "lines=1" {
			t.Errorf("got the troubles %v, want one of one line", got)
		}
	})
}

func TestCloseDoesNotWaitForAStalledReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reader, stderr := io.Pipe()
		defer func() { _ = reader.Close() }()
		log, _ := open(t, stderr)
		log.Info("unread")
		if stalled := log.Close(); !stalled {
			t.Error("Close does not report the write that hangs")
		}
	})
}
