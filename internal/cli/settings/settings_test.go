package settings

import (
	"testing"

	"github.com/weir-io/weir/internal/test/errtest"
	_ "github.com/weir-io/weir/internal/test/testenv"
)

func TestSizes(t *testing.T) {
	for text, want := range map[string]int64{"1GiB": 1 << 30, "512 MiB": 512 << 20, "10kB": 10_000, "1_000": 1000, "7B": 7, "0": 0,
		"1gib": 1 << 30, "2KB": 2000, "3mb": 3e6, "1.5MiB": 3 << 19, "4Mi": 4 << 20, "1,048,576": 1 << 20, "1,024 KiB": 1 << 20} {
		var s Size
		if err := s.UnmarshalText([]byte(text)); err != nil || int64(s) != want {
			t.Errorf("%q = %d, %v; want %d", text, s, err, want)
		}
	}
	for _, text := range []string{"", "GiB", "1,5GiB", "1,5MiB", "0,500MiB", "1,500GiB", "8EiB", "-1", "9999999TiB", "1 GiB x"} {
		var s Size
		if err := s.UnmarshalText([]byte(text)); !errtest.Contains(err, "is not a size") {
			t.Errorf("%q = %d, %v, want it refused as invalid", text, s, err)
		}
	}
	for n, want := range map[Size]string{1 << 30: "1GiB", 3 << 20: "3MiB", 1000: "1000B", 0: "0B"} {
		if got := n.String(); got != want {
			t.Errorf("%d = %s, want %s", int64(n), got, want)
		}
	}
}

func FuzzSettingsFile(f *testing.F) {
	f.Add("node_id: a\njoin: [a, b]\n# x\n")
	f.Add("a: {b: c}\n---\n- d\n")
	f.Add("node_id: &x a\njoin: *x\n? k\n: v\n")
	flags := []string{"node-id", "join"}
	f.Fuzz(func(t *testing.T, text string) {
		var s File
		if err := s.parse("f.yaml", []byte(text), flags); err != nil {
			return
		}
		for name, set := range s.settings {
			if name != "node-id" && name != "join" {
				t.Errorf("%q set %s", text, name)
			}
			if set.line < 1 {
				t.Errorf("%q: %s has no line", text, name)
			}
		}
	})
}
