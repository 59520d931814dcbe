package route

import (
	"cmp"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/weir-io/weir/internal/base/bounds"
)

var (
	standardMethods = []string{"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "CONNECT", "TRACE"}
	// anyMethod has the words with which other routers mean every method.
	anyMethod = []string{"ANY", "ALL", "*"}

	methodWord = `(?i:` + strings.Join(standardMethods, "|") + `|ANY|ALL)\b`
	// leadingMethods matches the beginning of "GET,POST /login", "[GET, POST] /login", "POST:/login" or "* /login".
	leadingMethods = regexp.MustCompile(`^(?:[\[({]?` + methodWord + `(?:[\s,|/]+` + methodWord + `)*[\])}]?[\s:]+|(?:\*|[A-Z]+)\s+)`)
	// trailingMethod matches the end of "/login POST".
	trailingMethod = regexp.MustCompile(`\s+` + methodWord + `$`)
	methodName     = regexp.MustCompile(`[A-Za-z]+`)
	// origin matches the scheme and host of a URL, or a host before a path.
	origin = regexp.MustCompile(`^(?:[A-Za-z][\w+.-]*://[^/?#]*|(?:[\w*-]+(?:\.[\w-]+)+|localhost)(?::\d+)?/)`)
	// modifier matches the beginning of a location of nginx.
	modifier = regexp.MustCompile(`^(=|\^~|~\*?)\s*`)
	// optional matches a parameter that may be absent: /:id? or /{id?}.
	optional = regexp.MustCompile(`/(?::\w+\?|\{\w+(?::\w+)?\?\})(/|$)`)
	// laterRoute matches the beginning of a second route with a method.
	laterRoute = regexp.MustCompile(`[\s,;]` + methodWord + `\s+/`)
	// pathList matches the gap between two paths.
	pathList = regexp.MustCompile(`,?\s+/`)
)

// MeansEveryMethod reports whether a method of [Split] is a word such as ANY, which no request has.
func MeansEveryMethod(method string) bool { return slices.Contains(anyMethod, method) }

// AdviseMethod returns what to write if the results of [Split] have no standard method, or "" otherwise.
func AdviseMethod(method, path string) string {
	if method == "" || slices.Contains(standardMethods, method) {
		return ""
	}
	if globs := translate(path).globs; slices.Contains(anyMethod, method) && len(globs) > 0 {
		return quote(method) + " is not a standard method: leave it out to match every method, as in " + suggest([]string{""}, globs)
	}
	return quote(method) + " is not a standard method: check its spelling, or leave it out to match every method"
}

// whyMalformed names the first fault of a text that is no route, and says what to write.
func whyMalformed(text string) string {
	const general = "write one as /v1/** or 'POST /login', without query and escapes"
	if text == "" || len(text) > bounds.MaxValue {
		return general
	}
	if strings.TrimLeft(text, "“”„‘’") != text {
		return "it has curly quotes: remove them, or write straight ones"
	}
	if at := strings.IndexFunc(text, func(r rune) bool { return r != ' ' && !unicode.IsPrint(r) && r != '\t' }); at >= 0 {
		return fmt.Sprintf("it has the invisible character %U: remove that, or write an ordinary space", []rune(text[at:])[0])
	}
	methods, target, methodFault := cutMethods(text)
	if laterRoute.MatchString(target) {
		return "it has several routes: make each an item of the list, as in [POST /login, POST /signup]"
	}
	path, pathFault := toPath(target)
	fault := cmp.Or(methodFault, pathFault)
	if fault == "" {
		return general
	}
	globs := translate(path).globs
	isMalformed := func(glob string) bool { return !syntax.MatchString(glob) }
	if len(globs) == 0 || slices.ContainsFunc(globs, isMalformed) {
		return fault + ": write " + withoutGlob
	}
	return fault + ": write " + suggest(methods, globs)
}

// cutMethods separates the methods of a malformed route from the rest. The method "" stands for every method.
func cutMethods(text string) (methods []string, rest, fault string) {
	written := leadingMethods.FindString(text)
	rest = text[len(written):]
	if written == "" {
		written = trailingMethod.FindString(text)
		rest = strings.TrimSuffix(text, written)
	}
	methods = methodName.FindAllString(strings.ToUpper(written), -1)
	switch {
	case written == "":
		return []string{""}, rest, ""
	case len(methods) == 0 || slices.Contains(anyMethod, methods[0]):
		return []string{""}, rest, "a route for every method has no method"
	case len(methods) > 1:
		return methods, rest, "it has several methods"
	case strings.HasSuffix(written, " ") && strings.EqualFold(strings.TrimRight(written, " "), methods[0]):
		return methods, rest, ""
	}
	return methods, rest, "the method must come first, followed by a space"
}

// toPath returns the path that the target of a malformed route stands for, and the first fault of that target.
func toPath(target string) (path, fault string) {
	path = target
	repair := func(repaired, why string) {
		if repaired != path && fault == "" {
			fault = why
		}
		path = repaired
	}
	if m := modifier.FindStringSubmatch(path); m != nil {
		repair(path[len(m[0]):], "it has a modifier of nginx")
		if m[1] == "^~" {
			path += "**"
		}
	}
	if found := origin.FindString(path); found != "" {
		repair("/"+strings.TrimPrefix(path[len(found):], "/"), "it has a scheme or a host")
	}
	if strings.HasPrefix(path, "^") || strings.HasPrefix(path, ".*") || strings.Contains(path, "(?") || strings.Contains(path, ")?") {
		return path, cmp.Or(fault, "it is a regular expression, but paths are globs")
	}
	repair(optional.ReplaceAllString(path, "{,/*}$1"), "it has an optional parameter")
	if at := strings.IndexAny(path, "?#;"); at >= 0 {
		repair(path[:at], "a route is a path without query and escapes, and without # and ;")
	}
	if decoded, err := url.PathUnescape(path); err == nil {
		repair(decoded, "a route is a decoded path without query and escapes")
	}
	repair(pathList.ReplaceAllString(path, ",/"), "it has several paths")
	repair(strings.Join(strings.Fields(path), "*"), "a route cannot have a space in its path")
	switch {
	case strings.HasPrefix(path, "*"):
		repair("/**"+strings.TrimLeft(path, "*"), "a path begins with a slash")
	case !strings.HasPrefix(path, "/"):
		repair("/"+path, "a path begins with a slash")
	}
	return path, fault
}
