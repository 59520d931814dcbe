package modelapi

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var hiding = Call{Estimate: Tokens{Input: 50, Output: 100}, maxOutput: 100, addedUsage: true}

// recordings has the usage in the responses of llama.cpp, which internal/test/models/record.py writes.
var recordings = map[string]Tokens{
	"chat.json": {31, 0, 4}, "chat.sse": {1, 30, 4}, "completions.json": {4, 0, 4}, "completions.sse": {1, 3, 4},
	"responses.json": {1, 30, 4}, "responses.sse": {1, 30, 4}, "messages.json": {1, 30, 4}, "messages.sse": {1, 30, 4},
	"embeddings.json": {2, 0, 0},
}

func recorded(t testing.TB, name string) string {
	t.Helper()
	text, err := os.ReadFile("testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

type result struct {
	relayed string
	used    Tokens
	known   bool
}

func relay(c Call, isStream, ends bool, pieces ...string) (r result) {
	m := NewMeter(c, isStream)
	var relayed []byte
	for i, piece := range pieces {
		relayed = append(relayed, m.Feed([]byte(piece), ends && i == len(pieces)-1)...)
	}
	r.relayed = string(relayed)
	r.used, r.known = m.Used()
	return r
}

func TestRecordingsSplitAtEveryByte(t *testing.T) {
	addedEvent := regexp.MustCompile(`data: \{"choices":\[\].*\n\n`)
	for name, used := range recordings {
		for _, newline := range []string{"\n", "\r\n", "\r"} {
			c, isStream := Call{addedUsage: name == "chat.sse" || name == "completions.sse"}, strings.HasSuffix(name, ".sse")
			text := strings.ReplaceAll(recorded(t, name), "\n", newline)
			want := result{strings.ReplaceAll(addedEvent.ReplaceAllString(recorded(t, name), ""), "\n", newline), used, true}
			splits := [][]string{strings.Split(text, "")}
			for at := range len(text) + 1 {
				splits = append(splits, []string{text[:at], text[at:]})
			}
			for _, pieces := range splits {
				if got := relay(c, isStream, true, pieces...); got != want {
					t.Fatalf("%s with %q, split at %d: got %v, want %v", name, newline, len(pieces[0]), got, want)
				}
			}
		}
	}
}

func TestNoEventWaitsForTheNext(t *testing.T) {
	for _, newline := range []string{"\n", "\r\n", "\r"} {
		m := NewMeter(hiding, true)
		for event := range strings.SplitAfterSeq(": ping\n\n"+recorded(t, "completions.sse"), "\n\n") {
			event = strings.ReplaceAll(event, "\n", newline)
			if got := string(m.Feed([]byte(event), false)); got != event {
				t.Errorf("relayed %q, want %q", got, event)
			}
		}
	}
}

func TestUsed(t *testing.T) {
	const word, failure = `{"choices":[{"delta":{"role":"assistant","content":"a"}}],"usage":null}`, `{"error":{"message":"x"}}`
	const start = `{"message":{"usage":{"input_tokens":3,"cache_creation_input_tokens":4,"cache_read_input_tokens":5}}}`
	text := func(size int) string { return `{"delta":{"text":"` + strings.Repeat("a", size) + `"}}` }
	output := func(n string) string { return `{"usage":{"input_tokens":null,"output_tokens":` + n + `}}` }
	item := func(stage string) string {
		return `{"item":{"content":[{"text":"` + strings.Repeat("a", 40) + `"}]},"type":"response.output_item.` + stage + `"}`
	}
	images := func(size int) string {
		return `{"choices":[{"delta":{"images":["` + strings.Repeat("a", size) + `"]}}]}`
	}
	long := strings.Repeat("a", 320)
	response := func(kind, item string) string {
		return `{"type":"response.` + kind + `","response":{"text":{"format":{"type":"text"}},"output":[` + item + `],"user":"` + long + `"}}`
	}
	message := `{"type":"message","content":[{"type":"output_text","text":"` + long + `"}]}`
	completed, textDone := response("completed", message), `{"type":"response.output_text.done","text":"`+long+`"}`
	partDone := `{"type":"response.content_part.done","part":{"text":"` + long + `"}}`
	audio := `{"choices":[{"delta":{"audio":{"data":"` + strings.Repeat("A", 4000) + `"}}}]}`
	for name, row := range map[string]struct {
		events []string
		ends   bool
		want   Tokens
	}{
		"cumulative counts": {[]string{start, output("2"), text(40), output("6")}, true, Tokens{7, 5, 6}},
		"both sets of names": {[]string{
			`{"usage":{"prompt_tokens":9,"prompt_tokens_details":{"cached_tokens":5},"cache_read_input_tokens":5}}`,
		}, true, Tokens{4, 5, 0}},
		"several lines":          {[]string{"{\"usage\":\n: {\"\ndata:{\"input_tokens\":\ndata: 3}}"}, true, Tokens{3, 0, 0}},
		"a large event":          {[]string{`{"response":{"a":` + text(1<<20) + `,"usage":{"input_tokens":3}}}`}, true, Tokens{3, 0, 0}},
		"usage in a string":      {[]string{fmt.Sprintf(`{"a":%q}`, `\","usage":{"input_tokens":1}`), "[DONE]"}, true, Tokens{50, 0, 12}},
		"usage in metadata":      {[]string{`{"response":{"metadata":` + output("1") + `},"type":"response.completed"}`}, true, Tokens{50, 0, 0}},
		"repeated instructions":  {[]string{`{"response":{"instructions":` + text(400) + `},"type":"response.completed"}`}, true, Tokens{50, 0, 0}},
		"an unknown member":      {[]string{images(200), "[DONE]"}, true, Tokens{50, 0, 61}},
		"unknown, at maximum":    {[]string{images(8000), "[DONE]"}, true, Tokens{50, 0, 100}},
		"unknown, with usage":    {[]string{images(200), output("6"), "[DONE]"}, true, Tokens{0, 0, 6}},
		"only comments":          {[]string{"[DONE]\n\n: " + strings.Repeat("ping", 50)}, true, Tokens{50, 0, 1}},
		"no usage":               {[]string{word, `{"type":"message_stop"}`}, true, Tokens{50, 0, 1}},
		"closed early":           {[]string{word, `{"delta":"message_stop"}`}, true, Tokens{50, 0, 3}},
		"usage of zeros":         {[]string{word, output("0"), "[DONE]"}, true, Tokens{50, 0, 1}},
		"left after [DONE]":      {[]string{word, "[DONE]"}, false, Tokens{50, 0, 1}},
		"a huge count":           {[]string{output("1e30"), "[DONE]"}, true, Tokens{0, 0, maxTokens}},
		"stopped":                {[]string{word, word, `{"delta":"b"}`}, false, Tokens{50, 0, 3}},
		"stopped at once":        {nil, false, Tokens{50, 0, 0}},
		"stopped, with input":    {[]string{start, text(40)}, false, Tokens{7, 5, 10}},
		"stopped, at maximum":    {[]string{text(4000)}, false, Tokens{50, 0, 100}},
		"an ignored maximum":     {slices.Repeat([]string{word}, 900), false, Tokens{50, 0, 900}},
		"an event of type error": {[]string{`{"type":"error","code":"server_error","message":"x"}`}, true, Tokens{}},
		"audio":                  {[]string{audio, audio}, true, Tokens{50, 0, 2}},
		"a transcript":           {[]string{`{"choices":[{"delta":{"audio":{"transcript":"12345678"}}}]}`}, true, Tokens{50, 0, 2}},
		"only whole items":       {[]string{item("added"), item("done"), item("done")}, true, Tokens{50, 0, 20}},
		"only the last event":    {[]string{response("created", ""), completed}, true, Tokens{50, 0, 80}},
		"a word, and then all":   {[]string{word, completed}, true, Tokens{50, 0, 80}},
		"a last tool call":       {[]string{response("incomplete", `{"arguments":"`+long+`"}`)}, true, Tokens{50, 0, 80}},
		"a last unknown member":  {[]string{response("completed", `{"code":"`+long+`"}`)}, true, Tokens{50, 0, 81}},
		"only a whole text":      {[]string{word, textDone}, false, Tokens{50, 0, 80}},
		"only a whole part":      {[]string{word, partDone}, false, Tokens{50, 0, 80}},
		"text at every level":    {[]string{text(320), textDone, partDone, response("in_progress", message), completed}, true, Tokens{50, 0, 80}},
		"a whole message":        {[]string{`{"type":"message_start","message":` + message + `}`, `{"type":"message_stop"}`}, true, Tokens{50, 0, 80}},
		"a whole block":          {[]string{`{"type":"content_block_start","content_block":{"text":"` + long + `"}}`, text(40)}, false, Tokens{50, 0, 90}},
		"an item after its text": {[]string{text(40), item("done")}, true, Tokens{50, 0, 10}},
		"usage after an item":    {[]string{item("done"), output("6"), "[DONE]"}, true, Tokens{0, 0, 6}},
		"an error after an item": {[]string{item("done"), failure}, true, Tokens{50, 0, 10}},
		"an error":               {[]string{failure}, true, Tokens{}},
		"an error after a word":  {[]string{word, failure}, true, Tokens{50, 0, 1}},
	} {
		var events []string
		for _, event := range row.events {
			events = append(events, "data: "+event+"\n\n")
		}
		if got := relay(hiding, true, row.ends, events...); got.used != row.want || !got.known {
			t.Errorf("%s: got %v, %v, want %v", name, got.used, got.known, row.want)
		}
	}
}

func TestUsedByAWholeResponse(t *testing.T) {
	for body, want := range map[string]Tokens{
		``:                       {50, 0, 0},
		"\n \n":                  {50, 0, 0}, // some servers keep the connection open with white space
		`{"choices":[{"text":"a`: hiding.Estimate,
		`{"status":"queued"}`:    hiding.Estimate,
		`{"error":{"code":1}}`:   {},

		`{"usage":{"prompt_tokens":36,"completion_tokens":10,"total_tokens":736}}`:                     {36, 0, 700},
		`{"usage":{"prompt_tokens":36,"completion_tokens":10,"total_tokens":36}}`:                      {36, 0, 10},
		`{"usage":{"input_tokens":3,"cache_read_input_tokens":5,"output_tokens":2,"total_tokens":10}}`: {3, 5, 2},
		`{"usage":{"total_tokens":30}}`: {30, 0, 0},
		`{"usage":{"input_tokens":2300,"output_tokens":100,"iterations":[
			{"type":"compaction","input_tokens":60000,"cache_read_input_tokens":7,"output_tokens":3500},
			{"type":"message","input_tokens":2300,"output_tokens":100}]}}`: {62_300, 7, 3600},
	} {
		if got := relay(hiding, false, false, body); got.used != want || got.known != (want != hiding.Estimate) {
			t.Errorf("%q: got %v, %v, want %v", body, got.used, got.known, want)
		}
	}
}

func TestAWholeResponseWithoutUsageUnderACap(t *testing.T) {
	for _, row := range []struct {
		route           Route
		request         string
		limit           int64
		size            int
		reserved, costs int64
	}{
		{Chat, `{"max_tokens":32000}`, 1024, 100_000, 1024, 25_000},
		{Chat, `{"max_tokens":32000}`, 1024, 100, 1024, 1024},
		{Chat, `{"max_tokens":2000}`, 1024, 100_000, 1024, 2000},
		{Chat, `{}`, 1024, 100_000, 1024, 25_000},
		{Chat, `{}`, 0, 100_000, 1024, 1024},
		{Chat, `{"max_tokens":32000}`, 0, 100, 32_000, 32_000},
		{Embeddings, `{}`, 1024, 100_000, 0, 0},
		{Responses, `{"max_output_tokens":32000,"background":true}`, 1024, 100, 32_000, 32_000},
		{Responses, `{"max_output_tokens":32000,"background":"true"}`, 1024, 100, 32_000, 32_000},
		{Responses, `{"max_output_tokens":32000,"background":false,"Background":true}`, 1024, 100, 32_000, 32_000},
		{Responses, `{"max_output_tokens":32000,"background":false}`, 1024, 100, 1024, 1024},
	} {
		c, _, err := ReadCall(row.route, []byte(row.request))
		if err != nil {
			t.Fatal(err)
		}
		if row.limit > 0 {
			c.CapOutput(row.limit)
		}
		got := relay(c, false, true, `{"text":"`, strings.Repeat("a", row.size-11), `"}`)
		if c.Estimate.Output != row.reserved || got.used != (Tokens{c.Estimate.Input, 0, row.costs}) {
			t.Errorf("%+v: reserved %d, and used %v", row, c.Estimate.Output, got.used)
		}
	}
}

func TestABackgroundStreamKeepsItsEstimate(t *testing.T) {
	c, _, err := ReadCall(Responses, []byte(`{"max_output_tokens":100,"background":true,"stream":true}`))
	if err != nil {
		t.Fatal(err)
	}
	const created, word = `{"type":"response.created","response":{"id":"resp_1","usage":null}}`, `{"delta":"a"}`
	const usage = `"response":{"usage":{"input_tokens":3,"output_tokens":4}}}`
	for name, row := range map[string]struct {
		events []string
		want   Tokens
	}{
		"left after the id":  {[]string{created}, c.Estimate},
		"left after a word":  {[]string{created, word}, c.Estimate},
		"left much later":    {slices.Repeat([]string{word}, 120), Tokens{c.Estimate.Input, 0, 120}},
		"left before the id": {nil, Tokens{Input: c.Estimate.Input}},
		"early usage":        {[]string{`{"type":"response.in_progress",` + usage}, c.Estimate},
		"an error later":     {[]string{created, `{"type":"error","message":"x"}`}, Tokens{}},
		"completed":          {[]string{created, word, `{"type":"response.completed",` + usage}, Tokens{3, 0, 4}},
		"incomplete":         {[]string{created, word, `{"type":"response.incomplete",` + usage}, Tokens{3, 0, 4}},
		"failed":             {[]string{created, word, `{"type":"response.failed",` + usage}, Tokens{3, 0, 4}},
		"no usage":           {[]string{created, word, `{"type":"response.completed"}`}, Tokens{c.Estimate.Input, 0, 1}},
	} {
		var events []string
		for _, event := range row.events {
			events = append(events, "data: "+event+"\n\n")
		}
		if got := relay(c, true, false, events...); got.used != row.want || got.known != (row.want != c.Estimate) {
			t.Errorf("%s: got %v, %v, want %v", name, got.used, got.known, row.want)
		}
	}
}

func TestAnEndlessEventTakesBoundedMemory(t *testing.T) {
	for _, filler := range []string{"a", `"`, "{", "\ndata:"} {
		m, piece := NewMeter(hiding, true), []byte(strings.Repeat(filler, 1000))
		m.Feed([]byte(`data: {"usage":{`), false)
		for range 200 {
			m.Feed(piece, false)
		}
		if size := cap(m.out) + cap(m.value.usage); size > 2*(maxHeld+maxUsage) {
			t.Errorf("%q: the meter holds %d bytes", filler, size)
		}
	}
}

// How a response is split changes neither its cost nor the bytes that are relayed.
func FuzzMeter(f *testing.F) {
	for name := range recordings {
		f.Add(recorded(f, name), strings.HasSuffix(name, ".sse"))
	}
	f.Add("data:{\"delta\":\"\\\"\"}\r\n\r\ndata:{\"usage\":{\"input_tokens\":-1}}\r\r", true)
	f.Fuzz(func(t *testing.T, text string, isStream bool) {
		whole, split := relay(hiding, isStream, true, text), relay(hiding, isStream, true, append(strings.Split(text, ""), "")...)
		if u := whole.used; whole != split || min(u.Input, u.Cached, u.Output) < 0 || max(u.Input, u.Cached, u.Output) > maxTokens {
			t.Errorf("whole: %v, split: %v", whole, split)
		}
		if !strings.Contains(text, "u") && whole.relayed != text {
			t.Errorf("relayed %q of a response without usage", whole.relayed)
		}
	})
}

func BenchmarkEvent(b *testing.B) {
	m, event := NewMeter(hiding, true), []byte(strings.SplitAfter(recorded(b, "chat.sse"), "\n\n")[1])
	for b.Loop() {
		m.Feed(event, false)
	}
}

func TestTextThatIsNotRelayedIsNoUnknownOutput(t *testing.T) {
	m := NewMeter(Call{Estimate: Tokens{Input: 50}}, true)
	m.Feed([]byte(`data: {"type":"response.output_text.done"}`+"\n\n"), false)
	m.ClientLeft()
	m.Feed([]byte(`data: {"type":"response.output_item.done","item":{"text":"Hi"}}`+"\n\ndata: [DONE]\n\n"), true)
	if got, _ := m.Used(); got != (Tokens{Input: 50}) {
		t.Errorf("got %v, want only the input", got)
	}
}
