package httpsource

import (
	"bytes"
	"fmt"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/weir-io/weir/bounds"
)

// A Body has the values that the body of a request gives to sources.
type Body map[Source]string

// A BodyError says why a body is refused: the service might read it otherwise. Its text repeats nothing of the request.
type BodyError struct {
	Status int
	Detail string
}

func badBody(format string, args ...any) *BodyError {
	return &BodyError{http.StatusBadRequest, fmt.Sprintf(format, args...)}
}

const formType = "application/x-www-form-urlencoded"

// ParseBody returns the values of the sources in the body of r, which the caller has read.
func ParseBody(r *http.Request, body []byte, sources []Source) (Body, *BodyError) {
	for _, s := range sources {
		if s.InBody() && hasField(r.URL.RawQuery, s.Form+s.JSON) {
			return nil, badBody("the %s belongs in the body alone, and the query has it", s.place())
		}
	}
	if len(body) == 0 {
		return nil, nil
	}
	isForm, err := kindOfBody(r.Header, sources)
	if err == nil {
		err = checkSyntax(body, isForm)
	}
	if err != nil {
		return nil, err
	}
	values := Body{}
	for _, s := range sources {
		var value string
		found, ok := false, true
		switch {
		case s.Form != "" && isForm:
			value, found, ok = formValue(string(body), s.Form)
		case s.Form != "": // a service that ignores Content-Type would find it in a string
			ok = !hasField(string(body), s.Form)
		case s.JSON != "" && !isForm:
			value, found, ok = jsonValue(body, strings.Split(s.JSON[1:], "/"))
		}
		if !ok || !utf8.ValidString(value) || strings.Contains(value, "\x00") {
			return nil, badBody("the %s must be there once, in that spelling, and be a string or a whole number", s.place())
		}
		if len(value) > bounds.MaxValue { // it would count by its hash, so each padding would be a key of its own
			return nil, badBody("the %s may have %d bytes at most", s.place(), bounds.MaxValue)
		}
		if found {
			values[s] = strings.Clone(value) // a substring would keep a copy of the whole body in memory
		}
	}
	for _, s := range sources {
		if !values.has(s.Name) && inOtherType(s, body, isForm) {
			return nil, badBody("the %s is in a body of another type", s.place())
		}
	}
	return values, nil
}

// has reports whether any source has given a value to an attribute.
func (b Body) has(attribute string) bool {
	for s := range b {
		if s.Name == attribute {
			return true
		}
	}
	return false
}

// inOtherType reports whether JSON has the field of a source for forms, or a form has that of a source for JSON. Many
// services read both types alike.
func inOtherType(s Source, body []byte, isForm bool) bool {
	switch {
	case s.JSON != "" && isForm:
		return hasField(string(body), s.JSON)
	case s.Form != "" && !isForm:
		path := strings.FieldsFunc(s.Form, func(r rune) bool { return r == '[' || r == ']' }) // as in user[email]
		_, found, ok := jsonValue(body, path)
		return found || !ok
	}
	return false
}

// kindOfBody reports whether a body is a form or JSON, and refuses any body that the sources cannot read.
func kindOfBody(header http.Header, sources []Source) (isForm bool, refusal *BodyError) {
	if len(header["Content-Type"]) > 1 {
		return false, badBody("the field Content-Type is there twice")
	}
	var accepted []string
	if slices.ContainsFunc(sources, func(s Source) bool { return s.Form != "" }) {
		accepted = append(accepted, formType)
	}
	if slices.ContainsFunc(sources, func(s Source) bool { return s.JSON != "" }) {
		accepted = append(accepted, "application/json")
	}
	kind, parameters, err := mime.ParseMediaType(header.Get("Content-Type"))
	if strings.HasPrefix(kind, "application/") && strings.HasSuffix(kind, "+json") {
		kind = "application/json"
	}
	// Servers search the field for a charset in different ways, so the word may stand in it only once.
	charsets := strings.Count(strings.ToLower(header.Get("Content-Type")), "charset")
	isUTF8 := charsets == 0 || (charsets == 1 && strings.EqualFold(parameters["charset"], "utf-8"))
	encoded := slices.ContainsFunc(header["Content-Encoding"], func(e string) bool { return !strings.EqualFold(e, "identity") })
	if err != nil || !slices.Contains(accepted, kind) || !isUTF8 || encoded {
		return false, &BodyError{http.StatusUnsupportedMediaType,
			"the body must be " + strings.Join(accepted, " or ") + ", in UTF-8 and without Content-Encoding"}
	}
	return kind == formType, nil
}

// checkSyntax refuses JSON that is malformed, and a form that a service which ignores Content-Type could read as JSON.
func checkSyntax(body []byte, isForm bool) *BodyError {
	if !isForm {
		return checkJSON(body)
	}
	start := bytes.TrimLeft(body, " \t\r\n\ufeff")
	if bytes.IndexAny(start, "{[") == 0 || bytes.IndexByte(body, 0) >= 0 { // JSON in UTF-16 has zero bytes
		return badBody("the body is not a form, although Content-Type says so")
	}
	return nil
}

// formValue returns the decoded value of a field. ok is false if servers disagree on it.
func formValue(form, name string) (value string, found, ok bool) {
	for pair := range strings.SplitSeq(form, "&") {
		for part := range strings.SplitSeq(pair, ";") {
			rawKey, text, _ := strings.Cut(part, "=")
			key, err := url.QueryUnescape(rawKey)
			if err != nil { // some servers decode %u0061
				return "", false, false
			}
			if !resembles(key, name) {
				continue
			}
			value, err = url.QueryUnescape(text)
			if err != nil || found || key != name || part != pair {
				return "", false, false
			}
			found = true
		}
	}
	return value, found, true
}

// hasField reports whether a query or a form has a field that resembles name.
func hasField(form, name string) bool {
	for part := range strings.FieldsFuncSeq(form, func(r rune) bool { return r == '&' || r == ';' }) {
		rawKey, _, hasValue := strings.Cut(part, "=")
		key, err := url.QueryUnescape(rawKey)
		if hasValue && (resembles(key, name) || (err != nil && strings.Contains(rawKey, "%u"))) {
			return true
		}
	}
	return false
}

// resembles reports whether some server takes a key for name. Servers ignore letter case, and differ in what they make
// of punctuation: user_name, userName, user.name and user[name] can be one field. A key may also go on with an index,
// as in name[0], or with a zero byte.
func resembles(key, name string) bool {
	for _, want := range name {
		if !isSignificant(want) {
			continue
		}
		key = strings.TrimLeftFunc(key, func(r rune) bool { return !isSignificant(r) })
		got, size := utf8.DecodeRuneInString(key)
		if size == 0 || fold(got) != fold(want) {
			return false
		}
		key = key[size:]
	}
	more := strings.IndexFunc(key, isSignificant)
	return more < 0 || strings.ContainsAny(key[:more], "[\x00")
}

func isSignificant(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) }

// fold also maps the dotless i and the long s to ASCII, as Java and Go do.
func fold(r rune) rune { return unicode.ToLower(unicode.ToUpper(r)) }
