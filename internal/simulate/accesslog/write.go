package accesslog

import (
	"fmt"
	"strings"
)

// combinedLine returns r as a line of the combined format, without line end. parseLine
// reads it back, all but what that format has no field for: a fraction of a second, the
// host, and More. Ident and size are blank.
func (r *Record) combinedLine() string {
	var b strings.Builder
	if r.Request.Client.IsValid() {
		b.WriteString(r.Request.Client.String())
	} else {
		b.WriteByte('-')
	}
	b.WriteString(" - " + userField(r.User) + " [")
	b.WriteString(r.Time.Format("02/Jan/2006:15:04:05 -0700"))
	b.WriteString("] ")
	request := ""
	if r.Request.Method != "" {
		request = r.Request.Method + " " + r.Request.Target + " HTTP/1.1"
	}
	quote(&b, request)
	b.WriteString(" " + orDash(r.Status) + " - ")
	quote(&b, r.Referer)
	b.WriteByte(' ')
	quote(&b, r.UserAgent)
	return b.String()
}

// userField returns a name as one word, with escapes for all that could be read as another field.
func userField(name string) string {
	var b []byte
	for _, c := range []byte(name) {
		if c|0x20 >= 'a' && c|0x20 <= 'z' || c >= '0' && c <= '9' || c == '.' || c == '@' || c == '_' {
			b = append(b, c)
		} else {
			b = fmt.Appendf(b, `\x%02x`, c)
		}
	}
	return orDash(string(b))
}

func orDash(s string) string {
	if s == "" {
		return "-"
	}
	return s
}

// quote writes a field in quotes, escaped as servers do.
func quote(b *strings.Builder, s string) {
	const digits = "0123456789abcdef"
	b.WriteByte('"')
	for _, c := range []byte(orDash(s)) {
		switch {
		case c == '"' || c == '\\':
			b.WriteByte('\\')
			b.WriteByte(c)
		case c < 0x20 || c >= 0x7f:
			b.WriteString(`\x`)
			b.WriteByte(digits[c>>4])
			b.WriteByte(digits[c&15])
		default:
			b.WriteByte(c)
		}
	}
	b.WriteByte('"')
}
