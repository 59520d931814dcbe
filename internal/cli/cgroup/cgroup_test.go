package cgroup

import (
	"math"
	"testing"
	"testing/fstest"
)

func TestMemoryLimit(t *testing.T) {
	for _, tt := range []struct {
		name, groups string
		files        map[string]string
		want         int64
	}{
		{"another system", "", nil, math.MaxInt64},
		{"no limit", "0::/\n", map[string]string{"memory.max": "max\n"}, math.MaxInt64},
		{"container", "0::/\n", map[string]string{"memory.max": "512\n"}, 512},
		{"parent", "0::/a.slice/b:c\n", map[string]string{"a.slice/memory.max": "256\n", "a.slice/b:c/memory.max": "512\n"}, 256},
		{"version 1", "5:cpu:/x\n4:memory:/docker/1\n0::/\n", map[string]string{"memory/memory.limit_in_bytes": "128\n"}, 128},
	} {
		root := fstest.MapFS{"proc/self/cgroup": {Data: []byte(tt.groups)}}
		for name, text := range tt.files {
			root["sys/fs/cgroup/"+name] = &fstest.MapFile{Data: []byte(text)}
		}
		if got := MemoryLimit(root); got != tt.want {
			t.Errorf("%s: got %d, want %d", tt.name, got, tt.want)
		}
	}
}
