package recordcmd

import (
	"testing"
	"time"

	"github.com/weir-io/weir/internal/policy/records"
	_ "github.com/weir-io/weir/internal/test/testenv"
)

func TestAnExceptionThatHasEndedKeepsNoValueOut(t *testing.T) {
	all := exceptionsOf(&records.List{Entries: []records.Entry{
		{Value: "ended", Except: true, Until: new(time.Now().Add(-time.Hour))},
		{Value: "lasts", Except: true, Until: new(time.Now().Add(time.Hour))},
		{Value: "listed"},
	}})
	for value, want := range map[string]bool{"ended": false, "lasts": true, "listed": false} {
		if _, got := all.of(value); got != want {
			t.Errorf("%s is excepted: %v, want %v", value, got, want)
		}
	}
}
