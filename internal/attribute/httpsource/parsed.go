package httpsource

import (
	"errors"
	"fmt"
	"strings"
	"unicode"
)

// Parsed has the parts of a request that its reader has verified or read before. The zero Parsed has none.
type Parsed struct {
	Claims Claims // nil without a valid token
	Body   Body
}

// Claims are those of a valid token.
type Claims interface {
	// Text returns the value of a claim, or "" if it has none.
	Text(name string) string
}

// InBody reports whether the value of s is in the body of a request.
func (s Source) InBody() bool { return s.Form != "" || s.JSON != "" }

// InToken reports whether the value of s is a claim.
func (s Source) InToken() bool { return s.Claim != "" }

// values returns the value that a source in the token or the body has, if any.
func (p Parsed) values(s Source, into []string) []string {
	if s.InBody() {
		if value, ok := p.Body[s]; ok {
			return append(into, value)
		}
	} else if p.Claims != nil {
		if value := p.Claims.Text(s.Claim); value != "" {
			return append(into, value)
		}
	}
	return nil
}

// maxName bounds the name of a claim or a field, and a JSON pointer, in bytes.
const maxName = 256

// checkParsed returns why a source in the token or the body cannot work.
func (s Source) checkParsed() error {
	name := s.Claim + s.Form + s.JSON
	escapes := strings.Count(s.JSON, "~0") + strings.Count(s.JSON, "~1")
	switch {
	case len(name) > maxName || strings.ContainsFunc(name, unicode.IsControl):
		return fmt.Errorf("the %.80q is too long, or has a control character: give at most %d bytes", s.place(), maxName)
	case strings.ContainsAny(s.Form, "&=;%"):
		return fmt.Errorf("no request can have the %s: give its name alone, without escapes", s.place())
	case s.JSON != "" && (s.JSON[0] != '/' || strings.Count(s.JSON, "~") != escapes):
		return errors.New("that is not a JSON pointer: write one as /user/email")
	case s.InBody() && !strings.ContainsFunc(name, isSignificant):
		return fmt.Errorf("the %s has no letter or digit: give its name", s.place())
	}
	return nil
}

// A SettingError is a mistake in the settings for tokens or bodies.
type SettingError struct {
	Flags string // of weir proxy, that can correct it
	Err   error
}

// Error returns the text of the mistake, without the flags.
func (e *SettingError) Error() string { return e.Err.Error() }
