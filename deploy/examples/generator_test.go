//go:build slow && unix

package examples

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
)

// A spelling is one way to write a request. In its fields, <key> and <decoy> stand for two keys that no other request has.
type spelling struct{ method, target, host, fields string }

const keyField = "X-Api-Key: <key>"

// The usual spellings of the requests for the four handlers.
var (
	home     = spelling{"GET", "/", "a", keyField}
	orders   = spelling{"GET", "/v1/orders", "a", keyField}
	login    = spelling{"POST", "/login", "a", keyField}
	export   = spelling{"GET", "/projects/7/export", "a", keyField}
	handlers = map[string]spelling{"home": home, "orders": orders, "login": login, "export": export}
)

func (s spelling) String() string {
	return fmt.Sprintf("%s %s HTTP/1.1\r\nHost: %s\r\n%s\r\nContent-Length: 0\r\n\r\n", s.method, s.target, s.host, s.fields)
}

// generate returns n different spellings. Those of a smaller n are the first of them.
func generate(seed uint64, n int) (all []spelling) {
	seen := map[spelling]bool{}
	add := func(some ...spelling) {
		for _, s := range some {
			if !seen[s] {
				seen[s], all = true, append(all, s)
			}
		}
	}
	g := generator{rand.New(rand.NewPCG(seed, 0))}
	add(home, orders, login, export)
	for _, target := range []string{ // ordinary clients send the first four
		"//v1/orders", "/projects/CORP%5Cann/export", "/projects/acme%2Fshop/export", "//projects/a%2fb/export",
		"//x/projects/a%2Fb/export", "/projects%5C7/export", "/projects/a%2Fb%5Cc/export", "/projects/7/export%0a",
	} {
		add(spelling{"GET", target, "a", keyField})
	}
	add(sharedSpellings(orders)...)
	add(segmentSpellings()...)
	for _, b := range []byte(`/\;.#*_`) { // a short run has only these bytes, and some random spellings
		add(withByte(b)...)
	}
	for len(all) < 1000 {
		add(g.next())
	}
	for _, b := range g.Perm(256) {
		add(withByte(byte(b))...)
	}
	for len(all) < n {
		add(g.next())
	}
	return all[:n]
}

// sharedSpellings returns the targets of the SDKs' table of cases, with the path of s in place of their limited paths.
func sharedSpellings(s spelling) (all []spelling) {
	var cases map[string][]struct{ Get string }
	if err := json.Unmarshal(must(os.ReadFile("../../sdk/test/cases.json")), &cases); err != nil {
		panic(err)
	}
	limited := regexp.MustCompile(`/(closed|two|health)\b`)
	for _, name := range slices.Sorted(maps.Keys(cases)) {
		for _, step := range cases[name] {
			if limited.MatchString(step.Get) {
				all = append(all, spelling{s.method, limited.ReplaceAllString(step.Get, s.target), s.host, s.fields})
			}
		}
	}
	return all
}

// withByte puts a byte at each boundary, and in the place of each separator. In a target, it also escapes the byte.
func withByte(b byte) (all []spelling) {
	raw := string([]byte{b})
	fill := strings.NewReplacer("@", raw).Replace
	for _, line := range []string{
		"GET @/v1/orders", "GET /@v1/orders", "GET /v1@/orders", "GET /v1/@orders", "GET /v1/orders@", "GET /v1@orders",
		"GET @v1/orders", "POST /login@", "GET /@", "GET /projects/7@7/export",
	} {
		method, target, _ := strings.Cut(line, " ")
		escaped := strings.ReplaceAll(target, "@", fmt.Sprintf("%%%02X", b))
		all = append(all, spelling{method, fill(target), "a", keyField}, spelling{method, escaped, "a", keyField})
	}
	for _, method := range []string{"@POST", "POST@"} {
		all = append(all, spelling{fill(method), login.target, "a", keyField})
	}
	for _, field := range []string{
		"@" + keyField, "X@Api-Key: <key>", "X-Api@Key: <key>", "X-Api-Key@: <key>", "X-Api-Key:@<key>", keyField + "@",
	} {
		all = append(all, spelling{orders.method, orders.target, "a", fill(field)})
	}
	return all
}

// A generator combines random edits.
type generator struct{ *rand.Rand }

func (g generator) pick(choices ...string) string { return choices[g.IntN(len(choices))] }

func (g generator) next() spelling {
	s := []spelling{home, orders, orders, login, login, export, export}[g.IntN(7)]
	for more := true; more; more = g.IntN(5) < 2 {
		switch part := g.IntN(16); {
		case part == 0:
			s.method = g.pick("HEAD", "OPTIONS", strings.ToLower(s.method), g.swapCase(s.method))
		case part == 1:
			g.editHost(&s)
		case part < 5:
			s.fields = g.editFields(s.fields)
		default:
			s.target = g.editTarget(s.target)
		}
	}
	return s
}

// mark returns a string that some parser of URLs treats in a special way. It is escaped at times.
func (g generator) mark() string {
	mark := g.pick("/", "/", `\`, `\`, ";", ";", ".", "..", "?", "#", "?#", ":", "@", "*", "%", "+", " ", "\t", "\n", "\x00", "\u00a0", "\uff0f")
	for g.IntN(3) == 0 {
		mark = g.escape(mark)
	}
	return mark
}

// escape writes one byte of s as a percent escape.
func (g generator) escape(s string) string {
	i := g.IntN(len(s))
	return s[:i] + fmt.Sprintf(g.pick("%%%02x", "%%%02X"), s[i]) + s[i+1:]
}

var letter, boundary = regexp.MustCompile(`[A-Za-z]`), regexp.MustCompile(`^|\b|$`)

func (g generator) swapCase(s string) string {
	return letter.ReplaceAllStringFunc(s, func(c string) string { return g.pick(strings.ToLower(c), strings.ToUpper(c)) })
}

func (g generator) editTarget(target string) string {
	places := boundary.FindAllStringIndex(target, -1)
	at := places[g.IntN(len(places))][0]
	before, after := target[:at], target[at:]
	switch g.IntN(10) {
	case 0:
		return g.swapCase(target)
	case 1:
		return g.escape(target)
	case 2, 3:
		return before + g.mark() + strings.TrimPrefix(after, "/")
	case 4, 5:
		return before + g.pick("/.", "/x/..", "//x", "/x/%2e%2e", "/x/.."+g.mark(), "/x"+g.mark()+"..") + after
	case 6:
		return target + g.pick("/", "//", "/x", ".json", "/../x", "/../../x", "/../../../x", "?#")
	}
	return before + g.mark() + g.pick("", "", "x", "x=1", strings.Repeat("x", 2100)) + after
}

// editHost writes a host into the target, or moves the beginning of the path into the host.
func (g generator) editHost(s *spelling) {
	if rest, found := strings.CutPrefix(s.target, "/v1/"); found && g.IntN(2) == 0 {
		s.host, s.target = "a"+g.mark()+"v1", "/"+rest
		return
	}
	s.target = g.pick("http://a", "http://", "http:", "HTTP://a:80", "x://a", "http://a"+g.mark(), "http://a"+g.mark()+"x") + s.target
}

func (g generator) editFields(fields string) string {
	separator := func() string { return g.pick("-", "-", "_", "_", ".", "~", " ") }
	name := g.swapCase("X" + separator() + "Api" + separator() + "Key")
	other := g.pick("X-Api-Key", name) + ": " + g.pick("<decoy>", "<decoy>", "<key>", "")
	return g.pick(
		strings.Replace(fields, "X-Api-Key", name, 1), other+"\r\n"+fields, fields+"\r\n"+other,
		strings.Replace(fields, "<key>", g.pick("\r\n <key>", "<key>,<decoy>", `"<key>"`, g.mark()+"<key>", "<key>"+g.mark()), 1),
		fields+"\r\n"+g.pick("Connection: X-Api-Key", "Connection: X-Forwarded-Uri, X-Forwarded-Method", "X-Forwarded-Uri: /x",
			"X-Forwarded-Method: PUT", "SCRIPT_NAME: /v1"),
	)
}
