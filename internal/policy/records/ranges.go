package records

import (
	"math"
	"strings"

	"github.com/weir-io/weir/internal/attribute/reserved"
	"github.com/weir-io/weir/internal/policy/document"
)

// HasRanges reports whether a domain sees a list of a bot's addresses with an entry in force. A list that is empty
// or has ended would make an impostor of the bot itself.
func (t *Table) HasRanges(domain, list string, now int64) bool {
	s := t.seen(domain, list)
	return s != nil && now < s.rangesEnd
}

// noteRanges sets rangesEnd of a set that no table has yet.
func (s *set) noteRanges() {
	s.rangesEnd = 0
	if !strings.HasPrefix(s.list.Name, reserved.BotListPrefix) || s.list.Attribute != document.ClientIP {
		return
	}
	for _, e := range s.values.all() {
		switch {
		case e.Except:
		case e.until == 0:
			s.rangesEnd = math.MaxInt64
			return
		default:
			s.rangesEnd = max(s.rangesEnd, e.until)
		}
	}
}
