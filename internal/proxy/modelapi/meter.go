package modelapi

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
)

const (
	// maxHeld is the size in bytes above which an event is relayed before its end, and so cannot be hidden.
	maxHeld    = 16 << 10
	dataPrefix = "data:"
)

// A usage has the counts of both APIs. Those in events are cumulative, so each event is decoded over the earlier ones.
type usage struct {
	counts
	Total float64 `json:"total_tokens"`
	// Iterations are the steps of a call to Anthropic. The other counts leave out those of the type compaction.
	Iterations []struct {
		counts
		Type string `json:"type"`
	} `json:"iterations"`
}

type counts struct {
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
	t := u.counts.tokens()
	if t == (Tokens{}) { // rerankers report only a total
		t.Input = count(u.Total)
	}
	t.Output = max(t.Output, count(u.Total)-t.Input-t.Cached) // some servers count reasoning only in the total
	for _, step := range u.Iterations {
		if step.Type == "compaction" {
			more := step.tokens()
			t = Tokens{t.Input + more.Input, t.Cached + more.Cached, t.Output + more.Output}
		}
	}
	return Tokens{min(t.Input, maxTokens), min(t.Cached, maxTokens), min(t.Output, maxTokens)}
}

func (u *counts) tokens() Tokens {
	input, output := count(cmp.Or(u.Prompt, u.Input)), count(cmp.Or(u.Completion, u.Output))
	within := min(count(cmp.Or(u.PromptDetails.Cached, u.InputDetails.Cached)), input)
	if u.Prompt > 0 || within > 0 { // OpenAI's input includes the cache, and Anthropic's does not
		return Tokens{Input: input - within, Cached: within, Output: output}
	}
	return Tokens{Input: input + count(u.CacheWritten), Cached: count(u.CacheRead), Output: output}
}

// A Meter reads the successful response to a call, and finds what the call has used.
type Meter struct {
	call     Call
	isStream bool
	value    scanner
	reported usage
	// textEvents and textBytes measure the generated text since the last report of output.
	textEvents, textBytes int64
	// wholeBytes measures the finished texts at each level. Most servers have sent them before in deltas.
	wholeBytes [levels]int64
	// outputBytes measures the output of the last whole response, whatever its members are.
	outputBytes int64
	// dataBytes measures the data of all events but those with a whole message or response, which may repeat the request.
	dataBytes     int64
	ended, failed bool
	// hasText is set by text in a known member, even if it is not relayed.
	hasText bool
	// textEnded is set from an event that ends a text until the next one with text.
	textEnded bool
	// clientLeft is set once the response is read only for its usage.
	clientLeft bool
	// began is set once any byte of the response was fed.
	began bool
	// bodyBytes is the length of a response that is no stream, without the white space before it.
	bodyBytes int64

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
	m.began = m.began || len(p) > 0
	if m.isStream {
		m.out = append(m.out[:0], m.out[len(m.out)-m.held:]...)
		m.feedLines(p)
	} else {
		m.value.feed(p)
		body := p
		if m.bodyBytes == 0 {
			body = bytes.TrimLeft(p, " \t\r\n")
		}
		m.bodyBytes += int64(len(body))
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
	isRelayed := m.isStream && !m.clientLeft
	if isRelayed && v.textBytes > 0 {
		m.textEvents, m.textBytes = m.textEvents+1, m.textBytes+int64(v.textBytes)
	}
	whole := v.finishedText()
	if isRelayed {
		for level := range responseLevel {
			m.wholeBytes[level] += whole[level]
		}
		m.wholeBytes[responseLevel] = max(m.wholeBytes[responseLevel], whole[responseLevel]) // it repeats the earlier ones
		m.outputBytes = max(m.outputBytes, int64(v.outputBytes))
	}
	if !v.hasWrapper {
		m.dataBytes += v.size
	}
	m.hasText = m.hasText || v.textBytes > 0 || whole != [levels]int64{}
	m.textEnded = v.endsText || (m.textEnded && v.textBytes == 0)
	if v.usage != nil {
		_ = json.Unmarshal(v.usage, &m.reported) // a count that cannot be read stays as it was
		if m.reported.tokens().Output > 0 {
			m.textEvents, m.textBytes, m.wholeBytes = 0, 0, [levels]int64{}
		}
	}
	m.ended, m.failed = m.ended || v.isDone, m.failed || v.hasError
	m.wasHidden = m.held > 0 && v.usage != nil && !v.hasChoice && !v.hasError
	if m.wasHidden {
		m.out = m.out[:len(m.out)-m.held]
	}
	m.value, m.held, m.eventSize = scanner{}, 0, 0
}

// Ended reports whether the response was read to its end without an error. The end of a stream is its final event.
func (m *Meter) Ended() bool { return m.ended && !m.failed }

// AwaitsUsage reports whether the text of a stream has ended and its final event has not come, so that its usage may follow.
func (m *Meter) AwaitsUsage() bool { return m.isStream && m.textEnded && !m.ended && !m.failed }

// ClientLeft says that the rest of the response is not relayed. If a text has ended, only usage counts from then on.
func (m *Meter) ClientLeft() { m.clientLeft = m.clientLeft || m.AwaitsUsage() }

// Reported returns the usage that the server has reported. Call it after [Meter.Used].
func (m *Meter) Reported() Tokens { return m.reported.tokens() }

// Used returns what the call costs, once no more is fed. Without reported usage, that is its input and the relayed text.
// Only the text of a stream is measured, so any other relayed body gives the call's estimate and false. If the body is
// longer than a capped estimate, its length counts. An unfinished stream of a background call also costs at least its
// estimate, because the server goes on and the client can fetch the whole output. If a complete stream has neither usage nor
// text in a known member, the data of its events counts as text.
func (m *Meter) Used() (t Tokens, known bool) {
	m.endEvent()
	t = m.Reported()
	hasUsage, most := t != (Tokens{}), cmp.Or(m.call.maxOutput, maxTokens)
	switch {
	case !hasUsage && m.failed && m.textEvents == 0 && m.wholeBytes == [levels]int64{}:
		return Tokens{}, true
	case !hasUsage && m.bodyBytes > 0:
		t = m.call.Estimate
		if m.call.capped {
			t.Output = max(t.Output, min(m.bodyBytes/bytesPerToken, most))
		}
		return t, t != m.call.Estimate
	case t.Input+t.Cached == 0 && (!hasUsage || !m.Ended()):
		t.Input = m.call.Estimate.Input
	}
	textBytes := max(m.textBytes, slices.Max(m.wholeBytes[:responseLevel]))
	if !hasUsage && !m.hasText && m.Ended() {
		textBytes = max(m.dataBytes, m.outputBytes)
	}
	// Some servers ignore the maximum, so it bounds only the guess from bytes. Each event has a token at least.
	byBytes := min(max(t.Output+textBytes/bytesPerToken, m.wholeBytes[responseLevel]/bytesPerToken), most)
	t.Output = min(max(t.Output+m.textEvents, byBytes), maxTokens)
	goesOn := m.isStream && m.call.background && m.began && !m.ended && !m.failed
	if goesOn && t.Output <= m.call.Estimate.Output {
		return m.call.Estimate, false
	}
	return t, true
}
