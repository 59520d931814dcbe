package httpsource

import (
	"cmp"
	"slices"

	"github.com/weir-io/weir/internal/attribute/credential"
)

// NeedsNaming reports whether the values of s are credentials, and nodes cannot tell that from the name of its attribute.
func (s Source) NeedsNaming() bool {
	isCredential := s.Bearer || s.Basic || s.Cookie != "" || credential.InField(cmp.Or(s.Header, s.Query, s.Form, s.JSON))
	return isCredential && !s.Replaces() && !credential.KnownByName(s.Name)
}

// nameCredentials returns d with [credential.Attribute], if one of its attributes needs that. An attribute with several
// sources is named whichever of them had the value, so that one value always gets one label.
func (d description) nameCredentials(sources []Source) description {
	for _, s := range sources {
		if !d.has(s.Name) || !s.NeedsNaming() {
			continue
		}
		switch at := slices.IndexFunc(d.others, func(a attribute) bool { return a.name == credential.Attribute }); {
		case at < 0:
			d.others = append(d.others, attribute{credential.Attribute, s.Name})
		case !credential.Named(d.others[at].value, s.Name):
			d.others[at].value += "," + s.Name
		}
	}
	return d
}
