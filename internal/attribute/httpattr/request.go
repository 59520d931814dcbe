package httpattr

import (
	"iter"
	"net/netip"
	"strings"
)

// Names of the attributes that HTTP requests have.
const (
	NameClientIP  = "client_ip"
	NameMethod    = "method"
	NamePath      = "path"
	NameHost      = "host"
	NameUserAgent = "user_agent"
	NameReferer   = "referer"
)

// A Request is what a server knows of an HTTP request. Fields that are not known are
// zero.
type Request struct {
	Client netip.Addr // as [Client] finds it
	Method string
	Target string // as in the request line, with its query and escapes
	Host   string // of the Host field or the target, with or without port
}

// Attributes yields what a request has of client_ip, method, path and host, in this
// order, as name and value.
func (r Request) Attributes() iter.Seq2[string, string] {
	return func(yield func(name, value string) bool) {
		if r.Client.IsValid() && !yield(NameClientIP, r.Client.String()) {
			return
		}
		if r.Method != "" && !yield(NameMethod, Value(r.Method)) {
			return
		}
		if path, _ := Path(r.Target); path != "" && !yield(NamePath, path) {
			return
		}
		if host := Host(r.Host); host != "" {
			yield(NameHost, host)
		}
	}
}

// Host returns a host as policies see it: in lower case, without port, brackets and the
// dot at the end of a complete name.
func Host(s string) string {
	if s = hostText(s); s == "" {
		return ""
	}
	return Value(s)
}

// hostText is Host before a text that is no value becomes its hash.
func hostText(s string) string {
	if end := strings.IndexByte(s, ']'); end > 0 && s[0] == '[' {
		s = s[:end+1]
	} else if _, ok := ParseAddr(s); !ok {
		s, _, _ = strings.Cut(s, ":") // nginx chooses the site by this part, also if no number follows
	}
	if addr, ok := ParseAddr(s); ok {
		return addr.String()
	}
	return lower(strings.TrimSuffix(s, "."))
}

// lower returns s with small ASCII letters. Other bytes stay, also those that are no
// UTF-8.
func lower(s string) string {
	b := []byte(s)
	for i, c := range b {
		if c >= 'A' && c <= 'Z' {
			b[i] = c + 'a' - 'A'
		}
	}
	return string(b)
}
