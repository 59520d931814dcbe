package lineage

import "testing"

func TestSplit(t *testing.T) {
	for name, want := range map[string]string{
		"":                  "",
		"ab12":              "ab12",
		"ab12-r1-0000002a":  "ab12",
		"ab12-r12-ffffffff": "ab12",
		"eu-red":            "eu-red",
		"ab12-r0-0000002a":  "ab12-r0-0000002a",
		"ab12-r1-2a":        "ab12-r1-2a",
		"-r1-0000002a":      "-r1-0000002a",
	} {
		if id, suffix := Split(name); id != want || id+suffix != name {
			t.Errorf("Split(%q) = %q, %q, want the id %q", name, id, suffix, want)
		}
	}
}

func TestSupersedes(t *testing.T) {
	first, rival := Next("ab12", 1), Next("ab12", 2)
	second := Next(first, 3)
	for _, tt := range []struct {
		name, former string
		want         bool
	}{
		{first, "ab12", true}, {second, "ab12", true}, {second, first, true},
		{"ab12", first, false}, {first, first, false}, {first, rival, false}, {rival, first, false},
		{first, "cd34", false}, {first, "", false}, {"", "", false},
	} {
		if got := Supersedes(tt.name, tt.former); got != tt.want {
			t.Errorf("Supersedes(%q, %q) = %t, want %t", tt.name, tt.former, got, tt.want)
		}
	}
}
