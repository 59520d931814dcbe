package chart

import (
	"slices"
	"testing"
	"time"
)

func TestShort(t *testing.T) {
	for v, want := range map[float64]string{
		0: "0", 0.0004: "<0.001", 0.001: "0.001", 1.0 / 3: "0.333", 100: "100", 999.4: "999", 999.5: "1k", 999.6: "1k",
		12345: "12.3k", 999_999: "1M", 2.5e12: "2.5T", 4e15: "4000T", -1500: "-1.5k",
	} {
		if got := Short(v); got != want {
			t.Errorf("Short(%v) = %q, want %q", v, got, want)
		}
	}
}

func TestSeconds(t *testing.T) {
	for v, want := range map[float64]string{
		0: "0", 80e-9: "0.08 µs", 0.00099996: "1 ms", 0.00125: "1.25 ms", 0.99996: "1 s", 90: "90 s", -0.2: "-200 ms",
	} {
		if got := Seconds(v); got != want {
			t.Errorf("Seconds(%v) = %q, want %q", v, got, want)
		}
	}
}

var noon = time.Date(2027, 1, 31, 13, 0, 0, 0, time.FixedZone("", 3600))

func specOf(values ...float64) Spec {
	return Spec{Start: noon, Step: time.Second, Format: Short, Series: []Series{{Values: values, Filled: true}}}
}

func TestNew(t *testing.T) {
	s := specOf(0, 0, 0, 4, 8)
	s.Events = []Event{{noon.Add(-time.Second), "before"}, {noon.Add(time.Second), "within"}, {noon.Add(5 * time.Second), "just now"}}
	c := New(s)
	const path = "M0,200 500,200 750,100 1000,0"
	if got := c.Lines[0]; got.Path != path || got.Area != path+"V200H0Z" {
		t.Errorf("line = %+v, want the path %s", got, path)
	}
	if want := []string{"8", "6", "4", "2", "0"}; !slices.Equal(c.YTicks, want) {
		t.Errorf("YTicks = %q, want %q", c.YTicks, want)
	}
	if want := []string{"12:00:00", "12:00:01", "12:00:02", "12:00:03", "12:00:04"}; !slices.Equal(c.XTicks, want) {
		t.Errorf("XTicks = %q, want %q", c.XTicks, want)
	}
	if want := []Mark{{250, "12:00:01", "within"}, {Width, "12:00:05", "just now"}}; !slices.Equal(c.Marks, want) {
		t.Errorf("Marks = %v, want %v", c.Marks, want)
	}
}

func TestNewWithLittleData(t *testing.T) {
	for _, s := range []Spec{{}, specOf(), specOf(1)} {
		if c := New(s); len(c.Lines) > 0 {
			t.Errorf("New(%+v) has lines", s)
		}
	}
	if got, want := New(specOf(0, 0, 0)).Lines[0].Path, "M0,200 1000,200"; got != want {
		t.Errorf("the path of zeros = %q, want %q", got, want)
	}
}

func TestRowsCoverTheChart(t *testing.T) {
	for points := 2; points < 300; points++ {
		x, rows := 0, New(specOf(slices.Repeat([]float64{7}, points)...)).Rows
		for _, r := range rows {
			if r.X != x || r.Values[0] != "7" {
				t.Fatalf("%d points: row %+v, want one at %d with the mean 7", points, r, x)
			}
			x += r.Width
		}
		if x != Width || len(rows) > maxRows {
			t.Fatalf("%d points: %d rows end at %d", points, len(rows), x)
		}
	}
}

func TestRoundUp(t *testing.T) {
	for v := 1e-7; v < 1e12; v *= 1.07 {
		if got := roundUp(v); got < v || got > 1.5*v {
			t.Fatalf("roundUp(%v) = %v", v, got)
		}
	}
}
