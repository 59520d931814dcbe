package console

import (
	"bytes"
	"testing"

	_ "github.com/weir-io/weir/internal/test/testenv"
)

func TestTableAligns(t *testing.T) {
	tab := Table{Head: []string{"NAME", "HITS", "ÜBER", "AT"}}
	tab.Add("a", "1,000", "x", "10.0.0.1:7070")
	tab.Add("longer", "7", "yy", "10.0.0.2:80")
	var b bytes.Buffer
	tab.Print(&b, "> ")
	want := "> NAME     HITS  ÜBER  AT\n> a       1,000  x     10.0.0.1:7070\n> longer      7  yy    10.0.0.2:80\n"
	if b.String() != want {
		t.Errorf("got\n%swant\n%s", b.String(), want)
	}
}

func TestNumbersForPeople(t *testing.T) {
	for n, want := range map[int64]string{-123: "-123", 0: "0", 999: "999", 1000: "1,000", 1234567: "1,234,567"} {
		if got := Grouped(n); got != want {
			t.Errorf("Grouped(%d) = %s, want %s", n, got, want)
		}
	}
	for s, want := range map[float64]string{0: "0s", 0.0000125: "13µs", 0.0123456: "12.35ms", 1.234567: "1.23s", 102413.5: "28h26m54s"} {
		if got := Seconds(s); got != want {
			t.Errorf("Seconds(%v) = %s, want %s", s, got, want)
		}
	}
	if got := Percent(1, 3); got != "33.3%" {
		t.Errorf("Percent(1, 3) = %s", got)
	}
	if got := Percent(0, 0); got != "-" {
		t.Errorf("Percent(0, 0) = %s", got)
	}
}
