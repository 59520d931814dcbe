package ring

import "slices"

// Names of release 0215ba2.

// Equal reports whether two tables list the same members and rows, whatever their epochs.
//
// Deprecated: Compare [Table.Epoch], which identifies a committed table.
func (t *Table) Equal(o *Table) bool {
	return slices.Equal(t.Members, o.Members) && slices.EqualFunc(t.Rows[:], o.Rows[:], func(a, b Row) bool {
		return a.Owner == b.Owner && a.Replica == b.Replica && a.Target == b.Target && a.State == b.State
	})
}
