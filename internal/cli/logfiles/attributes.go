package logfiles

import (
	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/urlpath"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/simulate/accesslog"
)

// AppendAttributes appends the attributes of a record's check. The ends of long values, which globs need, are added as far
// as a check has room for them.
func AppendAttributes(attrs []policy.Attribute, rec *accesslog.Record) []policy.Attribute {
	for name, value := range rec.Attributes() {
		attrs = append(attrs, policy.Attribute{Key: name, Value: value})
	}
	raw, _ := urlpath.Raw(rec.Request.Target)
	if raw != "" {
		attrs = append(attrs, policy.Attribute{Key: urlpath.RawAttribute, Value: httpattr.PathValue(raw)})
	}
	add := func(name, ends string, ok bool) {
		if ok && len(attrs) < bounds.MaxAttributes {
			attrs = append(attrs, policy.Attribute{Key: name, Value: ends})
		}
	}
	for name, ends := range rec.Request.Ends() {
		add(name, ends, true)
	}
	add(httpattr.Ends(urlpath.RawAttribute, raw))
	add(httpattr.Ends(httpattr.NameUserAgent, rec.UserAgent))
	add(httpattr.Ends(httpattr.NameReferer, rec.Referer))
	add(httpattr.Ends("user", rec.User))
	for _, a := range rec.More {
		add(httpattr.Ends(a.Name, a.Value))
	}
	return attrs
}
