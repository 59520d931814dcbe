package settings

import (
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// Gathered returns a command line with its arguments in one piece, behind the flags. The
// parser takes a list of arguments in one piece only, and people write
//
//	weir check demo user=alice --peek path=/login
//
// A line with an unknown flag is returned as it is: whether the flag takes a value is not
// known, and the parser has something to say about it.
func Gathered(args []string, root *kong.Node) []string {
	command := root
	var words, flags, arguments []string
	for i := 0; i < len(args); i++ {
		arg := args[i]
		switch {
		case arg == "--":
			arguments = append(arguments, args[i:]...)
			i = len(args)
		case len(arg) > 1 && arg[0] == '-':
			flags = append(flags, arg)
			known, value := takesValue(command, arg)
			if !known {
				return args
			}
			if value && i+1 < len(args) {
				i++
				flags = append(flags, args[i])
			}
		default:
			at := slices.IndexFunc(command.Children, func(n *kong.Node) bool { return n.Name == arg })
			if at < 0 || len(arguments) > 0 {
				arguments = append(arguments, arg)
				continue
			}
			command = command.Children[at]
			words = append(words, arg)
		}
	}
	return slices.Concat(words, flags, arguments)
}

// takesValue reports whether a flag of a command or those above it is known, and whether the
// next word of the line is its value.
func takesValue(command *kong.Node, arg string) (known, value bool) {
	find := func(matches func(*kong.Flag) bool) *kong.Flag {
		for n := command; n != nil; n = n.Parent {
			if i := slices.IndexFunc(n.Flags, matches); i >= 0 {
				return n.Flags[i]
			}
		}
		return nil
	}
	if name, long := strings.CutPrefix(arg, "--"); long {
		name, _, has := strings.Cut(name, "=")
		f := find(func(f *kong.Flag) bool { return f.Name == name || slices.Contains(f.Aliases, name) })
		return f != nil, f != nil && !has && !f.IsBool()
	}
	for i, letter := range arg[1:] {
		f := find(func(f *kong.Flag) bool { return f.Short == letter })
		if f == nil {
			return false, false
		}
		if !f.IsBool() {
			return true, i == len(arg)-2 // or the value stands behind the letter
		}
	}
	return true, false
}
