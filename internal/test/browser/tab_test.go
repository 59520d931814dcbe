//go:build slow

package browser

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"
)

// A tab is a window with cookies, cache and connections of its own. Its methods end the test on an error.
type tab struct {
	t       *testing.T
	origin  string // the only one that its pages may ask
	session string

	mu       sync.Mutex // guards the rest
	problems []string
	bytes    int             // of the page's answers, without streams
	beats    int             // that the page has got
	requests map[string]bool // those that run, by id; true for a stream
}

// newTab opens an empty tab. Problems that nobody has taken when the test ends make it fail.
func newTab(t *testing.T, origin string) *tab {
	t.Helper()
	b := &tab{t: t, origin: origin, requests: map[string]bool{}}
	var made struct{ BrowserContextID, TargetID, SessionID string }
	b.must(shared.call("", "Target.createBrowserContext", nil, &made))
	t.Cleanup(func() {
		b.wantNoProblems("at the end")
		b.must(shared.call("", "Target.disposeBrowserContext", object{"browserContextId": made.BrowserContextID}, nil))
	})
	b.must(shared.call("", "Target.createTarget", object{"url": "about:blank", "browserContextId": made.BrowserContextID}, &made))
	b.must(shared.call("", "Target.attachToTarget", object{"targetId": made.TargetID, "flatten": true}, &made))
	b.session = made.SessionID
	shared.listen(b.session, b.note)
	for _, domain := range []string{"Runtime", "Log", "Network"} {
		b.do(domain+".enable", nil)
	}
	b.do("Emulation.setFocusEmulationEnabled", object{"enabled": true}) // the windows of other tests do not take it
	b.resize(wide)
	return b
}

// note records an event.
func (b *tab) note(m message) {
	var p struct {
		Type, RequestID, EventName string
		EncodedDataLength          float64
		Request                    struct{ URL string }
		Entry                      struct{ Level, Text, URL string }
	}
	_ = json.Unmarshal(m.Params, &p) // other events may use these names for other types
	b.mu.Lock()
	defer b.mu.Unlock()
	switch m.Method {
	case "Runtime.exceptionThrown":
		b.problems = append(b.problems, "exception: "+string(m.Params))
	case "Runtime.consoleAPICalled":
		b.problems = append(b.problems, "console: "+string(m.Params))
	case "Log.entryAdded": // failed requests, and what the content policy refuses
		if p.Entry.Level == "error" || p.Entry.Level == "warning" {
			b.problems = append(b.problems, "log: "+p.Entry.Text+" "+p.Entry.URL)
		}
	case "Network.requestWillBeSent":
		if p.Type == "Document" { // the requests of the page before end without an event
			b.bytes, b.beats = 0, 0
			clear(b.requests)
		}
		b.requests[p.RequestID] = p.Type == "EventSource"
		if !strings.HasPrefix(p.Request.URL, b.origin+"/") && !strings.HasPrefix(p.Request.URL, "data:") {
			b.problems = append(b.problems, "request beyond the node: "+p.Request.URL)
		}
	case "Network.loadingFinished", "Network.loadingFailed":
		if stream, known := b.requests[p.RequestID]; known && !stream {
			b.bytes += int(p.EncodedDataLength)
		}
		delete(b.requests, p.RequestID)
	case "Network.eventSourceMessageReceived":
		if p.EventName == "beat" {
			b.beats++
		}
	}
}

// takeProblems returns the problems since the last call.
func (b *tab) takeProblems() (problems []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	problems, b.problems = b.problems, nil
	return problems
}

// wantNoProblems fails for each problem that contains none of expected.
func (b *tab) wantNoProblems(where string, expected ...string) {
	b.t.Helper()
problems:
	for _, problem := range b.takeProblems() {
		for _, text := range expected {
			if strings.Contains(problem, text) {
				continue problems
			}
		}
		b.t.Errorf("%s: %s", where, problem)
	}
}

// A traffic is what a tab has on the network.
type traffic struct{ bytes, beats, streams, others int }

func (b *tab) traffic() traffic {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := traffic{bytes: b.bytes, beats: b.beats}
	for _, stream := range b.requests {
		if stream {
			now.streams++
		} else {
			now.others++
		}
	}
	return now
}

func (b *tab) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

func (b *tab) do(method string, params object) {
	b.t.Helper()
	b.must(shared.call(b.session, method, params, nil))
}

// try evaluates an expression in the page.
func (b *tab) try(expression string, value any) error {
	var answer struct {
		Result           struct{ Value json.RawMessage }
		ExceptionDetails *struct{ Exception struct{ Description string } }
	}
	if err := shared.call(b.session, "Runtime.evaluate", object{"expression": expression, "returnByValue": true}, &answer); err != nil {
		return err
	}
	if answer.ExceptionDetails != nil {
		return errors.New(answer.ExceptionDetails.Exception.Description)
	}
	if value == nil {
		return nil
	}
	return json.Unmarshal(answer.Result.Value, value)
}

func (b *tab) run(statements string) {
	b.t.Helper()
	b.must(b.try("{"+statements+"}; 0", nil))
}

func eval[T any](b *tab, expression string) (value T) {
	b.t.Helper()
	b.must(b.try(expression, &value))
	return value
}

// until waits for a condition.
func (b *tab) until(what string, holds func() bool) {
	b.t.Helper()
	for end := time.Now().Add(patience); !holds(); time.Sleep(25 * time.Millisecond) {
		if time.Now().After(end) {
			b.t.Fatalf("waited in vain for %s at %s", what, b.shown())
		}
	}
}

// shown describes the page for the message of a failure.
func (b *tab) shown() string {
	b.t.Helper()
	return eval[string](b, `location.href + "\n" + document.body.innerText.replace(/\s+/g, " ").slice(0, 2000)`)
}

// wait waits until an expression is true. An error counts as false, since the page may be changing.
func (b *tab) wait(expression string) {
	b.t.Helper()
	b.until(expression, func() (holds bool) { return b.try("Boolean("+expression+")", &holds) == nil && holds })
}

// want fails unless an expression is true.
func (b *tab) want(expression string) {
	b.t.Helper()
	if !eval[bool](b, "Boolean("+expression+")") {
		b.t.Errorf("%s is false at %s", expression, b.shown())
	}
}

// waitBeats waits until the stream has brought n more rounds.
func (b *tab) waitBeats(n int) {
	b.t.Helper()
	n += b.traffic().beats
	b.until("the stream's beat", func() bool { return b.traffic().beats >= n })
}

// leave does something that loads another page, and waits for that.
func (b *tab) leave(by func()) {
	b.t.Helper()
	b.run("window.left = true")
	by()
	b.wait(`!window.left && document.readyState === "complete"`)
	b.wait(`!document.querySelector("[autofocus]") || document.activeElement !== document.body || location.hash`)
}

// open loads a path of the origin.
func (b *tab) open(path string) {
	b.t.Helper()
	b.leave(func() {
		var answer struct{ ErrorText string }
		if b.must(shared.call(b.session, "Page.navigate", object{"url": b.origin + path}, &answer)); answer.ErrorText != "" {
			b.t.Fatalf("%s is no page: %s; a link to a file needs the attribute type", path, answer.ErrorText)
		}
	})
}

// The widths of windows, in CSS pixels.
const wide, narrow = 1280, 320

func (b *tab) resize(width int) {
	b.t.Helper()
	b.do("Emulation.setDeviceMetricsOverride", object{"width": width, "height": 800, "deviceScaleFactor": 1, "mobile": false})
}

// marked returns the selector of the elements that have a name for tests.
func marked(name string) string { return "[data-test=" + name + "]" }

// one returns an expression for the first element of a selector.
func one(selector string) string { return fmt.Sprintf("document.querySelector(%q)", selector) }

// shows returns an expression that is true if an element of a selector contains a text.
func shows(selector, text string) string {
	return fmt.Sprintf("[...document.querySelectorAll(%q)].some((e) => e.textContent.includes(%q))", selector, text)
}

// A key is one of the keyboard.
type key struct {
	name, text      string
	code, modifiers int
}

var (
	tabKey    = key{name: "Tab", code: 9}
	enterKey  = key{name: "Enter", text: "\r", code: 13}
	selectAll = key{name: "a", code: 'A', modifiers: 2} // with Ctrl
)

func (b *tab) press(k key) {
	b.t.Helper()
	event := object{"type": "keyDown", "key": k.name, "text": k.text, "windowsVirtualKeyCode": k.code, "modifiers": k.modifiers}
	b.do("Input.dispatchKeyEvent", event)
	event["type"] = "keyUp"
	b.do("Input.dispatchKeyEvent", event)
}

func (b *tab) write(text string) {
	b.t.Helper()
	for _, r := range text {
		if r == '\n' {
			b.press(enterKey)
		} else {
			b.press(key{name: string(r), text: string(r)})
		}
	}
}

// tabTo presses Tab until an element of a selector has the focus.
func (b *tab) tabTo(selector string) {
	b.t.Helper()
	for range 150 {
		if eval[bool](b, fmt.Sprintf("document.activeElement.matches(%q)", selector)) {
			return
		}
		b.press(tabKey)
	}
	b.t.Fatalf("Tab does not reach %s at %s", selector, b.shown())
}

// follow uses a link or a button by keyboard, and waits for the next page.
func (b *tab) follow(selector string) {
	b.t.Helper()
	b.tabTo(selector)
	b.leave(func() { b.press(enterKey) })
}

// click clicks the first element of a selector with the mouse.
func (b *tab) click(selector string) {
	b.t.Helper()
	b.run(one(selector) + `.scrollIntoView({block: "center"})`)
	box := eval[struct{ X, Y, Width, Height float64 }](b, one(selector)+".getClientRects()[0].toJSON()")
	for _, what := range []string{"mousePressed", "mouseReleased"} {
		b.do("Input.dispatchMouseEvent", object{"type": what, "x": box.X + box.Width/2, "y": box.Y + box.Height/2, "button": "left", "clickCount": 1})
	}
}
