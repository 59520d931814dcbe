package document

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/adapt/loop"
)

// plainFields change nothing about who may decide a check.
var plainFields = strings.Fields(`
	Policy.Name Policy.ID Policy.Match Policy.Routes Policy.When Policy.Schedules Policy.Key Policy.Labels Policy.Limits Policy.Unlimited
	Policy.Group Policy.Priority Policy.Response Policy.Eventual Policy.By Policy.Shares Policy.Widened Policy.Line Policy.Column
	Policy.EndsAt Policy.ResumesAt
	Limit.Name Limit.Rate Limit.Numbers Limit.Cost Limit.Global Limit.Borrow
	Numbers.FirstHit Numbers.Count Numbers.Period Numbers.Burst Numbers.MaxWait Numbers.TTL Numbers.Zone Numbers.Anchor
	Numbers.Span
`)

// A new field must be entered here or in plainFields. If checks of such a policy need their owners, give it a trait.
var fieldsWithTraits = map[string]struct {
	value any
	want  bucket.Traits
}{
	"Policy.Mode":          {Shadow, bucket.TraitShadowed},
	"Policy.FailMode":      {bucket.FailClosed, bucket.TraitFailsClosed},
	"Policy.ColdStart":     {bucket.ColdEmpty, bucket.TraitStartsEmpty},
	"Policy.PartitionMode": {bucket.PartitionStrict, bucket.TraitStrict},
	"Policy.Adapt":         {new(loop.Settings), bucket.TraitAdaptive},
	"Policy.Meter":         {new(Meter), bucket.TraitMetered},
	"Policy.LeaveFree":     {new(LeaveFree), bucket.TraitLeavesFree},
	"Policy.Borrow":        {new(Borrow), bucket.TraitBorrows},
	"Policy.Lends":         {true, bucket.TraitBorrows},
	"Policy.Global":        {true, bucket.TraitGlobal},
	"Numbers.Algorithm":    {bucket.Concurrency, bucket.TraitPermits},
	"Numbers.Calendar":     {bucket.Prepaid, bucket.TraitBalance},
	"Numbers.Drain":        {true, bucket.TraitDrains},
	"Numbers.Block":        {time.Minute, bucket.TraitBlocks},
}

func TestEveryFieldOfAPolicyIsClassified(t *testing.T) {
	var p Policy
	var l Limit
	for name, owner := range map[string]any{"Policy": &p, "Limit": &l, "Numbers": &l.Numbers} {
		for field, value := range reflect.ValueOf(owner).Elem().Fields() {
			path := name + "." + field.Name
			if !field.IsExported() || slices.Contains(plainFields, path) {
				continue
			}
			known, classified := fieldsWithTraits[path]
			if !classified {
				t.Errorf("%s is not classified: give it a trait, or list it as plain", path)
				continue
			}
			p, l = Policy{}, Limit{}
			value.Set(reflect.ValueOf(known.value))
			if got := p.traits() | l.traits(); got != known.want {
				t.Errorf("%s = %v has the traits %b, want %b", path, known.value, got, known.want)
			}
		}
	}
}
