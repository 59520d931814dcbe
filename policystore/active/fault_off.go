//go:build !faultinject

package active

import "github.com/weir-io/weir/internal/policy/document"

// injected is run before each compilation; nil but in builds with the tag faultinject.
var injected func(docs []*document.Document)
