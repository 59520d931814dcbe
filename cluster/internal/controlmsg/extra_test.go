package controlmsg

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/overlay"
	"github.com/weir-io/weir/cluster/internal/wire"
)

// fullReport returns a report in whose Extra every exported field is set.
func fullReport() bucket.Charge {
	var extra bucket.Extra
	for _, field := range reflect.ValueOf(&extra).Elem().Fields() {
		switch {
		case !field.CanSet():
		case field.CanInt():
			field.SetInt(int64(time.Second))
		case field.CanUint():
			field.SetUint(7)
		case field.Kind() == reflect.String:
			field.SetString("name")
		default:
			field.SetBool(true)
		}
	}
	tally := delivery(bucket.FixedWindow).Chunks[0].Tallies[0]
	return bucket.Charge{Hash: tally.Hash, Rule: tally.Rule, Hits: 1, Intent: bucket.Report, Day: 9, Extra: &extra}
}

func wantLostFields(t *testing.T, got, sent *bucket.Extra, want ...string) {
	t.Helper()
	var lost []string
	for field, value := range reflect.ValueOf(*sent).Fields() {
		if field.IsExported() && !value.Equal(reflect.ValueOf(*got).FieldByName(field.Name)) {
			lost = append(lost, field.Name)
		}
	}
	if !slices.Equal(lost, want) {
		t.Errorf("the fields %v did not arrive, want %v", lost, want)
	}
}

func TestFrameCarriesEveryFieldOfAnExtra(t *testing.T) {
	c := fullReport()
	var e wire.Encoder
	e.Begin()
	e.Add(wire.Ask{Kind: wire.Take}, 0, []bucket.Charge{c}, nil)
	var f wire.Frame
	if err := f.Read(e.Append(nil, &wire.Header{Number: 1}), new(bucket.RuleReader)); err != nil {
		t.Fatal(err)
	}
	wantLostFields(t, f.Charges[0].Extra, c.Extra)
}

func TestDeliveryCarriesEveryFieldOfAnExtra(t *testing.T) {
	c := fullReport()
	o := overlay.New(bucket.NewStore(bucket.Config{Memory: 1 << 20}), 1<<20)
	o.Defer(sent, &c, 0, 0)
	d := delivery(bucket.FixedWindow)
	d.Chunks[0].Tallies = o.Close(sent, c.Hash.Partition())
	got, err := fromDelivery(toDelivery(d))
	if err != nil {
		t.Fatal(err)
	}
	// These belong to takes and to refunds by a receipt, which are never deferred.
	wantLostFields(t, &got.Chunks[0].Tallies[0].Deferred.Extra, c.Extra, "OnShare", "MaxWait", "Unused", "Skipped")
}
