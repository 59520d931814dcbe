package trace

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/errtest"
)

func TestRead(t *testing.T) {
	got, err := Read(strings.NewReader("10 12 4000 01\n20 21 4100 03\n30 31 42"))
	want := []Record{{10, 12, 4000, []byte{1}}, {20, 21, 4100, []byte{3}}}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
	if _, err := Read(strings.NewReader("10 12\n")); !errtest.Contains(err, "line 1 of a trace") {
		t.Errorf("a line without partitions is read, or the error is wrong: %v", err)
	}
}

func TestCheck(t *testing.T) {
	first := []byte{1}
	for _, tt := range []struct {
		name     string
		a, b     []Record
		overlaps int
		gaps     []time.Duration
	}{
		{"handed over", []Record{{0, 1, 4000, first}, {100, 101, 4000, nil}}, []Record{{120, 130, 5000, first}}, 0, []time.Duration{30}},
		{"not given up", []Record{{0, 1, 4000, first}}, []Record{{120, 130, 5000, first}}, 1, nil},
		{"the lease ended", []Record{{0, 1, 4000, first}}, []Record{{4900, 5000, 9000, first}}, 0, []time.Duration{1000}},
		{"the lease was renewed", []Record{{0, 1, 4000, first}, {3000, 3001, 7000, first}}, []Record{{4900, 5000, 9000, first}}, 1, nil},
		{"the lease was lost", []Record{{0, 1, 4000, first}, {3000, 3001, 0, first}}, []Record{{3100, 3101, 9000, first}}, 0, []time.Duration{101}},
		{"it stood still", []Record{{0, 1, 4000, first}, {9000, 9001, 4000, first}, {9050, 9051, 4000, nil}}, []Record{{4900, 5000, 12000, first}}, 0, []time.Duration{1000}},
		{"the process ended", []Record{{0, 1, 4000, first}, End(50)}, []Record{{60, 61, 5000, first}}, 0, []time.Duration{11}},
		{"other partitions", []Record{{0, 1, 4000, []byte{2}}}, []Record{{60, 61, 5000, first}}, 0, nil},
	} {
		overlaps, found := Check(map[string][]Record{"a": tt.a, "b": tt.b}, 8)
		var gaps []time.Duration
		for _, g := range found {
			gaps = append(gaps, g.Length())
		}
		if len(overlaps) != tt.overlaps || !reflect.DeepEqual(gaps, tt.gaps) {
			t.Errorf("%s: %v, %v, want %d overlaps and %v", tt.name, overlaps, gaps, tt.overlaps, tt.gaps)
		}
	}
}
