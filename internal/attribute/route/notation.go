package route

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const (
	// variable stands for a part of one segment while a path is translated. It is not yet a star, because a star would hide
	// some signs of a regular expression, and two of them would cross segments.
	variable = "\x00"
	// maxSuggestions bounds the routes that one message suggests.
	maxSuggestions = 8
	// maxQuoted is the length in bytes above which a message shortens a text.
	maxQuoted = 64
)

var (
	// namedSegment matches a whole segment {name} or :name.
	namedSegment = regexp.MustCompile(`^(\{[\pL\pN_-]+(\.[\pL\pN_-]+)*\}|:[\pL_][\pL\pN_-]*)$`)

	// remainder matches a parameter that takes any number of segments.
	remainder = regexp.MustCompile(`/(?:` + strings.Join([]string{
		`\{\w+(?:\.\.\.|[*+]|=\*\*|:path|:\.?[*+])\}`, // Go, AWS, Google, Starlette, gorilla/mux
		`\{\*+\w*\}`,                      // ASP.NET, Spring, axum
		`<path:\w+>|<\w+\.\.>`,            // Flask, Django, Rocket
		`\[\[?\.\.\.\w+\]\]?`,             // Next.js, SvelteKit
		`:\w+(?:[*+]|\(\.[*+]\))`,         // Express
		`\*[A-Za-z]\w*(?:\(\.:format\))?`, // Gin, Rails
	}, "|") + `)(/|$)`)
	// catchAll matches the parameter of Gin's or Rails' "/files/*name".
	catchAll = regexp.MustCompile(`/\*[a-z]\w*(/|$)`)
	// parameter matches a parameter within a segment. Its groups are the text before the parameter.
	parameter = regexp.MustCompile(strings.Join([]string{
		`\$?\{\{\w+\}\}`,
		`\$?\{[\pL_][^/{}:,=|]*(?::(?:[^{}]|\{[^{}]*\})*|=[^/{}]*)?\}`, // {id}, {id:[0-9]{2,4}}
		`(/)\{[^/{},|]+\}`,
		`<[\w:]+(?:\([^/<>]*\):\w+)?>`,                // <id>, <int(min=1):id>
		`([/.@-]):[\pL_][\pL\pN_]*(?:\([^()]*\)|\?)?`, // :id, :id(\d+), :id?
	}, "|"))
	// resource matches Google's {name=shelves/*}, whose value is a glob.
	resource = regexp.MustCompile(`\{[\w.]+=([^{}]*\*[^{}]*)\}`)
	// bracketed matches the parameter [id], or a class of characters.
	bracketed = regexp.MustCompile(`\[\[?[^/\[\]]+\]\]?`)
	// choices matches alternatives, such as {css,js}.
	choices = regexp.MustCompile(`\{[^{}]*[,|][^{}]*\}`)
	// variables matches adjacent variables, with the stars beside them.
	variables = regexp.MustCompile(`[*\x00]*\x00[*\x00]*`)

	// regular finds what shows a path to be a regular expression. The globs "/.*" and "/**/.*" are written
	// for hidden files, and "/index.*" for any ending.
	regular = regexp.MustCompile(`^\^|.\$$|^[^*]+/\.\*$|^\.\*/|/\.\*/|\(\.\*\)|\.\+|\\[dw.]|\][+*]|\]\{\d|\(.*\|.*\)`)
	// anything and inSegment are the parts of regular expressions that ** and * can stand for.
	anything  = regexp.MustCompile(`\(\.[*+]\)|\.[*+]`)
	inSegment = regexp.MustCompile(`(\[[^\]]+\]|\\[dw])([*+]|\{\d+(,\d*)?\})`)
)

// ExpandParameters returns a path with * for each whole segment {name} or :name.
func ExpandParameters(path string) string { return replaceNamed(path, "*") }

func replaceNamed(path, with string) string {
	if !strings.ContainsAny(path, "{:") {
		return path
	}
	segments := strings.Split(path, "/")
	for i, segment := range segments {
		if namedSegment.MatchString(segment) {
			segments[i] = with
		}
	}
	return strings.Join(segments, "/")
}

// A translation is a path of another notation, written as globs.
type translation struct {
	// notation completes the sentence "the path looks like". It is empty if the path is a glob already.
	notation string
	// globs is empty if no glob can express the path. It still has variables in place of stars.
	globs []string
}

// translate recognises route templates, regular expressions, alternatives and lists.
func translate(path string) translation {
	if isPlain(path) {
		return translation{globs: []string{path}}
	}
	var t translation
	glob := path
	if strings.HasPrefix(path, "/") {
		if glob = withoutParameters(path); glob != path {
			t.notation = "a route template, but its parameters count as plain text"
		}
	}
	if regular.MatchString(glob) {
		t.notation = "a regular expression, but paths are globs"
		if glob = fromRegexp(glob); glob != "" {
			t.globs = []string{glob}
		}
		return t
	}
	t.globs = alternatives(glob)
	if len(t.globs) > 1 && t.notation == "" {
		t.notation = "several paths, but it counts as one"
	}
	return t
}

// isPlain reports whether a path lacks every sign of another notation. That spares most paths the translation.
func isPlain(path string) bool {
	if strings.ContainsAny(path, `^$\{<:|[]+,`) || strings.Contains(path, ".*") {
		return false
	}
	// Globs such as "/*Service/*" and "/**/*login" select a suffix on purpose.
	return strings.Count(path, "*") != 1 || !catchAll.MatchString(path)
}

// withoutParameters replaces the parameters of a route template by variables and **.
func withoutParameters(path string) string {
	path = strings.Replace(path, "/{$}", "/", 1) // Go's mark for the end of a path
	path = strings.Replace(path, "{/*", "/{*", 1)
	path = remainder.ReplaceAllString(path, "/**$1")
	if base, ok := strings.CutSuffix(path, "(.:format)"); ok { // Rails
		path = base + "{,." + variable + "}"
	}
	path = resource.ReplaceAllString(path, "$1")
	path = parameter.ReplaceAllString(path, "${1}${2}"+variable)
	if regular.MatchString(path) {
		return path
	}
	return bracketed.ReplaceAllString(path, variable)
}

// fromRegexp returns the glob for a regular expression, or "" if there is none.
func fromRegexp(text string) string {
	glob, begins := strings.CutPrefix(text, "^")
	glob, ends := strings.CutSuffix(glob, "$")
	glob = anything.ReplaceAllString(inSegment.ReplaceAllString(glob, "*"), "**")
	glob = strings.ReplaceAll(glob, `\.`, ".")
	if begins && !ends {
		glob = strings.TrimRight(glob, "*") + "**"
	}
	if strings.ContainsAny(glob, `\[]()|?+{}^$`) || (!strings.HasPrefix(glob, "/") && !strings.HasPrefix(glob, "**")) {
		return ""
	}
	return glob
}

// alternatives returns the globs that "/a.{css,js}" or "/a,/b" stands for. It stops once it has more than maxSuggestions.
func alternatives(glob string) (all []string) {
	for pending := []string{glob}; len(pending) > 0 && len(all) <= maxSuggestions; {
		next := pending[0]
		pending = pending[1:]
		at := choices.FindStringIndex(next)
		if at == nil {
			all = append(all, strings.Split(listSeparators.Replace(next), "\n")...)
			continue
		}
		var expanded []string
		inner := strings.ReplaceAll(next[at[0]+1:at[1]-1], "|", ",")
		for choice := range strings.SplitSeq(inner, ",") {
			if len(expanded) <= maxSuggestions {
				expanded = append(expanded, next[:at[0]]+strings.TrimSpace(choice)+next[at[1]:])
			}
		}
		pending = append(expanded, pending[:min(len(pending), maxSuggestions)]...)
	}
	return all
}

var listSeparators = strings.NewReplacer(",/", "\n/", "|/", "\n/")

// withStars replaces the variables of a glob by stars.
func withStars(glob string) string {
	return variables.ReplaceAllStringFunc(glob, func(run string) string {
		if strings.Contains(run, "**") {
			return "**"
		}
		return "*"
	})
}

// withoutGlob is the advice on a regular expression that no glob can express.
const withoutGlob = "one route for each alternative, with * for any text within a segment and ** across segments"

// AdvisePath returns what to write for a policy's path that is in another notation than globs, or "" for any other path.
// It accepts the segments of [ExpandParameters].
func AdvisePath(path string) string {
	t := translate(replaceNamed(path, variable))
	if why := t.bothReadings(path, true); why != "" {
		return why
	}
	return t.advice(path, `when: 'attr["path"].matches(`+quote(path)+")'")
}

// bothReadings returns the advice on a path such as "/files/*json", whose star may begin the name of a wildcard or a glob
// for an ending. It returns "" for any other path. hasWhen is set if a condition can be added to the path.
func (t translation) bothReadings(path string, hasWhen bool) string {
	glob := ExpandParameters(path)
	at := catchAll.FindStringIndex(glob)
	if at == nil || t.notation == "" || len(t.globs) != 1 || !isPlain(strings.ReplaceAll(glob, "*", "")) {
		return ""
	}
	before := glob[:at[0]+1]
	ending := strings.TrimSuffix(glob[at[0]+2:at[1]], "/")
	after := glob[at[0]+2+len(ending):]
	spellings := quote(before+"**"+ending+after) + " for that ending at any depth"
	if hasWhen {
		expr := strings.NewReplacer(`\*\*`, ".*", `\*`, "[^/]*").Replace(regexp.QuoteMeta(glob))
		spellings += fmt.Sprintf(`, or %s with when: 'attr["path"].matches(%q)' for that ending in one segment`,
			quote(before+"*"+after), "^"+expr+"$")
	}
	return fmt.Sprintf("%s can mean any segments, as in Gin and Rails, or a segment that ends in %s: write %s for any segments, or %s",
		quote(path), quote(ending), suggest([]string{""}, t.globs), spellings)
}

// AdviseExpanded is [AdvisePath] for a path that no condition can replace.
// It also gives advice on empty segments and dot segments.
func AdviseExpanded(text string) string {
	t := translate(replaceNamed(text, variable))
	if why := cmp.Or(t.bothReadings(text, false), t.advice(text, withoutGlob)); why != "" {
		return why
	}
	if clean := path.Clean(text); clean != text && clean+"/" != text {
		return quote(text) + " has an empty segment or a dot segment, but paths are normalised: write " + quote(clean)
	}
	return ""
}

// AdviseTemplate returns what to write for a template of a key that has other parameters than {name} and a final **.
// It returns "" for any other template.
func AdviseTemplate(template string) string {
	segments := strings.Split(remainder.ReplaceAllString(template, "/**$1"), "/")
	for i, segment := range segments {
		if segment == "**" && i == len(segments)-1 {
			continue
		}
		isValid := strings.HasPrefix(segment, "{") && strings.HasSuffix(segment, "}")
		if !isValid && (segment == "**" || translate("/"+segment).notation != "") {
			segments[i] = "{name}"
		}
	}
	if fixed := strings.Join(segments, "/"); fixed != template {
		return quote(template) + " has another router's parameters, but a template knows only {name} for one segment " +
			"and a final **: write " + quote(fixed)
	}
	return ""
}

// advice returns the message for a path. It suggests fallback if no glob can express the path.
func (t translation) advice(path, fallback string) string {
	if t.notation == "" {
		return ""
	}
	if len(t.globs) > 0 {
		fallback = suggest([]string{""}, t.globs)
	}
	return quote(path) + " looks like " + t.notation + ": write " + fallback
}

// suggest lists the routes that have one of the methods and one of the globs.
func suggest(methods, globs []string) string {
	var routes []string
	for _, method := range methods {
		for _, glob := range globs {
			if len(routes) == maxSuggestions {
				return strings.Join(routes, ", ") + " and so on"
			}
			route := quote(strings.TrimSpace(method + " " + withStars(glob)))
			if !slices.Contains(routes, route) {
				routes = append(routes, route)
			}
		}
	}
	last := len(routes) - 1
	if last == 0 {
		return routes[0]
	}
	return strings.Join(routes[:last], ", ") + " and " + routes[last]
}

func quote(text string) string {
	if len(text) > maxQuoted {
		text = text[:maxQuoted-len("...")] + "..."
	}
	return strconv.Quote(text)
}
