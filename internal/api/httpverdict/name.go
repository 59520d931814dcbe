package httpverdict

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

// name returns the name of a limit's quota, which is unique in any letter case. Policies of two domains may have the
// same name. They are then numbered by window and size, so a quota keeps its name whichever limit decides.
func (v *Verdict) name(i int) string {
	l := &v.Limits[i]
	name, number := v.plainName(l), 1
	for j := range v.Limits {
		o := &v.Limits[j]
		if j == i || !strings.EqualFold(o.Policy, l.Policy) {
			continue
		}
		other := v.plainName(o)
		order := cmp.Or(cmp.Compare(o.Window, l.Window), cmp.Compare(o.Most, l.Most), cmp.Compare(other, name), j-i)
		if order < 0 && strings.EqualFold(other, name) {
			number++
		}
	}
	return numbered(name, number)
}

// plainName returns the name of a limit's policy, with its own if the policy has several limits.
func (v *Verdict) plainName(l *Limit) string {
	same := func(other Limit) bool { return other.Policy == l.Policy && other.Name != l.Name }
	if slices.ContainsFunc(v.Limits, same) {
		return l.Policy + "/" + l.Name
	}
	return l.Policy
}

func numbered(name string, number int) string {
	if number == 1 {
		return name
	}
	return name + "#" + strconv.Itoa(number)
}

// unusedName returns name, with the lowest number that none of the items of some lists has.
func unusedName(name, lists string) string {
	plain, _, _ := strings.Cut(name, "#")
	lists = strings.ToLower(lists)
	for number := 2; strings.Contains(lists, `"`+strings.ToLower(name)+`"`); number++ {
		name = numbered(plain, number)
	}
	return name
}
