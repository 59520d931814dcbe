package alert

import (
	"fmt"
	"math"
	"regexp"
	"strings"
	"time"
)

// placeholder matches what rules put into summaries: a label, or the value with a way to write it.
var placeholder = regexp.MustCompile(`{{ \$(?:labels\.(\w+)|value(?: \| ([^}]+))?) }}`)

// expand fills in the placeholders of a summary.
func expand(summary string, pairs map[string]string, value float64) string {
	return placeholder.ReplaceAllStringFunc(summary, func(text string) string {
		parts := placeholder.FindStringSubmatch(text)
		switch name, way := parts[1], parts[2]; {
		case name != "":
			return pairs[name]
		case way == "humanizePercentage":
			return fmt.Sprintf("%.4g%%", 100*value)
		case way == "humanizeDuration":
			return spanText(value)
		case way == "humanize":
			return shortText(value)
		case way != "":
			return fmt.Sprintf(strings.Trim(strings.TrimPrefix(way, "printf "), `"`), value)
		}
		return fmt.Sprint(value)
	})
}

// shortText writes a number with four digits, as 1.234k.
func shortText(v float64) string {
	var prefix string
	for _, next := range []string{"k", "M", "G"} {
		if math.Abs(v) >= 1000 {
			v, prefix = v/1000, next
		}
	}
	return fmt.Sprintf("%.4g%s", v, prefix)
}

var spaceUnits = strings.NewReplacer("h", "h ", "m", "m ")

// spanText writes seconds as 250ms, 1.5s or 1m 30s.
func spanText(seconds float64) string {
	switch {
	case math.Abs(seconds) < 1:
		return fmt.Sprintf("%.4gms", 1000*seconds)
	case math.Abs(seconds) < 60:
		return fmt.Sprintf("%.4gs", seconds)
	}
	return spaceUnits.Replace((time.Duration(seconds) * time.Second).String())
}
