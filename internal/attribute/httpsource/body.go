package httpsource

import (
	"bytes"
	"fmt"
	"mime"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/weir-io/weir/internal/attribute/urlpath"
	"github.com/weir-io/weir/internal/base/bounds"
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

const (
	formType      = "application/x-www-form-urlencoded"
	multipartType = "multipart/form-data"
	jsonType      = "application/json"
)

// ParseBody returns the values of the sources in the body of r, which the caller has read.
func ParseBody(r *http.Request, body []byte, sources []Source) (values Body, refusal *BodyError) {
	if len(body) > 0 {
		values, refusal = valuesInBody(r.Header, body, sources)
	}
	if refusal != nil {
		return nil, refusal
	}
	for pair := range strings.SplitSeq(r.URL.RawQuery, "&") {
		for _, s := range sources {
			if s.InBody() && HasField(pair, s.Form+s.JSON) && !values.isRepeatedBy(pair, s.Name) {
				return nil, badBody("the query has the %s, and the body does not have the same value", s.place())
			}
		}
	}
	return values, nil
}

// isRepeatedBy reports whether a pair of a query has the field and the value that the body gave to an attribute. A form
// without an action is sent to the URL of its page, which may have the field.
func (b Body) isRepeatedBy(pair, attribute string) bool {
	for s, inBody := range b {
		inQuery, found, ok := formValue(pair, s.Form+strings.TrimPrefix(s.JSON, "/"))
		if s.Name == attribute && ok && found && inQuery == inBody && !strings.Contains(pair, ";") {
			return true
		}
	}
	return false
}

// valuesInBody returns the values of the sources in a body that is not empty.
func valuesInBody(header http.Header, body []byte, sources []Source) (Body, *BodyError) {
	kind, onlyASCII, err := kindOfBody(header, sources)
	if err == nil && kind == multipartType {
		body, err = multipartAsForm(header.Get("Content-Type"), string(body), sources)
	}
	isForm := kind != jsonType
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
			ok = !HasField(string(body), s.Form)
		case s.JSON != "" && !isForm:
			value, found, ok = jsonValue(body, strings.Split(s.JSON[1:], "/"))
		}
		if !ok || !utf8.ValidString(value) {
			return nil, badBody("the %s must appear once, under exactly that name, and be a string or a whole number", s.place())
		}
		if strings.ContainsFunc(value, isInvisible) {
			return nil, badBody("the %s has a control character", s.place())
		}
		if onlyASCII && strings.ContainsFunc(value, func(r rune) bool { return r > unicode.MaxASCII }) {
			return nil, &BodyError{http.StatusUnsupportedMediaType, "the " + s.place() + " is not ASCII, so the charset must be UTF-8"}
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

// isInvisible reports whether a character is one that some services trim or end a value at, and that the step trim of a
// key keeps. Python trims U+001F, for example, and JavaScript the byte order mark.
func isInvisible(r rune) bool {
	return (unicode.IsControl(r) && !unicode.IsSpace(r)) || r == '\ufeff'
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
		return HasField(string(body), s.JSON)
	case s.Form != "" && !isForm:
		path := strings.FieldsFunc(s.Form, func(r rune) bool { return r == '[' || r == ']' }) // as in user[email]
		_, found, ok := jsonValue(body, path)
		return found || !ok
	}
	return false
}

// asciiCharsets are the charsets that agree with UTF-8 on ASCII. Not every server knows the spelling utf8.
var asciiCharsets = []string{"utf8", "us-ascii", "iso-8859-1", "windows-1252"}

// kindOfBody returns the media type of a body, and refuses any body that the sources cannot read. onlyASCII is set if
// servers agree only on values in ASCII.
func kindOfBody(header http.Header, sources []Source) (kind string, onlyASCII bool, refusal *BodyError) {
	if len(header["Content-Type"]) > 1 {
		return "", false, badBody("the field Content-Type is there twice")
	}
	var accepted []string
	if slices.ContainsFunc(sources, func(s Source) bool { return s.Form != "" }) {
		accepted = append(accepted, formType, multipartType)
	}
	if slices.ContainsFunc(sources, func(s Source) bool { return s.JSON != "" }) {
		accepted = append(accepted, jsonType)
	}
	kind, parameters, err := mime.ParseMediaType(header.Get("Content-Type"))
	if strings.HasPrefix(kind, "application/") && strings.HasSuffix(kind, "+json") {
		kind = jsonType
	}
	// Servers search the field for a charset in different ways, so the word may stand in it only once.
	charsets := strings.Count(strings.ToLower(header.Get("Content-Type")), "charset")
	charset := strings.ToLower(parameters["charset"])
	isUTF8 := charsets == 0 || (charsets == 1 && charset == "utf-8")
	onlyASCII = charsets == 1 && slices.Contains(asciiCharsets, charset)
	if err != nil || !slices.Contains(accepted, kind) || (!isUTF8 && !onlyASCII) || IsEncoded(header) {
		return "", false, &BodyError{http.StatusUnsupportedMediaType,
			"the body must be " + strings.Join(accepted, " or ") + ", in UTF-8 and without Content-Encoding"}
	}
	return kind, onlyASCII, nil
}

// IsEncoded reports whether the body of a message is compressed, or has another Content-Encoding.
func IsEncoded(header http.Header) bool {
	return slices.ContainsFunc(header["Content-Encoding"], func(e string) bool { return !strings.EqualFold(e, "identity") })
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

// HasField reports whether a query or a form has a field that resembles name.
func HasField(form, name string) bool {
	for part := range strings.FieldsFuncSeq(form, func(r rune) bool { return r == '&' || r == ';' }) {
		rawKey, _, hasValue := strings.Cut(part, "=")
		if hasValue && resembles(looseUnescape(rawKey), name) {
			return true
		}
	}
	return false
}

var unicodeEscape = regexp.MustCompile(`%[uU][0-9a-fA-F]{4}`)

// looseUnescape decodes a key as the most lenient servers do. They decode %u0061, and keep malformed escapes.
func looseUnescape(rawKey string) string {
	key, _ := urlpath.Unescape(unicodeEscape.ReplaceAllStringFunc(rawKey, func(escape string) string {
		code, _ := strconv.ParseUint(escape[2:], 16, 16) // it has four hex digits
		return string(rune(code))
	}))
	return key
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
