package dirfiles

// An Owner is empty on Windows, where new files inherit the rights of their folder.
type Owner struct{}

// OwnerOf returns the zero Owner.
func OwnerOf(string) Owner { return Owner{} }

// Restore does nothing.
func (Owner) Restore(string) error { return nil }

// CheckAccess returns nil.
func CheckAccess(string, bool) error { return nil }
