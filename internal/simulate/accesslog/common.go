package accesslog

import (
	"errors"
	"net/netip"
	"strings"

	"github.com/weir-io/weir/internal/attribute/httpattr"
)

// parseCommon reads a line of the common format
//
//	host ident user [02/Jan/2006:15:04:05 -0700] "request" status size
//
// or the combined one, which adds "referer" and "user agent". Before them may stand the
// virtual host or the header of syslog, in place of host a list of addresses, and after
// the user agent the list of addresses that proxies wrote. Further fields are ignored, as
// are numbers between the size and the referer.
func (f *Format) parseCommon(r *Record, line string) error {
	before, rest, err := r.stamp(line)
	if err != nil {
		return err
	}
	request, rest := next(rest)
	switch {
	case !request.quoted && request.text != "-":
		return errors.New("request: no quote that opens it")
	case request.cut && !strings.Contains(request.text, " HTTP/"):
		return errors.New("request: no quote that closes it: the line was cut off")
	case request.cut:
		r.flaw("status: the line was cut off")
	}
	r.request(request.text)
	host, addrs := hosts(before)
	if len(addrs) == 0 && f.parseEnvoy(r, rest) {
		return nil
	}
	if status, after := next(rest); !status.quoted {
		r.setStatus(status.text)
		rest = after
		if size, after := next(rest); !size.quoted {
			rest = after
		}
	}
	var texts [3]string
	apart := false // other fields stand between the user agent and the third text
	for i, names := 0, [...]string{"referer", "user agent", "forwarded addresses"}; i < len(texts) && rest != ""; {
		var t token
		t, rest = next(rest)
		switch {
		case t.cut:
			r.flaw(names[i] + ": no quote that closes it: the line was cut off")
		case t.quoted:
			texts[i] = t.text
			i++
		case t.text == "-":
			i++
		case i == 2:
			apart = true
		}
	}
	r.Referer, r.UserAgent, r.User = filled(texts[0]), filled(texts[1]), user(before)
	if host != "" && r.Request.Host == "" {
		r.Request.Host = host
	}
	f.client(r, addrs, texts[2])
	if f.Client == ClientAuto && r.Behind && texts[2] != "" && (apart || !f.likeForwarded(texts[2], r.Request.Client)) {
		named := r.Request.Client
		f.client(r, addrs, "")
		r.Unsure = named != r.Request.Client
	}
	return nil
}

// likeForwarded reports whether an unnamed field that gives a client is probably X-Forwarded-For. Servers also log
// their upstream there, which has a port, and their own address, which lies among the trusted ones.
func (f *Format) likeForwarded(field string, client netip.Addr) bool {
	_, err := netip.ParseAddrPort(strings.TrimSpace(field[strings.LastIndexByte(field, ',')+1:]))
	return err != nil && !f.proxies().Contains(client)
}

// hosts reads what stands before the time of a line: the addresses that say who asked,
// and the virtual host if one is before them.
func hosts(before string) (host string, addrs []netip.Addr) {
	words := strings.FieldsFunc(withoutSyslog(before), func(c rune) bool { return c == ' ' || c == ',' || c == '"' })
	if len(words) > 2 {
		words = words[:len(words)-2] // ident and user, which clients choose
	}
	for i, word := range words {
		addr, ok := httpattr.ParseAddr(word)
		switch {
		case ok:
			if i == 1 && len(addrs) == 0 && words[0] != "-" {
				host = words[0]
			}
			addrs = append(addrs, addr)
		case len(addrs) > 0:
			return host, addrs
		}
	}
	return host, addrs
}

// user returns the last of the fields before the time of a line. A name may have blanks if an address and
// an empty ident stand before it.
func user(before string) string {
	before = strings.TrimSpace(withoutSyslog(before))
	head, name, _ := strings.Cut(before, " - ")
	if _, ok := httpattr.ParseAddr(head[strings.LastIndexByte(head, ' ')+1:]); !ok || strings.HasPrefix(name, "- ") {
		if strings.Count(before, " ") < 2 {
			return ""
		}
		name = before[strings.LastIndexByte(before, ' ')+1:]
	}
	if name == `""` { // Apache's empty name
		return ""
	}
	if strings.Contains(name, `\`) {
		return unescape(name)
	}
	return filled(name)
}

// withoutSyslog cuts the header that syslog puts before a message, as "Mar  4 10:00:07
// web1 httpd: ".
func withoutSyslog(s string) string {
	if !strings.HasPrefix(s, "<") && (len(s) < 4 || s[3] != ' ' || strings.Index(months, s[:3])%3 != 0) {
		return s
	}
	if _, message, ok := strings.Cut(s, ": "); ok {
		return message
	}
	return s
}

// A token is one field of a line: a word, or a text in quotes without them.
type token struct {
	text   string
	quoted bool
	cut    bool // the quote that closes it is missing
}

// next takes a field off the front of s.
func next(s string) (t token, rest string) {
	s = strings.TrimLeft(s, " \t")
	if s == "" || s[0] != '"' {
		end := strings.IndexAny(s, " \t")
		if end < 0 {
			end = len(s)
		}
		return token{text: s[:end]}, s[end:]
	}
	escaped := false
	for i := 1; i < len(s); i++ {
		switch s[i] {
		case '\\':
			escaped = true
			i++
		case '"':
			t = token{text: s[1:i], quoted: true}
			if escaped {
				t.text = unescape(t.text)
			}
			return t, s[i+1:]
		}
	}
	return token{text: unescape(s[1:]), quoted: true, cut: true}, ""
}

// unescape decodes the escapes of Apache and nginx: \" and \\, \n, \r, \t and \x1b.
func unescape(s string) string {
	b := make([]byte, 0, len(s))
	for i := 0; i < len(s); i++ {
		if s[i] != '\\' || i+1 == len(s) {
			b = append(b, s[i])
			continue
		}
		i++
		switch s[i] {
		case '"', '\\':
			b = append(b, s[i])
		case 'n':
			b = append(b, '\n')
		case 'r':
			b = append(b, '\r')
		case 't':
			b = append(b, '\t')
		case 'x':
			if i+2 < len(s) && hex(s[i+1]) >= 0 && hex(s[i+2]) >= 0 {
				b = append(b, byte(hex(s[i+1])<<4|hex(s[i+2])))
				i += 2
				continue
			}
			b = append(b, '\\', 'x')
		default:
			b = append(b, '\\', s[i])
		}
	}
	return string(b)
}

// hex returns the value of a hexadecimal digit, -1 of anything else.
func hex(c byte) int {
	if c >= 'A' && c <= 'F' {
		c += 'a' - 'A'
	}
	return strings.IndexByte("0123456789abcdef", c)
}

// filled returns a field, or nothing for the "-" that stands for nothing.
func filled(s string) string {
	if s == "-" {
		return ""
	}
	return s
}
