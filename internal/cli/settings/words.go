package settings

import (
	"reflect"
	"strings"

	"github.com/alecthomas/kong"
)

// WordsInAnyCase has a parser read in lower case the flags and arguments that have the tag enum or
// word, whether they come from the command line, the environment or the file.
func WordsInAnyCase(parser *kong.Kong) error {
	return kong.Visit(parser.Model, func(n kong.Visitable, next kong.Next) error {
		if v, ok := n.(*kong.Value); ok && (v.Enum != "" || v.Tag.Has("word")) {
			v.Mapper = kong.MapperFunc(decodeWord)
		}
		return next(nil)
	})
}

func decodeWord(ctx *kong.DecodeContext, target reflect.Value) error {
	var text string
	err := ctx.Scan.PopValueInto("string", &text)
	target.SetString(strings.ToLower(text))
	return err
}
