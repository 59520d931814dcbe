// Sizes are read by hand: go-humanize reads "1,5GiB" as 15 GiB, and rounds the sizes that it writes.

package settings

import (
	"fmt"
	"math"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/weir-io/weir/internal/file/filetext"
	"github.com/weir-io/weir/internal/policy/document"
)

// DecodeDuration reads a duration as policies have it (250ms, 1h30m, 7d) or as Go has it
// (1.5s). All flags and settings take both.
func DecodeDuration(ctx *kong.DecodeContext, target reflect.Value) error {
	var text string
	if err := ctx.Scan.PopValueInto("duration", &text); err != nil {
		return err
	}
	text = filetext.Units(text)
	d, err := document.ParseDuration(text)
	if err != nil {
		var other error
		if d, other = time.ParseDuration(text); other != nil {
			return err
		}
	}
	target.SetInt(int64(d))
	return nil
}

// A Size is a number of bytes, written as 1GiB, 512MiB or 1000000.
type Size int64

var sizeUnits = map[string]int64{
	"": 1, "b": 1, "kib": 1 << 10, "mib": 1 << 20, "gib": 1 << 30, "tib": 1 << 40,
	"kb": 1e3, "mb": 1e6, "gb": 1e9, "tb": 1e12,
}

// UnmarshalText reads a size, whose unit may be in any letter case.
func (s *Size) UnmarshalText(text []byte) error {
	number := strings.TrimRight(string(text), "BKMGTIbkmgti")
	unit, ok := sizeUnits[strings.ToLower(string(text[len(number):]))]
	n, err := strconv.ParseInt(strings.ReplaceAll(strings.TrimSpace(number), "_", ""), 10, 64)
	if err != nil || !ok || n < 0 || n > math.MaxInt64/unit {
		return fmt.Errorf("%q is not a size: write a whole number and B, KiB, MiB, GiB or TiB, as 1GiB", text)
	}
	*s = Size(n * unit)
	return nil
}

// String writes a size in its largest whole unit.
func (s Size) String() string {
	for _, u := range []string{"TiB", "GiB", "MiB", "KiB"} {
		if n := sizeUnits[strings.ToLower(u)]; s != 0 && int64(s)%n == 0 {
			return strconv.FormatInt(int64(s)/n, 10) + u
		}
	}
	return strconv.FormatInt(int64(s), 10) + "B"
}
