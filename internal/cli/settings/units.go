package settings

import (
	"fmt"
	"math"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/alecthomas/kong"
	"github.com/dustin/go-humanize"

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

// grouped matches the sizes whose commas separate thousands. The library ignores every comma, so it would read 1,5MiB
// as 15 MiB. In 1,500GiB the comma is more likely a decimal one.
var grouped = regexp.MustCompile(`^[1-9]\d{0,2}(,\d{3})+(\.\d*)? *(?i:[km]?i?b?)$`)

// UnmarshalText reads a size, whose unit may be in any letter case.
func (s *Size) UnmarshalText(text []byte) error {
	size := strings.TrimPrefix(strings.TrimSpace(strings.ReplaceAll(string(text), "_", "")), "+")
	n, err := humanize.ParseBytes(size)
	if err != nil || n > math.MaxInt64 || (strings.Contains(size, ",") && !grouped.MatchString(size)) {
		return fmt.Errorf("%q is not a size: write a number without commas, and B, KiB, MiB, GiB or TiB, as 1.5GiB", text)
	}
	*s = Size(n)
	return nil
}

// String writes a size in its largest whole unit. The library would round it.
func (s Size) String() string {
	for i, u := range []string{"TiB", "GiB", "MiB", "KiB"} {
		if n := int64(humanize.TiByte) >> (10 * i); s != 0 && int64(s)%n == 0 {
			return strconv.FormatInt(int64(s)/n, 10) + u
		}
	}
	return strconv.FormatInt(int64(s), 10) + "B"
}
