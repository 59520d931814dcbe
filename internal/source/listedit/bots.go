package listedit

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/attribute/reserved"
	"github.com/weir-io/weir/internal/attribute/useragent"
)

// UnknownBot returns a warning if a list is named like that of a bot's addresses but verifies no bot, and "" otherwise.
func UnknownBot(list string) string {
	name, ok := strings.CutPrefix(strings.ToLower(list), reserved.BotListPrefix)
	if !ok || list == reserved.BotListPrefix+name && slices.Contains(useragent.Names(), name) {
		return ""
	}
	if _, meant := useragent.Classify(name); meant != "" {
		return fmt.Sprintf("list %s verifies no bot: name it %s%s", list, reserved.BotListPrefix, meant)
	}
	return fmt.Sprintf("list %s verifies no bot: the known bots are %s", list, strings.Join(useragent.Names(), ", "))
}
