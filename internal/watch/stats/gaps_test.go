package stats

import (
	"context"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weir-io/weir/internal/base/fanout"
	"github.com/weir-io/weir/internal/watch"
)

// crash returns a copy of a running process's directory, and stops the process.
func (w *world) crash(dir string) (copied string) {
	synctest.Wait()
	copied = w.t.TempDir()
	must(w.t, os.CopyFS(copied, os.DirFS(dir)))
	must(w.t, w.Close())
	return copied
}

func (w *world) gapsIn(window watch.Window) (spans []string) {
	synctest.Wait()
	for _, g := range w.Crashes(w.t.Context(), window) {
		spans = append(spans, g.GetFrom().AsTime().Format(time.TimeOnly)+"-"+g.GetTo().AsTime().Format(time.TimeOnly))
	}
	return spans
}

// gapsOf carries the question for gaps to one node. The members of a world know only the topic of counts.
type gapsOf struct{ *Series }

func (s gapsOf) Gather(ctx context.Context, _ string, question []byte) (map[string][]byte, map[string]error) {
	answer, err := gapsTopic.Serve(ctx, question, s.answerGaps)
	if err != nil {
		return nil, map[string]error{"a": err}
	}
	return map[string][]byte{"a": answer}, nil
}

func startAfter(t *testing.T, dir string, after time.Duration) *world {
	w := newWorld(t, options{dir: dir}, shop)
	w.asker = fanout.NewAsker(gapsOf{w.Series}, nil)
	w.wait(after)
	w.begin()
	return w
}

func TestACrashLeavesAGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		w := startAfter(t, dir, 0)
		equal(t, "gaps of the first process", len(w.gapsIn(watch.Week)), 0)
		w.check(6, request("shop", "7"))
		w.wait(saveInterval)
		time.Sleep(saveInterval + time.Second)
		dir = w.crash(dir)

		w = startAfter(t, dir, 5*time.Minute)
		equal(t, "gaps after the crash", len(w.gapsIn(watch.Minute)), 1)
		equal(t, "the gap", w.gapsIn(watch.Minute)[0], "10:32:00-10:35:00")
		must(t, w.Close())

		w = startAfter(t, dir, time.Hour)
		equal(t, "gaps of ten minutes after an orderly restart", len(w.gapsIn(watch.TenMinutes)), 0)
		equal(t, "gaps of the day", len(w.gapsIn(watch.Day)), 1)
		must(t, w.Close())
	})
}

func TestManyGapsAreJoined(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		for i := range maxGaps + 2 {
			dir = startAfter(t, dir, time.Duration(i)*time.Minute).crash(dir)
		}
		w := startAfter(t, dir, time.Hour)
		equal(t, "gaps", len(w.gapsIn(watch.Day)), maxGaps)
		equal(t, "the oldest", w.gapsIn(watch.Day)[0], "10:30:00-10:33:00")
		must(t, w.Close())
	})
}
