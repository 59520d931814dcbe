package document

import (
	"strings"

	"github.com/weir-io/weir/internal/attribute/reserved"
	"github.com/weir-io/weir/internal/attribute/route"
	"github.com/weir-io/weir/internal/policy/strictyaml"
)

// segmentOf returns the position of the segment that an attribute of a key names in all routes, or 0 if it names none.
// In a stored document, a name that has no position is an ordinary attribute, as it was in v0.10.0.
func (r *reader) segmentOf(at *strictyaml.Node, path, attribute string, routes []route.Route) (position int) {
	name, isSegment := strings.CutPrefix(attribute, reserved.RoutePrefix)
	if !isSegment {
		return 0
	}
	if len(routes) == 0 {
		r.refuseChange(at, path, `%s is a segment of the policy's routes, and it has none: write routes: ["/{%s}/**"], `+
			"or give an attribute that requests send another name", attribute, name)
		return 0
	}
	for i := range routes {
		own, err := routes[i].Position(name)
		if err != nil {
			r.refuseChange(at, path, "the route %s %v", strictyaml.Clip(routes[i].String()), err)
			return 0
		}
		if i > 0 && own != position {
			r.refuseChange(at, path, "{%s} is segment %d of %s, but segment %d of %s: write a policy for each position",
				name, position, strictyaml.Clip(routes[0].String()), own, strictyaml.Clip(routes[i].String()))
			return 0
		}
		position = own
	}
	return position
}

// refuseSegment refuses the name of a segment outside a key, where a request could set its value.
func (r *reader) refuseSegment(at *strictyaml.Node, path, attribute string) {
	if strings.HasPrefix(attribute, reserved.RoutePrefix) {
		r.refuseChange(at, path, "%s is a segment of a route, which only key can name: write its value into the route, "+
			"or give an attribute that requests send another name", strictyaml.Clip(attribute))
	}
}
