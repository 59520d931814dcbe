package auth

import (
	"fmt"
	"slices"
	"strings"
)

// Roles is a set of roles. The rights of its roles add up.
type Roles uint8

// The roles.
const (
	Limiter Roles = 1 << iota
	Reader
	Operator
	Auditor
	Admin
)

// roleNames are the names of the roles, by their bit.
var roleNames = []string{"limiter", "reader", "operator", "auditor", "admin"}

// ParseRoles returns the roles of some names, in any letter case.
func ParseRoles(names ...string) (Roles, error) {
	var roles Roles
	for _, name := range names {
		bit := slices.Index(roleNames, strings.ToLower(name))
		if bit < 0 {
			return 0, fmt.Errorf("%.16q is not a role: use %s", name, strings.Join(roleNames, ", ")) // cut before a key's secret
		}
		roles |= 1 << bit
	}
	return roles, nil
}

// Names returns the names of the roles, from limiter to admin.
func (r Roles) Names() []string {
	names := []string{}
	for bit, name := range roleNames {
		if r&(1<<bit) != 0 {
			names = append(names, name)
		}
	}
	return names
}
