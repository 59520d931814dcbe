// Package useragent says what kind of program a User-Agent header claims to come from.
//
// The client writes the header, so a class is a claim and no proof. The functions allocate nothing, read at most
// [MaxRead] bytes of a header, and are safe for concurrent use.
package useragent

import (
	"bytes"
	"strings"
)

// MaxRead is the number of bytes at the start of a header that Classify reads.
const MaxRead = 512

// maxWord is the number of bytes at the end of a word that are compared.
const maxWord = 32

// A Class is a kind of client.
type Class uint8

// The classes.
const (
	None    Class = iota // the header is empty or "-"
	Browser              // a web browser
	Tool                 // a library, a scanner, a headless browser, an app, or anything unknown
	Bot                  // a crawler, feed reader, monitor or link previewer that says what it is
)

// String returns "none", "browser", "tool" or "bot".
func (c Class) String() string {
	switch c {
	case Browser:
		return "browser"
	case Tool:
		return "tool"
	case Bot:
		return "bot"
	}
	return "none"
}

// Classify returns the class of a User-Agent header. For a well-known bot it also returns one of [Names], and ""
// otherwise.
func Classify(agent string) (class Class, name string) {
	agent = strings.TrimSpace(agent[:min(len(agent), MaxRead)])
	if agent == "" || agent == "-" {
		return None, ""
	}
	seen, name := scan(agent)
	switch {
	case seen&botWord != 0:
		return Bot, name
	case seen&toolWord != 0: // some tools give their home page, as bots do
		return Tool, ""
	case hasContact(agent):
		return Bot, ""
	case seen&browserWord != 0, seen&mozillaWord != 0 && seen&platformWord != 0:
		return Browser, ""
	}
	return Tool, ""
}

// scan returns the signs of the words in agent. It stops at the first name of a bot, and returns that too.
func scan(agent string) (seen sign, name string) {
	var buf [maxWord]byte
	var last sign
	for i := 0; i < len(agent); i++ {
		start := i
		for i < len(agent) && inWord(agent[i]) {
			i++
		}
		if i-start < 3 || agent[i-1] <= '9' && i-start < 5 && agent[start] <= '9' {
			continue // too short, or part of a version
		}
		word := buf[:copy(buf[:], agent[max(start, i-maxWord):i])]
		for j := range word {
			word[j] |= 0x20 // lower case; digits have this bit already
		}
		m, known := words[string(word)]
		if !known && soundsLikeBot(word) {
			m.sign = botWord
		}
		if m.name == searchBot {
			m.name = searchBotAfter(agent[:start])
		}
		seen |= m.sign
		if m.name != "" && last != likeWord {
			return seen, m.name
		}
		last = m.sign
	}
	return seen, ""
}

// searchBotAfter returns the name of the bot whose header has the word SearchBot after a text. Several companies use
// that word, each with its own addresses.
func searchBotAfter(text string) string {
	endsIn := func(end string) bool { return strings.EqualFold(text[max(len(text)-len(end), 0):], end) }
	switch {
	case text == "", endsIn("oai-"):
		return searchBot
	case endsIn("claude-"):
		return claudeSearchBot
	}
	return ""
}

func inWord(c byte) bool {
	return 'a' <= c|0x20 && c|0x20 <= 'z' || '0' <= c && c <= '9'
}

// soundsLikeBot reports whether a word in lower case begins or ends as the names of bots do.
func soundsLikeBot(word []byte) bool {
	word = bytes.TrimRight(word, "0123456789")
	for _, end := range botEndings {
		if n := len(word) - len(end); n >= 0 && word[len(word)-1] == end[len(end)-1] && string(word[n:]) == end {
			return true
		}
	}
	for _, start := range botBeginnings {
		if len(word) >= len(start) && word[0] == start[0] && string(word[:len(start)]) == start {
			return true
		}
	}
	return false
}

// hasContact reports whether agent gives a URL or a mail address. Browsers give neither.
func hasContact(agent string) bool {
	if strings.Contains(agent, "http://") || strings.Contains(agent, "https://") {
		return true
	}
	_, host, _ := strings.Cut(agent, "@")
	return host != "" && host[0] > '9' && inWord(host[0]) && strings.Contains(host, ".")
}
