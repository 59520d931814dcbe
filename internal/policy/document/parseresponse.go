package document

import (
	"cmp"
	"fmt"
	"net/textproto"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/weir-io/weir/internal/policy/strictyaml"
)

// maxResponse bounds the body, the content type and the headers of a response together, in bytes.
const maxResponse = 4 << 10

// A Response is what HTTP servers answer to requests that a policy denies. Fields that
// are unset change nothing.
type Response struct {
	Status      int    // 400 to 599; 0 = 429
	ContentType string // of Body
	Body        string
	Headers     []Header // sorted by name
}

// A Header is a field of an HTTP response.
type Header struct{ Name, Value string }

// String returns a response in one line.
func (r *Response) String() string {
	if r == nil {
		return none
	}
	var s strings.Builder
	fmt.Fprintf(&s, "status %d", cmp.Or(r.Status, 429))
	if r.Body != "" {
		fmt.Fprintf(&s, " %s %q", r.ContentType, r.Body)
	}
	for _, h := range r.Headers {
		fmt.Fprintf(&s, " %s: %s", h.Name, h.Value)
	}
	return s.String()
}

// ownHeaders are set by servers themselves.
var ownHeaders = []string{"Connection", "Content-Length", "Content-Type", "Date", "Keep-Alive", "Ratelimit", "Ratelimit-Policy", "Retry-After", "Te", "Trailer", "Transfer-Encoding", "Upgrade"}

// response reads what denied requests are answered.
func (r *reader) response(f *strictyaml.Field) *Response {
	if f == nil || strictyaml.Blank(f.Value) {
		return nil
	}
	before := len(r.Problems)
	fields := r.Known(f.Value, f.Path, "want the fields of a response, as {status: 429, body: slow down}", []string{"status", "content_type", "body", "headers"}, nil)
	answer := &Response{Status: int(r.Integer(fields["status"], 400, 599, 0))}
	answer.Body, _ = r.TextOf(fields["body"])
	answer.ContentType, _ = r.TextOf(fields["content_type"])
	size, typeSize := len(answer.Body), len(answer.ContentType)
	if t := fields["content_type"]; t != nil && answer.Body == "" {
		r.Report(t.Key, t.Path, "there is no body that could be of a type: write body, or remove it")
	} else if t != nil && !headerValue(answer.ContentType) {
		r.Report(t.Value, t.Path, "%s is not a content type: write one as application/json", strictyaml.Clip(answer.ContentType))
	}
	if answer.Body != "" {
		answer.ContentType = cmp.Or(answer.ContentType, "text/plain; charset=utf-8")
	}
	if h := fields["headers"]; h != nil && !strictyaml.Blank(h.Value) {
		for _, one := range r.Fields(h.Value, h.Path, "want names and strings, as {x-plan: gold}") {
			value, ok := "", !strictyaml.Blank(one.Value)
			if !ok {
				r.Report(one.Key, one.Path, "blank: give it a value or remove it")
			} else if value, ok = r.Text(one.Value, one.Path); !ok {
				continue
			}
			name := textproto.CanonicalMIMEHeaderKey(one.Name)
			switch {
			case !headerName(one.Name):
				r.Report(one.Key, one.Path, "%s is not the name of a header: take letters, digits and -", strictyaml.Clip(one.Name))
			case slices.Contains(ownHeaders, name):
				r.Report(one.Key, one.Path, "servers set %s by themselves: remove it", name)
			case !headerValue(value):
				r.Report(one.Value, one.Path, "a header is one line of ASCII")
			default:
				size += len(name) + len(value)
				answer.Headers = append(answer.Headers, Header{name, value})
			}
		}
	}
	if len(r.Problems) == before && size > maxResponse {
		r.Report(f.Key, f.Path, "%d bytes: body and headers have at most %d", size, maxResponse)
	} else if len(r.Problems) == before && size+typeSize > maxResponse {
		r.refuseChange(f.Key, f.Path, "%d bytes: body, content_type and headers have at most %d", size+typeSize, maxResponse)
	}
	if len(r.Problems) > before {
		return nil
	}
	if len(fields) == 0 {
		r.Report(f.Value, f.Path, "says nothing: write status, body or headers, or remove it")
		return nil
	}
	slices.SortFunc(answer.Headers, func(a, b Header) int { return cmp.Compare(a.Name, b.Name) })
	return answer
}

func headerName(s string) bool {
	return s != "" && !strings.ContainsFunc(s, func(c rune) bool {
		return (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') && c != '-'
	})
}

func headerValue(s string) bool {
	return utf8.ValidString(s) && !strings.ContainsFunc(s, func(c rune) bool { return c < ' ' || c > '~' })
}
