package document

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/weir-io/weir/policy/strictyaml"
)

var (
	// regular finds what shows a path to be a regular expression. The globs "/.*" and "/**/.*" are written
	// for hidden files, and "/index.*" for any ending.
	regular = regexp.MustCompile(`^\^|.\$$|^[^*]+/\.\*$|^\.\*/|/\.\*/|\(\.\*\)|\.\+|\\[dw.]|\][+*]|\(.*\|.*\)`)
	// anything and inSegment are the parts of regular expressions that ** and * can stand for.
	anything  = regexp.MustCompile(`\(\.[*+]\)|\.[*+]`)
	inSegment = regexp.MustCompile(`(\[[^\]]+\]|\\[dw])[*+]`)
	// parameter is a segment of a route template, as routers write it; rest takes all further segments.
	parameter = regexp.MustCompile(`/(\{[^/{},]+\}|<[\w:]+>|:[a-zA-Z_]\w*)`)
	rest      = regexp.MustCompile(`/(\{\w+\.\.\.\}|\{\*+\w+\}|\{\w+(=\*\*|:path|:\.[*+])\}|<path:\w+>)`)
)

// otherNotation returns what to write for a path that is a route template or a regular expression, "" for
// any other.
func otherNotation(text string) string {
	if !strings.ContainsAny(text, `^$\{<:|]+`) && !strings.Contains(text, ".*") { // most paths need no search
		return ""
	}
	glob := parameter.ReplaceAllString(rest.ReplaceAllString(text, "/**"), "/*")
	if glob != text && strings.HasPrefix(text, "/") {
		return fmt.Sprintf("%s looks like a route template, but its parameters count as plain text: write %s",
			strictyaml.Clip(text), strictyaml.Clip(glob))
	}
	if !regular.MatchString(text) {
		return ""
	}
	why := strictyaml.Clip(text) + " looks like a regular expression, but paths are globs: write "
	glob, begins := strings.CutPrefix(text, "^")
	glob, ends := strings.CutSuffix(glob, "$")
	glob = anything.ReplaceAllString(inSegment.ReplaceAllString(glob, "*"), "**")
	if glob = strings.ReplaceAll(glob, `\.`, "."); begins && !ends {
		glob = strings.TrimRight(glob, "*") + "**"
	}
	if strings.ContainsAny(glob, `\[]()|?+{}^$`) || !strings.HasPrefix(glob, "/") && !strings.HasPrefix(glob, "**") {
		return why + `when: 'attr["path"].matches(` + strictyaml.Clip(text) + ")'"
	}
	return why + strictyaml.Clip(glob)
}
