package input

import (
	"time"

	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/file/since"
)

// Since returns the time that --since names, in nanoseconds since the Unix epoch; 0 for no text.
func Since(text string) (int64, error) {
	if text == "" {
		return 0, nil
	}
	at, err := since.Parse(text, time.Unix(0, clock.NewSystem().Now()))
	if err != nil {
		return 0, console.Usage("--since: %v", err)
	}
	return int64(at.Sub(time.Unix(0, 0))), nil // saturates, unlike UnixNano
}
