package strictyaml

import (
	"slices"
	"strings"

	"github.com/goccy/go-yaml/lexer"
	"github.com/goccy/go-yaml/token"
)

// colonMask stands for a colon while the lexer runs. It is a character for private use.
const colonMask = "\U0010fffd"

// Tokenize returns the tokens of a text. As YAML 1.2 says, a colon ends a name only before a blank or a
// bracket, or behind quotes. The lexer by itself ends a name in braces at its first colon, and would read
// {a:b: c} as a with the value "b: c".
func Tokenize(text string) token.Tokens {
	tokens, _ := tokenize(text)
	return tokens
}

// tokens returns the tokens of the piece that is being parsed.
func (r *Reader) tokens(text string) token.Tokens {
	if r.CutAtColons {
		return lexer.Tokenize(text)
	}
	tokens, joined := tokenize(text)
	if joined != nil && r.Joined == nil {
		r.Joined = new(r.Problem(joined, "", "%s is read as a name and a value, but in YAML a colon ends a name only "+
			"before a space: put a space after such colons, and quote strings that contain a colon", Clip(joined.Value)))
	}
	return tokens
}

// tokenize also returns the first token that the lexer by itself cuts at a colon, nil for none.
func tokenize(text string) (tokens token.Tokens, joined *token.Token) {
	cut := lexer.Tokenize(text)
	if !strings.Contains(text, "{") {
		return cut, nil
	}
	masked := maskColons(text)
	hasMask := func(tk *token.Token) bool { return strings.Contains(tk.Value+tk.Origin, colonMask) }
	if masked == text || slices.ContainsFunc(cut, hasMask) {
		return cut, nil
	}
	tokens = lexer.Tokenize(masked)
	for i, tk := range tokens {
		tk.Value, tk.Origin = strings.ReplaceAll(tk.Value, colonMask, ":"), strings.ReplaceAll(tk.Origin, colonMask, ":")
		if joined == nil && (i >= len(cut) || cut[i].Value != tk.Value) {
			joined = tk
		}
	}
	if joined == nil {
		return cut, nil
	}
	return tokens, joined
}

// maskColons replaces the colons that cannot end a name.
func maskColons(text string) string {
	var b strings.Builder
	last := byte(' ') // before the colon, blanks aside
	for i := range len(text) {
		c := text[i]
		if c == ':' && i+1 < len(text) && !oneOf(text[i+1], " \t\r\n,[]{}") && !oneOf(last, `"']}`) {
			b.WriteString(colonMask)
		} else {
			b.WriteByte(c)
		}
		if c != ' ' && c != '\t' {
			last = c
		}
	}
	return b.String()
}

func oneOf(c byte, set string) bool { return strings.IndexByte(set, c) >= 0 }
