package resp

import (
	"bytes"
	"fmt"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
	"unsafe"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/attribute/envoyattr"
	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/urlpath"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy"
)

// A command answers or notes what a client sent. args begins with its name.
type command struct {
	arity int // arguments with the name; -n is at least n, as in COMMAND
	key   int // place of the key, 0 for none
	run   func(c *connection, p *pipeline, args [][]byte)
}

// commands are by their name in upper case.
var commands map[string]command

func init() { // COMMAND refers to the map
	commands = map[string]command{
		"CL.THROTTLE": {-5, 1, throttle},
		"WEIR.CHECK":  {-3, 0, check},
		"MULTI":       {1, 0, multi},
		"EXEC":        {1, 0, exec},
		"DISCARD":     {1, 0, discard},
		"PING":        {-1, 0, ping},
		"ECHO":        {2, 0, ping},
		"INFO":        {-1, 0, info},
		"HELLO":       {-1, 0, hello},
		"AUTH":        {-2, 0, authenticate},
		"CLIENT":      {-2, 0, client},
		"SELECT":      {2, 0, selectDB},
		"COMMAND":     {-1, 0, describe},
		"QUIT":        {-1, 0, func(c *connection, p *pipeline, _ [][]byte) { c.quit = true; p.say("+OK\r\n") }},
	}
}

// commandNames are in the order in which errors name them.
const commandNames = "CL.THROTTLE, WEIR.CHECK, MULTI, EXEC, DISCARD, " +
	"PING, ECHO, INFO, HELLO, AUTH, CLIENT, SELECT, COMMAND and QUIT"

// run answers one command, or notes what it asks.
func (c *connection) run(p *pipeline, args [][]byte) {
	name := strings.ToUpper(view(args[0][:min(len(args[0]), 32)]))
	if name == "POST" || name == "HOST:" { // a browser's request: what follows would be read as commands
		c.quit = true
		return
	}
	cmd, ok := commands[name]
	switch {
	case !ok:
		c.transaction.abort()
		p.fail(fmt.Sprintf("unknown command %.64q: there are %s", args[0], commandNames))
	case !c.admit(p, name):
		c.transaction.abort()
	case cmd.arity > 0 && len(args) != cmd.arity || len(args) < -cmd.arity:
		c.transaction.abort()
		p.fail("wrong number of arguments for '" + strings.ToLower(name) + "' command")
	case c.transaction.open && name != "MULTI" && name != "EXEC" && name != "DISCARD" && name != "QUIT":
		c.transaction.queue(p, args)
	case c.overloaded && (name == "CL.THROTTLE" || name == "WEIR.CHECK"):
		p.say("-ERR overloaded: retry in 100 ms\r\n")
	default:
		cmd.run(c, p, args)
	}
}

// say notes a reply that is ready.
func (p *pipeline) say(text string) {
	from := len(p.text)
	p.text = append(p.text, text...)
	p.replies = append(p.replies, reply{-1, from, len(p.text)})
}

func (p *pipeline) fail(message string) { p.say(string(appendError(nil, message))) }

// ask notes a request whose verdict is the reply.
func (p *pipeline) ask(r limiter.Request, hits int64) {
	switch {
	case hits == 0:
		r.NoHits = true
	case hits < 0:
		r.Hits, r.Intent = -hits, bucket.Return
	default:
		r.Hits = hits
	}
	p.replies = append(p.replies, reply{request: len(p.batch.Requests)})
	p.batch.Requests = append(p.batch.Requests, r)
}

// throttleNumbers are the arguments of CL.THROTTLE after the key.
var throttleNumbers = [...]struct {
	name        string
	least, most int64
}{
	{"max_burst", 0, bucket.MaxCount - 1},
	{"count", 1, bucket.MaxCount},
	{"period", 1, int64(bucket.MaxPeriod / time.Second)},
	{"quantity", -bounds.MaxHits, bounds.MaxHits},
}

// throttle is CL.THROTTLE key max_burst count period [quantity].
func throttle(c *connection, p *pipeline, args [][]byte) {
	if _, ok := c.confine(p, c.server.cfg.Domain); !ok {
		return
	}
	if len(args) > 6 {
		p.fail("wrong number of arguments for 'cl.throttle' command: give key, max_burst, count, period and perhaps quantity")
		return
	}
	numbers := [...]int64{0, 0, 0, 1}
	for i, a := range args[2:] {
		n, err := strconv.Atoi(view(a))
		if want := &throttleNumbers[i]; err != nil || int64(n) < want.least || int64(n) > want.most {
			p.fail(fmt.Sprintf("%s: %.32q is not a whole number from %d to %d", want.name, a, want.least, want.most))
			return
		}
		numbers[i] = int64(n)
	}
	p.of = append(p.of, len(p.batch.Requests))
	p.inlines = append(p.inlines, limiter.Inline{Name: "cl.throttle", Key: view(args[1]), Limit: bucket.Limit{
		Algorithm: bucket.TokenBucket, Burst: numbers[0] + 1, Count: numbers[1], Period: time.Duration(numbers[2]) * time.Second,
	}})
	p.ask(limiter.Request{Domain: c.server.cfg.Domain}, numbers[3])
}

// check is WEIR.CHECK domain hits name value ….
func check(c *connection, p *pipeline, args [][]byte) {
	domain, ok := c.confine(p, view(args[1]))
	if !ok {
		return
	}
	hits, err := strconv.ParseInt(view(args[2]), 10, 64)
	switch {
	case err != nil || hits < -bounds.MaxHits || hits > bounds.MaxHits:
		p.fail(fmt.Sprintf("hits: %.32q is not a whole number from %d to %d", args[2], int64(-bounds.MaxHits), int64(bounds.MaxHits)))
		return
	case len(args)%2 == 0:
		p.fail(fmt.Sprintf("attribute %.64q has no value: give WEIR.CHECK domain hits name value …", args[len(args)-1]))
		return
	case (len(args)-3)/2 > bounds.MaxAttributes:
		p.fail(fmt.Sprintf("%d attributes are too many: give at most %d", (len(args)-3)/2, bounds.MaxAttributes))
		return
	}
	attributes := make([]policy.Attribute, 0, len(args)/2)
	for i := 3; i < len(args); i += 2 {
		// The caller's own clients choose the values, and an error would be a way around the limit.
		name, value := view(args[i]), view(args[i+1])
		if name == ":path" && c.refuse(p, urlpath.SegmentRefusal(value)) {
			return
		}
		if name == httpattr.NamePath {
			value = httpattr.PathValue(value) // policies of its prefix still apply
		}
		attributes = append(attributes, policy.Attribute{Key: name, Value: envoyattr.Value(name, value)})
	}
	attributes, cause := withRawPath(withPath(attributes, args[3:]), args[3:])
	if c.refuse(p, cause) {
		return
	}
	p.ask(limiter.Request{Domain: domain, Attributes: withEnds(attributes, args[3:])}, hits)
}

// withRawPath adds the path of :path as it was written, if routers read it in several ways. It returns a cause if the
// check cannot be counted under each reading.
func withRawPath(attributes []policy.Attribute, pairs [][]byte) ([]policy.Attribute, urlpath.Cause) {
	at := slices.IndexFunc(attributes, func(a policy.Attribute) bool { return a.Key == ":path" })
	if at < 0 {
		return attributes, ""
	}
	target := view(pairs[2*at+1])
	if pathAdded := len(attributes) > len(pairs)/2; !pathAdded {
		return attributes, urlpath.RefusalWithoutReadings(target)
	}
	raw, cause := urlpath.Raw(target)
	switch {
	case raw == "":
		return attributes, cause
	case len(attributes) == bounds.MaxAttributes:
		return attributes, urlpath.NoRoom
	}
	return append(attributes, policy.Attribute{Key: urlpath.RawAttribute, Value: httpattr.PathValue(raw)}), ""
}

// refuse denies a check for a cause and logs it. It reports false, and does nothing, if the cause is "".
func (c *connection) refuse(p *pipeline, cause urlpath.Cause) bool {
	if cause == "" {
		return false
	}
	c.server.log.Warn("a WEIR.CHECK was refused", "cause", string(cause), condition.Repeats)
	p.say(refusedWithoutLimit)
	return true
}

// withPath adds the attribute path for a request target that was sent as :path, as Envoy's calls have it.
func withPath(attributes []policy.Attribute, pairs [][]byte) []policy.Attribute {
	at := func(name string) int {
		return slices.IndexFunc(attributes, func(a policy.Attribute) bool { return a.Key == name })
	}
	if i := at(":path"); i >= 0 && at(httpattr.NamePath) < 0 && len(attributes) < bounds.MaxAttributes {
		if path, _ := httpattr.Path(view(pairs[2*i+1])); path != "" {
			return append(attributes, policy.Attribute{Key: httpattr.NamePath, Value: path})
		}
	}
	return attributes
}

// withEnds adds what globs need of the values that count by their hash, as far as there is room.
func withEnds(attributes []policy.Attribute, pairs [][]byte) []policy.Attribute {
	add := func(name, value string) {
		has := slices.ContainsFunc(attributes, func(a policy.Attribute) bool { return a.Key == name })
		if !has && len(attributes) < bounds.MaxAttributes {
			attributes = append(attributes, policy.Attribute{Key: name, Value: value})
		}
	}
	pathAdded := len(attributes) > len(pairs)/2
	for i := 0; i < len(pairs); i += 2 {
		attribute, text := view(pairs[i]), view(pairs[i+1])
		if name, value, ok := httpattr.Ends(attribute, text); ok {
			add(name, value)
		}
		if pathAdded && attribute == ":path" {
			for name, value := range (httpattr.Request{Target: text}).Ends() {
				add(name, value)
			}
			raw, _ := urlpath.Raw(text) // withRawPath has refused a target with a cause
			if name, value, ok := httpattr.Ends(urlpath.RawAttribute, raw); ok {
				add(name, value)
			}
		}
	}
	return attributes
}

func ping(_ *connection, p *pipeline, args [][]byte) {
	switch len(args) {
	case 1:
		p.say("+PONG\r\n")
	case 2:
		p.say(string(appendBulk(nil, string(args[1]))))
	default:
		p.fail("wrong number of arguments for 'ping' command")
	}
}

// version is that of the program.
var version = sync.OnceValue(func() string {
	if info, ok := debug.ReadBuildInfo(); ok && info.Main.Version != "" {
		return info.Main.Version
	}
	return "unknown"
})

// info is INFO [section …] with the fields that client libraries read when they connect. They choose
// their commands by redis_version: 6.0.0 is the first with HELLO.
func info(_ *connection, p *pipeline, args [][]byte) {
	asked := func(section string) bool {
		return slices.ContainsFunc(args[1:], func(a []byte) bool { return strings.EqualFold(view(a), section) })
	}
	all := len(args) == 1 || asked("default") || asked("all") || asked("everything")
	var sections []string
	for _, s := range [...]struct{ name, fields string }{
		{"Server", "redis_version:6.0.0\r\nredis_mode:standalone\r\nweir_version:" + version()},
		{"Persistence", "loading:0"},
		{"Replication", "role:master\r\nconnected_slaves:0"},
		{"Cluster", "cluster_enabled:0"},
	} {
		if all || asked(s.name) {
			sections = append(sections, "# "+s.name+"\r\n"+s.fields+"\r\n")
		}
	}
	p.say(string(appendBulk(nil, strings.Join(sections, "\r\n"))))
}

// hello is HELLO [2|3 [AUTH name key] [SETNAME name]]. The replies to all other commands are the same in
// both versions of the protocol.
func hello(c *connection, p *pipeline, args [][]byte) {
	proto := "2"
	if len(args) > 1 {
		if proto = string(args[1]); proto != "2" && proto != "3" {
			p.say("-NOPROTO unsupported protocol version\r\n")
			return
		}
	}
	for i, on := 2, c.server.cfg.Guard.On(); i < len(args); i += 2 {
		switch {
		case bytes.EqualFold(args[i], []byte("SETNAME")) && i+1 < len(args):
			c.setName(args[i+1])
		case !on:
			p.fail(fmt.Sprintf("HELLO does not take %.32q here: no password is set, give HELLO %s, or HELLO %s SETNAME name", args[i], proto, proto))
			return
		case !bytes.EqualFold(args[i], []byte("AUTH")) || i+2 >= len(args):
			p.fail(fmt.Sprintf("HELLO does not take these arguments: give HELLO %s AUTH default KEY", proto))
			return
		case !c.logIn(p, "RESP HELLO", args[i+2]):
			return
		default:
			i++
		}
	}
	b := []byte("*12\r\n")
	if proto == "3" {
		b = []byte("%6\r\n")
	}
	for _, field := range [...][2]string{{"server", "weir"}, {"version", version()}, {"mode", "standalone"}, {"role", "master"}} {
		b = appendBulk(appendBulk(b, field[0]), field[1])
	}
	b = append(appendBulk(b, "proto"), ":"+proto+"\r\n"...)
	b = append(appendBulk(b, "modules"), "*0\r\n"...)
	p.say(string(b))
}

func (c *connection) setName(name []byte) { c.name = string(name[:min(len(name), bounds.MaxName)]) }

// client is CLIENT with what client libraries send when they connect.
func client(c *connection, p *pipeline, args [][]byte) {
	switch sub := strings.ToUpper(string(args[1][:min(len(args[1]), 32)])); {
	case sub == "SETNAME" && len(args) == 3:
		c.setName(args[2])
		p.say("+OK\r\n")
	case sub == "GETNAME" && len(args) == 2:
		p.say(string(appendBulk(nil, c.name)))
	case sub == "SETINFO" && len(args) == 4: // the name of a library, which nothing here shows
		p.say("+OK\r\n")
	default:
		p.fail(fmt.Sprintf("CLIENT %.32q is not known: there are SETNAME, GETNAME and SETINFO", args[1]))
	}
}

func selectDB(_ *connection, p *pipeline, args [][]byte) {
	if string(args[1]) != "0" {
		p.fail("DB index is out of range: there is 0 alone")
		return
	}
	p.say("+OK\r\n")
}

// describe answers COMMAND, which tells clients where the keys of commands are, and COMMAND COUNT.
// The answer to COMMAND DOCS, which redis-cli sends, is an empty list.
func describe(_ *connection, p *pipeline, args [][]byte) {
	switch {
	case len(args) == 1:
		b := fmt.Appendf(nil, "*%d\r\n", len(commands))
		for name, cmd := range commands {
			b = appendBulk(append(b, "*6\r\n"...), strings.ToLower(name))
			b = fmt.Appendf(b, ":%d\r\n*0\r\n:%d\r\n:%d\r\n:%d\r\n", cmd.arity, cmd.key, cmd.key, min(cmd.key, 1))
		}
		p.say(string(b))
	case bytes.EqualFold(args[1], []byte("COUNT")):
		p.say(fmt.Sprintf(":%d\r\n", len(commands)))
	case bytes.EqualFold(args[1], []byte("DOCS")):
		p.say("*0\r\n")
	default:
		p.fail(fmt.Sprintf("COMMAND %.32q is not known: there are COUNT and DOCS", args[1]))
	}
}

// view returns a string of the bytes of b, which must not change while it lives.
func view(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }
