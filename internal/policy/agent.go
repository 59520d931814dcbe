package policy

import (
	"strconv"
	"strings"

	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/reserved"
	"github.com/weir-io/weir/internal/attribute/useragent"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/pattern"
)

// A rangeSource is [Records] that can tell whether the addresses of a bot are known.
type rangeSource interface {
	HasRanges(domain, list string, now int64) bool
}

// rangeLists names the list of each well-known bot's addresses.
var rangeLists = func() map[string]string {
	lists := map[string]string{}
	for _, name := range useragent.Names() {
		lists[name] = reserved.BotListPrefix + name
	}
	return lists
}()

// agentFacts are what a request's user_agent says. The zero value is that of a request that was not looked at.
type agentFacts struct {
	bot      string
	class    useragent.Class
	read     bool // whether class and bot are set
	compared bool // whether client_ip was looked up in the bot's list
}

// ofAgent returns agent.class, agent.bot or agent.verified.
func (sc *choiceScratch) ofAgent(name string) string {
	if a := &sc.agent; !a.read {
		a.class, a.bot = useragent.Classify(sc.agentText())
		a.read = true
	}
	switch name {
	case reserved.AgentClass:
		return sc.agent.class.String()
	case reserved.AgentBot:
		return sc.agent.bot
	}
	return sc.verified()
}

// agentText returns user_agent as the client wrote it. [httpattr.Value] has replaced a text that is no value.
func (sc *choiceScratch) agentText() string {
	text := sc.sent(httpattr.NameUserAgent)
	if text == httpattr.Value("") {
		return ""
	}
	if strings.HasPrefix(text, "sha256:") {
		if ends := sc.endsOf(httpattr.NameUserAgent); ends != "" {
			return ends
		}
	}
	return text
}

// verified says whether a well-known bot calls from one of its addresses, "" if that cannot be known.
func (sc *choiceScratch) verified() string {
	source, ok := sc.facts.Records.(rangeSource)
	list := rangeLists[sc.agent.bot]
	if !ok || list == "" || !source.HasRanges(sc.domain, list, sc.facts.Date()) {
		return ""
	}
	ip := sc.sent(document.ClientIP)
	if _, ok := pattern.ParseAddr(ip); !ok {
		return ""
	}
	sc.agent.compared = true
	return strconv.FormatBool(sc.InList(list, ip))
}
