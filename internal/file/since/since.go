// Package since reads the start of a span of time, for all commands, routes and pages. It is pure.
package since

import (
	"fmt"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/file/filetext"
	"github.com/weir-io/weir/internal/policy/document"
)

// Parse reads an age such as 24h, which is counted back from now, or what [filetext.DateOrTime] reads.
func Parse(text string, now time.Time) (time.Time, error) {
	text = strings.TrimSpace(text)
	if age, err := document.ParseDuration(filetext.Units(text)); err == nil {
		return now.Add(-age), nil
	}
	at, err := filetext.DateOrTime(text)
	if blank := strings.LastIndexByte(text, ' '); err != nil && blank >= 0 {
		// In a URL, the plus of an offset arrives as a blank unless it was escaped.
		at, err = filetext.Time(text[:blank] + "+" + text[blank+1:])
	}
	if err != nil {
		return at, fmt.Errorf("%.64q is not a time or an age: write one like 24h, 7d, 2027-01-31 or 2027-01-31T12:00:00Z", text)
	}
	return at, nil
}
