package modelapi

import "bytes"

// maxUsage is the size in bytes from which an object with usage is ignored.
const maxUsage = 16 << 10

// A member is the meaning of a name in a response.
type member uint8

const (
	otherMember member = iota
	usageMember
	wrapperMember // it may have the usage
	choicesMember
	deltaMember
	textMember
	audioMember
	itemMember
	partMember
	blockMember
	outputMember
	errorMember
	typeMember
	finishMember
)

func memberOf(name []byte) member {
	switch string(name) {
	case "usage":
		return usageMember
	case "message", "response":
		return wrapperMember
	case "choices":
		return choicesMember
	case "delta":
		return deltaMember
	case "content", "text", "refusal", "reasoning", "reasoning_content", "thinking", "arguments", "partial_json",
		"transcript":
		return textMember
	case "data":
		return audioMember
	case "item":
		return itemMember
	case "part":
		return partMember
	case "content_block":
		return blockMember
	case "output":
		return outputMember
	case "error":
		return errorMember
	case "type":
		return typeMember
	case "finish_reason":
		return finishMember
	}
	return otherMember
}

// endsStream reports whether an event of some type is the final one.
func endsStream(eventType []byte) bool {
	switch string(eventType) {
	case "message_stop", "response.completed", "response.incomplete", "response.failed":
		return true
	}
	return false
}

// endsText reports whether an event of some type ends a text, or the arguments of a tool call.
func endsText(eventType []byte) bool {
	return string(eventType) == "content_block_stop" || bytes.HasSuffix(eventType, []byte(".done"))
}

// A stream of responses may have its text in deltas, and again in one piece at each of these levels.
const (
	textLevel     = iota // in the event that ends a text
	partLevel            // in /part
	itemLevel            // in /item
	responseLevel        // in /response/output
	levels
)

// A scanner reads one JSON value of any size that arrives in pieces: a whole response, or the data of an event. It follows
// the nesting, so that nothing that a model or a client has written can pass for usage. The zero scanner is ready.
type scanner struct {
	// usage is the object at /usage, /message/usage or /response/usage.
	usage []byte
	// textBytes is the length of the generated text in an event.
	textBytes int
	// wholeBytes is the length of the text that an event has in one piece. endsItem is set if its /item is complete.
	wholeBytes [levels]int
	endsItem   bool
	// outputBytes is the length of all strings in /response/output, and of their names.
	outputBytes int
	// hasChoice is set by an object in /choices, and hasError by one at /error or by the type error. isDone is set by a
	// final event, such as [DONE].
	hasChoice, hasError, isDone bool
	// endsText is set by a choice's finish_reason, or by a type with that meaning.
	endsText bool
	// hasWrapper is set by /message or /response.
	hasWrapper bool
	// size counts the bytes that were fed.
	size int64

	depth int
	// usageDepth is the depth inside the usage while that is being read, and otherwise 0.
	usageDepth int
	// top is the present member of the outermost object, and second is that of the object in it. next is the member whose
	// value follows, at any depth.
	top, second, next member
	inString, escaped bool
	// start has the first bytes of the last string. length counts its bytes until start is full.
	start  [48]byte
	length int
}

func (s *scanner) feed(p []byte) {
	s.size += int64(len(p))
	usageFrom := 0
	for i := 0; i < len(p); i++ {
		if s.inString {
			i += s.readString(p[i:])
			continue
		}
		switch p[i] {
		case '"':
			s.inString, s.length = true, 0
		case ':':
			s.next = memberOf(s.start[:min(s.length, len(s.start))])
			if s.depth == 1 {
				s.top, s.second, s.hasWrapper = s.next, otherMember, s.hasWrapper || s.next == wrapperMember
			}
			if s.depth == 2 {
				s.second = s.next
			}
		case ',':
			s.next = otherMember
		case '{':
			outermost := s.depth == 1 || (s.depth == 2 && s.top == wrapperMember)
			if outermost && s.next == usageMember {
				s.usage, s.usageDepth, usageFrom = nil, s.depth+1, i
			}
			s.hasError = s.hasError || (outermost && s.next == errorMember)
			s.hasChoice = s.hasChoice || s.top == choicesMember
			s.depth, s.next = s.depth+1, otherMember
		case '[':
			s.isDone = s.isDone || s.depth == 0
			s.depth, s.next = s.depth+1, otherMember
		case '}', ']':
			if s.depth == s.usageDepth {
				s.keepUsage(p[usageFrom : i+1])
				s.usageDepth = 0
			}
			s.depth--
		}
	}
	s.keepUsage(p[usageFrom:])
}

func (s *scanner) keepUsage(p []byte) {
	if s.usageDepth > 0 {
		s.usage = append(s.usage, p[:min(len(p), maxUsage-len(s.usage))]...)
	}
}

// readString reads on in a string. It returns the index of the closing quote, or len(p).
func (s *scanner) readString(p []byte) (end int) {
	if s.escaped {
		end = 1
	}
	for end < len(p) && p[end] != '"' {
		if p[end] == '\\' {
			end++
		}
		end++
	}
	s.inString, s.escaped = end >= len(p), end > len(p)
	end = min(end, len(p))
	if s.length < len(s.start) {
		copy(s.start[s.length:], p[:end])
		s.length += end
	}
	if hasType := !s.inString && s.depth == 1 && s.next == typeMember; hasType {
		eventType := s.start[:min(s.length, len(s.start))]
		s.isDone, s.hasError = endsStream(eventType), s.hasError || string(eventType) == "error"
		s.endsItem, s.endsText = string(eventType) == "response.output_item.done", endsText(eventType)
	}
	inOutput := s.top == wrapperMember && s.second == outputMember && s.depth > 2
	if inOutput {
		s.outputBytes += end
	}
	startsMessage := s.top == blockMember || (s.top == wrapperMember && s.second == textMember && s.depth > 2)
	switch inDelta := s.top == choicesMember || s.top == deltaMember || startsMessage; {
	case inDelta && (s.next == textMember || s.next == deltaMember):
		s.textBytes += end
	case inDelta && s.next == audioMember && !s.inString: // its length says little of its tokens
		s.textBytes++
	case s.top == choicesMember && s.next == finishMember && s.length > 0:
		s.endsText = true
	case s.next != textMember:
	case s.depth == 1:
		s.wholeBytes[textLevel] += end
	case s.top == partMember:
		s.wholeBytes[partLevel] += end
	case s.top == itemMember:
		s.wholeBytes[itemLevel] += end
	case inOutput:
		s.wholeBytes[responseLevel] += end
	}
	return end
}

// finishedText returns the length of the complete text that the event has at each level.
func (s *scanner) finishedText() (length [levels]int64) {
	finished := [levels]bool{textLevel: s.endsText, partLevel: s.endsText, itemLevel: s.endsItem, responseLevel: true}
	for level, n := range s.wholeBytes {
		if finished[level] {
			length[level] = int64(n)
		}
	}
	return length
}
