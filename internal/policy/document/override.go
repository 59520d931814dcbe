package document

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/weir-io/weir/bucket"
)

// Override returns the limit with some of its fields changed, as a document would have them:
// texts and numbers, by the name of the field. Defaults follow: a burst that is the rate's
// count is the new rate's count. The error says which field is wrong and what to do.
func (l *Limit) Override(fields map[string]string) (Limit, error) {
	var b strings.Builder
	b.WriteString("domain: d\npolicies:\n  - {name: p, key: [], limits: [{name: l")
	for name := range fields {
		if !slices.Contains(overridable, name) {
			return Limit{}, fmt.Errorf("%.64q cannot be changed for one client: take one of %s", name, strings.Join(overridable, ", "))
		}
	}
	for _, f := range l.fields() {
		text, changed := fields[f.name]
		switch {
		case changed:
			text = scalar(text)
		case f.text == none || f.name == "burst" && l.Numbers.Burst == l.Numbers.Count || f.name == "zone" && f.text == "UTC":
			continue
		case f.name == "anchor" || f.name == "cost":
			text = f.text
		default:
			text = scalar(f.text)
		}
		b.WriteString(", " + f.name + ": " + text)
	}
	b.WriteString("}]}\n")
	d, err := Parse("", []byte(b.String()))
	if err == nil {
		err = d.respelled.Err() // Overrides.Apply reads only the usual spelling
	}
	if err != nil {
		var problems Problems
		if errors.As(err, &problems) && len(problems) > 0 {
			_, field, _ := strings.Cut(problems[0].Path, "limits[0].")
			return Limit{}, fmt.Errorf("%s: %s", cmp.Or(field, "limit"), problems[0].Message)
		}
		return Limit{}, err
	}
	changed := d.Policies[0].Limits[0]
	if fields["rate"] != "" && (l.Numbers.Calendar == bucket.Prepaid || changed.Numbers.Calendar == bucket.Prepaid) {
		return Limit{}, errors.New("rate: only a policy makes a limit prepaid, and only grants fill it: use weir clients grant")
	}
	changed.Name, changed.Global = l.Name, l.Global
	if why := whyNotGlobal(&changed.Numbers); l.Global && why != "" {
		return Limit{}, errors.New("rate: " + why)
	}
	return changed, nil
}

// scalar writes a value in a flow of YAML: whole numbers as they are, all else in quotes.
func scalar(text string) string {
	if _, err := strconv.ParseInt(text, 10, 64); err == nil {
		return text
	}
	return strconv.Quote(text)
}
