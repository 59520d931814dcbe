package accesslog

import (
	"iter"
	"time"

	"github.com/weir-io/weir/internal/attribute/httpattr"
)

// A Record is one request of a log. Fields that the log leaves blank ("-") are zero. A
// Record may be kept: it shares no memory with the reader.
type Record struct {
	// Time of the request, in the zone of the log; UTC if its stamps have none.
	Time time.Time
	// Seconds is set where the log tells the time to the second only.
	Seconds bool
	// Request is zero but for the client where the request line was not one of HTTP, as
	// the opening of TLS on a plain port.
	Request   httpattr.Request
	Status    string // three digits
	Referer   string
	UserAgent string
	User      string      // the name that the client gave, which may have been refused
	More      []Attribute // those that [Format.Fields] names beyond the above

	// Behind is set if the client's address comes from a list that a trusted proxy wrote,
	// Doubted if the line has such a list and its sender is not trusted.
	Behind, Doubted bool
	// Unsure is set if an address behind the user agent was ignored, because it may be that of a server.
	Unsure bool
	// Flaw says which field could not be read and was left out; "" = none.
	Flaw string
	Line int    // number of the line it was read from, from 1
	Text string // the line
}

// An Attribute is one name and value of a request.
type Attribute struct{ Name, Value string }

// Attributes yields the attributes by which policies tell requests apart, as name and
// value: client_ip, method, path, host, status, user_agent, referer, user and those of More,
// in this order. Those that a log does not tell are left out, as is client_ip where the log
// has names in place of addresses. All values are ones that a check accepts.
func (r *Record) Attributes() iter.Seq2[string, string] {
	return func(yield func(name, value string) bool) {
		for name, value := range r.Request.Attributes() {
			if !yield(name, value) {
				return
			}
		}
		for _, a := range [...]Attribute{
			{"status", r.Status}, {httpattr.NameUserAgent, r.UserAgent}, {httpattr.NameReferer, r.Referer}, {fieldUser, r.User},
		} {
			if a.Value != "" && !yield(a.Name, httpattr.Value(a.Value)) {
				return
			}
		}
		for _, a := range r.More {
			if a.Value != "" && !yield(a.Name, httpattr.Value(a.Value)) {
				return
			}
		}
	}
}
