//go:build slow

package browser

import (
	"bufio"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/process"
	_ "github.com/weir-io/weir/internal/test/testenv"
)

var enabled = flag.Bool("browser", false, "run the tests that need Chromium")

// patience bounds every wait. Only a test that fails uses it up.
const patience = 90 * time.Second

// shared is the browser of all tests, or nil if they skip for the reason in whyNot.
var (
	shared *chromium
	whyNot string
)

func TestMain(m *testing.M) {
	flag.Parse()
	program, err := exec.LookPath("chromium")
	switch {
	case !*enabled:
		whyNot = "needs a browser and about a minute: run make browser"
	case err != nil:
		whyNot = "chromium is not installed: apt-get install chromium"
	default:
		if shared, err = startChromium(program); err != nil {
			fmt.Fprintln(os.Stderr, "start chromium:", err)
			os.Exit(1)
		}
		defer shared.stop()
	}
	m.Run()
}

// inBrowser begins every test.
func inBrowser(t *testing.T) {
	t.Helper()
	if shared == nil {
		t.Skip(whyNot)
	}
	t.Parallel()
}

// An object is the parameters of a command.
type object = map[string]any

// A message is the answer to the command of its ID, or else an event.
type message struct {
	ID        int
	SessionID string
	Method    string
	Params    json.RawMessage
	Result    json.RawMessage
	Error     *struct{ Message string }
}

// A chromium is a browser process. It reads commands from descriptor 3 and writes messages to descriptor 4, both
// as JSON that ends in a zero byte. It exits when descriptor 3 is closed, and so does not outlive the tests.
type chromium struct {
	process  *process.Process
	profile  string
	commands *os.File
	ended    chan struct{} // closed by read

	mu        sync.Mutex // guards the rest
	lastID    int
	answers   map[int]chan message
	listeners map[string]func(message) // by session
}

func startChromium(program string) (*chromium, error) {
	profile, err := os.MkdirTemp("", "weir-browser")
	theirIn, commands, errIn := os.Pipe()
	messages, theirOut, errOut := os.Pipe()
	if err := errors.Join(err, errIn, errOut); err != nil {
		return nil, err
	}
	// The sandbox does not start as root, and the browser gets only the pages of the tests: only localhost resolves.
	cmd := exec.Command(program, "--headless=new", "--remote-debugging-pipe", "--user-data-dir="+profile, "--no-sandbox",
		"--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost", "--no-proxy-server", "--disable-background-networking",
		"--disable-component-update", "--disable-extensions", "--disable-sync", "--no-first-run", "--no-startup-window",
		"--disable-gpu", "--disable-dev-shm-usage", "--disable-crash-reporter", "--password-store=basic",
		"--disable-smooth-scrolling")
	cmd.ExtraFiles = []*os.File{theirIn, theirOut}
	p, err := process.Start(cmd, filepath.Join(profile, "output.log"))
	if err := errors.Join(err, theirIn.Close(), theirOut.Close()); err != nil {
		return nil, err
	}
	c := &chromium{
		process: p, profile: profile, commands: commands, ended: make(chan struct{}),
		answers: map[int]chan message{}, listeners: map[string]func(message){},
	}
	go c.read(messages)
	if err := c.call("", "Browser.getVersion", nil, nil); err != nil {
		defer c.stop()
		return nil, fmt.Errorf("%w\n%s", err, p.Logged())
	}
	return c, nil
}

func (c *chromium) stop() {
	_ = c.commands.Close()                    // the browser is killed if it does not notice
	_ = c.process.KillAfter(10 * time.Second) // its exit code says nothing about weir
	_ = os.RemoveAll(c.profile)               // it is a temporary folder
}

// read hands out messages until the browser has ended.
func (c *chromium) read(pipe *os.File) {
	defer close(c.ended)
	for in := bufio.NewReader(pipe); ; {
		var m message
		text, err := in.ReadBytes(0)
		if err != nil || json.Unmarshal(text[:len(text)-1], &m) != nil {
			return
		}
		c.mu.Lock()
		answer, listener := c.answers[m.ID], c.listeners[m.SessionID]
		delete(c.answers, m.ID)
		c.mu.Unlock()
		if answer != nil {
			answer <- m
		} else if listener != nil {
			listener(m)
		}
	}
}

// listen has f called with the events of a session. f must not wait for the browser.
func (c *chromium) listen(session string, f func(message)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.listeners[session] = f
}

// call sends a command to a session, or with "" to the browser, and decodes its answer unless result is nil.
func (c *chromium) call(session, method string, params object, result any) error {
	answer := make(chan message, 1)
	c.mu.Lock()
	c.lastID++
	id := c.lastID
	c.answers[id] = answer
	c.mu.Unlock()
	text, err := json.Marshal(struct {
		ID      int    `json:"id"`
		Session string `json:"sessionId,omitempty"`
		Method  string `json:"method"`
		Params  object `json:"params,omitempty"`
	}{id, session, method, params})
	if err == nil {
		_, err = c.commands.Write(append(text, 0))
	}
	if err != nil {
		return fmt.Errorf("%s: %w", method, err)
	}
	select {
	case <-c.ended:
		return fmt.Errorf("%s: the browser has ended", method)
	case <-time.After(patience):
		return fmt.Errorf("%s: no answer in %v", method, patience)
	case m := <-answer:
		if m.Error != nil {
			return fmt.Errorf("%s: %s", method, m.Error.Message)
		}
		if result == nil {
			return nil
		}
		return json.Unmarshal(m.Result, result)
	}
}
