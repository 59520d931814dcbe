package watchapi

import (
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/weir-io/weir/internal/file/since"
	"github.com/weir-io/weir/internal/watch"
)

// readQuery sets the fields of a request from the parameters of the same names, and returns all parameters. An
// empty one counts as absent. One that is neither a field nor among others is an error: it may be a misspelt filter.
func (s *Service) readQuery(r *http.Request, in proto.Message, others ...string) (url.Values, error) {
	query, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return nil, watch.Invalid("", "the query cannot be read: %v: separate parameters with & and escape special characters", err)
	}
	m := in.ProtoReflect()
	fields := m.Descriptor().Fields()
	for _, name := range slices.Sorted(maps.Keys(query)) {
		f, text := fields.ByName(protoreflect.Name(name)), query.Get(name)
		switch {
		case f == nil && !slices.Contains(others, name):
			var names []string
			for i := range fields.Len() {
				names = append(names, string(fields.Get(i).Name()))
			}
			return nil, watch.Invalid("", "%.64q is not a parameter: there are %s", name, strings.Join(append(names, others...), ", "))
		case len(query[name]) > 1:
			return nil, watch.Invalid(name, "comes twice: give it once")
		case f != nil && text != "":
			v, err := s.valueOf(f, text)
			if err != nil {
				return nil, err
			}
			m.Set(f, v)
		}
	}
	return query, nil
}

// valueOf reads a parameter. The fields of requests are texts, numbers, truth values and times.
func (s *Service) valueOf(f protoreflect.FieldDescriptor, text string) (none protoreflect.Value, _ error) {
	name := string(f.Name())
	switch f.Kind() {
	case protoreflect.Uint32Kind:
		n, err := strconv.ParseUint(text, 10, 32)
		if err != nil {
			return none, watch.Invalid(name, "%.32q is not a number of rows: give one like 20", text)
		}
		return protoreflect.ValueOfUint32(uint32(n)), nil
	case protoreflect.BoolKind:
		yes, err := strconv.ParseBool(text)
		if err != nil {
			return none, watch.Invalid(name, "%.32q is not true or false", text)
		}
		return protoreflect.ValueOfBool(yes), nil
	case protoreflect.MessageKind:
		at, err := since.Parse(text, time.Unix(0, s.cfg.Clock.Now()))
		if err != nil {
			return none, watch.Invalid(name, "%v", err)
		}
		return protoreflect.ValueOfMessage(timestamppb.New(at).ProtoReflect()), nil
	}
	if !utf8.ValidString(text) {
		return none, watch.Invalid(name, "is not UTF-8: escape the bytes of UTF-8")
	}
	return protoreflect.ValueOfString(text), nil
}
