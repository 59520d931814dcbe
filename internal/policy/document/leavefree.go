package document

import (
	"fmt"

	"github.com/weir-io/weir/internal/policy/strictyaml"
	"github.com/weir-io/weir/internal/policy/when"
)

// LeaveFree says that the requests for which a condition holds must leave a part of a policy's limits to the others.
type LeaveFree struct {
	Percent uint8
	When    *when.Condition
}

// String returns the field as documents write it. l may be nil.
func (l *LeaveFree) String() string {
	if l == nil {
		return none
	}
	return fmt.Sprintf("{share: %d%%, when: %s}", l.Percent, whenText(l.When))
}

// leaveFree reads the field leave_free, which may be absent.
func (r *reader) leaveFree(f *strictyaml.Field) *LeaveFree {
	if f == nil || strictyaml.Blank(f.Value) {
		return nil
	}
	const example = `{share: 20%, when: attr.class == "batch"}`
	fields := r.Known(f.Value, f.Path, "want a share and a condition", []string{"share", "when"}, nil)
	if fields["share"] == nil || fields["when"] == nil {
		r.Report(f.Key, f.Path, "a share and a condition are needed: write %s", example)
		return nil
	}
	l := &LeaveFree{r.percent(fields["share"].Value, fields["share"].Path), r.when(fields["when"])}
	if l.When == nil { // which was reported
		return nil
	}
	return l
}
