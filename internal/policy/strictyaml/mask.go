package strictyaml

import (
	"strings"
	"unicode/utf8"
)

// special holds the characters that stored documents have inside values in places where the library takes them for
// syntax. While the library parses, each is replaced by one of Unicode's noncharacters, from firstMask on.
var special = []rune(":,-]}%?|>\u0085\u2028\u2029\ufffe\uffff")

const firstMask = '\ufdd0'

// masked returns the replacement of a special character.
func masked(c rune) string {
	for i := range special {
		if special[i] == c {
			return string(firstMask + rune(i))
		}
	}
	return string(c)
}

// masks replaces the last colon of an address such as 2001:db8:: in brackets, and the characters that only YAML 1.1
// treats as line breaks or refuses.
var masks = strings.NewReplacer(
	":,", masked(':')+",", ":]", masked(':')+"]", ":}", masked(':')+"}",
	"\u0085", masked('\u0085'), "\u2028", masked('\u2028'), "\u2029", masked('\u2029'),
	"\ufffe", masked('\ufffe'), "\uffff", masked('\uffff'),
)

func mask(text string) string { return masks.Replace(text) }

func unmask(text string) string {
	return strings.Map(func(c rune) rune {
		if i := int(c - firstMask); i >= 0 && i < len(special) {
			return special[i]
		}
		return c
	}, text)
}

// column returns the column of an offset in a text, from 1.
func column(text string, at int) int {
	return utf8.RuneCountInString(text[strings.LastIndexByte(text[:at], '\n')+1:at]) + 1
}
