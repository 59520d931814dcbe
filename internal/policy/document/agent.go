package document

import (
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/attribute/useragent"
)

var (
	classSpelling    = spelling{"a derived class is browser, tool, bot or none", among(useragent.Classes()...), strings.ToLower}
	verifiedSpelling = spelling{"the derived value is true or false", among("true", "false"), strings.ToLower}
	botSpelling      = spelling{"the known bots are " + strings.Join(useragent.Names(), ", "), botName, strings.ToLower}
)

// among returns a function that finds a text among some words, in any letter case.
func among(words ...string) func(string) string {
	return func(text string) string {
		if lower := strings.ToLower(text); slices.Contains(words, lower) {
			return lower
		}
		return ""
	}
}

func botName(text string) string {
	_, name := useragent.Classify(text)
	return name
}
