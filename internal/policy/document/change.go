package document

import "github.com/weir-io/weir/internal/policy/strictyaml"

// ParseChange is [Parse] for a document that is to be stored. It also refuses what earlier releases
// accepted and this one does not. Parse warns of that, since the documents that they stored stay in force.
func ParseChange(file string, text []byte) (*Document, error) {
	d, problems := parseAs(file, text, 1, true)
	if err := problems.Err(); err != nil {
		return nil, err
	}
	return d, nil
}

// refuseChange reports a problem in a change, and warns of it in any other document.
func (r *reader) refuseChange(at *strictyaml.Node, path, format string, args ...any) {
	if r.change {
		r.Report(at, path, format, args...)
		return
	}
	r.warn(at, path, format+"; nodes refuse a change that has this", args...)
}
