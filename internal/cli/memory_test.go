package cli

import (
	"log/slog"
	"regexp"
	"strconv"
	"testing"

	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/node"
)

func TestAdvisedMemorySettingsFitTheCgroup(t *testing.T) {
	notes := func(cfg node.Config, limit int64) []condition.Trouble {
		log, list := condition.Attach(slog.New(slog.DiscardHandler))
		compareMemory(cfg, limit, log)
		return list.All()
	}
	bytesOf := func(mib string) int64 {
		n, _ := strconv.ParseInt(mib, 10, 64)
		return n << 20
	}
	advice := regexp.MustCompile(`limit to (\d+)MiB(?:, or set bucket_memory (and request_memory )?to (\d+)MiB)?`)
	for limit := int64(100e6); limit < 1500e6; limit += 10e6 {
		cfg := node.Default()
		got := notes(cfg, limit)
		if len(got) != 1 || !got[0].Note {
			t.Fatalf("limit %d: got %v, want a note", limit, got)
		}
		values := advice.FindStringSubmatch(got[0].Details)
		if again := notes(cfg, bytesOf(values[1])); len(again) > 0 {
			t.Errorf("with the limit of %q: got %v", values[0], again)
		}
		if values[3] == "" && limit < 1<<30 {
			continue
		}
		cfg.BucketMemory = bytesOf(values[3])
		if values[2] != "" {
			cfg.RequestMemory = cfg.BucketMemory
		}
		if again, err := notes(cfg, limit), cfg.Validate(); len(again) > 0 || err != nil {
			t.Errorf("with the settings of %q: got %v, %v", values[0], again, err)
		}
	}
}

func TestDefaultMemorySettingsFitTheCgroup(t *testing.T) {
	for limit := int64(512 << 20); limit < 2e9; limit += 10e6 {
		log, list := condition.Attach(slog.New(slog.DiscardHandler))
		cfg := node.Default()
		needed := cfg.MemoryLimit() + beyondHeap
		fitMemory(&cfg, limit, log)
		compareMemory(cfg, limit, log)
		if notes, err := list.All(), cfg.Validate(); len(notes) > 0 || err != nil {
			t.Errorf("limit %d: got %v, %v", limit, notes, err)
		}
		if got := cfg.MemoryLimit() + beyondHeap; got > min(limit, needed) || got < min(limit, needed)-2<<20 {
			t.Errorf("limit %d: the node may use %d bytes, want all that it has or needs", limit, got)
		}
	}
}
