package modelapi

import (
	"bytes"
	"cmp"
	"encoding/json"
)

const (
	// maxHeld is the size in bytes above which an event is relayed before its end, and so cannot be hidden.
	maxHeld    = 16 << 10
	dataPrefix = "data:"
)

// A usage has the counts of both APIs. Those in events are cumulative, so each event is decoded over the earlier ones.
type usage struct {
	Prompt        float64 `json:"prompt_tokens"`
	Completion    float64 `json:"completion_tokens"`
	Input         float64 `json:"input_tokens"`
	Output        float64 `json:"output_tokens"`
	CacheRead     float64 `json:"cache_read_input_tokens"`
	CacheWritten  float64 `json:"cache_creation_input_tokens"`
	PromptDetails details `json:"prompt_tokens_details"`
	InputDetails  details `json:"input_tokens_details"`
}

type details struct {
	Cached float64 `json:"cached_tokens"`
}

func (u *usage) tokens() Tokens {
	input, output := count(cmp.Or(u.Prompt, u.Input)), count(cmp.Or(u.Completion, u.Output))
	within := min(count(cmp.Or(u.PromptDetails.Cached, u.InputDetails.Cached)), input)
	if u.Prompt > 0 || within > 0 { // OpenAI's input includes the cache, and Anthropic's does not
		return Tokens{Input: input - within, Cached: within, Output: output}
	}
	return Tokens{Input: min(input+count(u.CacheWritten), maxTokens), Cached: count(u.CacheRead), Output: output}
}

// A Meter reads the successful response to a call, and finds what the call has used.
type Meter struct {
	call     Call
	isStream bool
	value    scanner
	reported usage
	// textEvents and textBytes measure the generated text since the last report of output.
	textEvents, textBytes int64
	ended, failed         bool

	// column counts the bytes of the present line, up to the length of dataPrefix. notData is set if they differ from it.
	column  int
	notData bool
	// afterCR is set if the last byte was a carriage return, to which a line feed may belong.
	afterCR bool
	// eventSize counts the bytes of the present event. wasHidden is set if the one before was hidden.
	eventSize int64
	wasHidden bool
	// out has the bytes to relay, and then the held ones of an unfinished event. Only a meter that hides uses them.
	out  []byte
	held int
}

// NewMeter returns a meter for a response that is a stream of server-sent events, or one JSON value.
func NewMeter(c Call, isStream bool) *Meter { return &Meter{call: c, isStream: isStream} }

// Hides reports whether the meter may remove an event: the one with usage that the client has not asked for.
func (m *Meter) Hides() bool { return m.isStream && m.call.addedUsage }

// Feed reads the next bytes of the response, which are its last ones if atEnd is set. It returns the bytes to relay,
// which are valid until the next call. It holds back no byte of a complete event.
func (m *Meter) Feed(p []byte, atEnd bool) (relay []byte) {
	if m.isStream {
		m.out = append(m.out[:0], m.out[len(m.out)-m.held:]...)
		m.feedLines(p)
	} else {
		m.value.feed(p)
	}
	if atEnd {
		m.endEvent()
		m.ended = m.ended || !m.isStream // a server that fails may close a stream in order
	}
	if m.Hides() {
		return m.out[:len(m.out)-m.held]
	}
	return p
}

func (m *Meter) feedLines(p []byte) {
	for len(p) > 0 {
		end := bytes.IndexByte(p, '\n')
		if end < 0 {
			end = len(p)
		}
		if cr := bytes.IndexByte(p[:end], '\r'); cr >= 0 {
			end = cr
		}
		line := p[:min(end+1, len(p))]
		switch endsCRLF := m.afterCR && p[0] == '\n'; {
		case endsCRLF && m.eventSize > 0:
			m.hold(line)
		case endsCRLF: // it belongs to the event that has ended
			if m.Hides() && !m.wasHidden {
				m.out = append(m.out, '\n')
			}
		case end == 0 && m.column == 0:
			m.hold(line)
			m.endEvent()
		default:
			m.hold(line)
			m.feedLine(p[:end], end < len(p))
		}
		m.afterCR, p = line[len(line)-1] == '\r', p[len(line):]
	}
}

// feedLine reads a part of a line, which is its last one if ends is set.
func (m *Meter) feedLine(p []byte, ends bool) {
	n := min(len(p), len(dataPrefix)-m.column)
	m.notData = m.notData || string(p[:n]) != dataPrefix[m.column:m.column+n]
	m.column += n
	if !m.notData {
		m.value.feed(p[n:])
	}
	if ends {
		m.column, m.notData = 0, false
	}
}

// hold adds bytes to the present event.
func (m *Meter) hold(p []byte) {
	m.eventSize += int64(len(p))
	if !m.Hides() {
		return
	}
	m.out, m.held = append(m.out, p...), m.held+len(p)
	if m.eventSize > maxHeld {
		m.held = 0
	}
}

// endEvent records what the scanner has found, and releases or drops the held bytes.
func (m *Meter) endEvent() {
	v := &m.value
	if m.isStream && v.textBytes > 0 {
		m.textEvents, m.textBytes = m.textEvents+1, m.textBytes+int64(v.textBytes)
	}
	if v.usage != nil {
		_ = json.Unmarshal(v.usage, &m.reported) // a count that cannot be read stays as it was
		if m.reported.tokens().Output > 0 {
			m.textEvents, m.textBytes = 0, 0
		}
	}
	m.ended, m.failed = m.ended || v.isDone, m.failed || v.hasError
	m.wasHidden = m.held > 0 && v.usage != nil && !v.hasChoice && !v.hasError
	if m.wasHidden {
		m.out = m.out[:len(m.out)-m.held]
	}
	m.value, m.held, m.eventSize = scanner{}, 0, 0
}

// Ended reports whether the response was read to its end, which for a stream is its final event.
func (m *Meter) Ended() bool { return m.ended }

// Used returns what the call costs, once no more is fed. If the response does not tell, it returns the estimate and false.
// A stream that broke off costs its input, and an estimate of the text that was relayed.
func (m *Meter) Used() (t Tokens, known bool) {
	m.endEvent()
	t = m.reported.tokens()
	brokeOff := m.isStream && (!m.ended || m.failed)
	switch hasUsage := t != (Tokens{}); {
	case !hasUsage && m.failed && m.textEvents == 0:
		return Tokens{}, true
	case !hasUsage && !brokeOff:
		return m.call.Estimate, false
	case brokeOff && t.Input+t.Cached == 0:
		t.Input = m.call.Estimate.Input
	}
	most := int64(maxTokens)
	if m.call.bounded {
		most = max(m.call.Estimate.Output, t.Output)
	}
	t.Output = min(t.Output+max(m.textEvents, m.textBytes/bytesPerToken), most)
	return t, true
}
