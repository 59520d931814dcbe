package cli

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/cli/demo"
	"github.com/weir-io/weir/internal/simulate"
	"github.com/weir-io/weir/internal/test/longpath"
)

const simPolicies = `domain: site
policies:
  - name: per-client
    key: [client_ip]
    limits:
      - {algorithm: fixed_window, rate: 2/1m}
  - name: pages
    match: {method: GET, path: /a/**}
    key: []
    mode: shadow
    limits:
      - {algorithm: fixed_window, rate: 1/1m}
`

const simLog = `10.0.0.1 - - [17/May/2015:10:05:03 +0000] "GET /a/1 HTTP/1.1" 200 1
10.0.0.1 - - [17/May/2015:10:06:03 +0000] "GET / HTTP/1.1" 200 1
not a line
10.0.0.1 - - [17/May/2015:10:05:04 +0000] "GET /a/2 HTTP/1.1" 200 1
10.0.0.1 - - [17/May/2015:10:05:05 +0000] "GET /a/3 HTTP/1.1" 200 1
2001:DB8::1 - - [17/May/2015:10:05:06 +0000] "POST / HTTP/1.1" 200 1
host.example - - [17/May/2015:10:05:07 +0000] "POST / HTTP/1.1" 200 1
`

func TestSimulate(t *testing.T) {
	policies := file(t, "p.yaml", simPolicies)
	r := decode[simReport](t, weirIn(t.Context(), simLog, "simulate", "-f", policies, "-", "-o", "json").want(t, exitOK))
	if r.Records != 6 || r.Malformed != 1 || r.Problems[0].Line != 3 || r.Allowed != 5 || r.Denied != 1 || r.NoPolicy != 1 || r.Domain != "site" {
		t.Errorf("%+v", r)
	}
	if r.From.Minute() != 5 || r.To.Minute() != 6 {
		t.Errorf("from %v to %v, want the order of time", r.From, r.To)
	}
	if len(r.Policies) != 2 {
		t.Fatalf("%d policies, want 2", len(r.Policies))
	}
	p := r.Policies[0]
	if p.Policy != "per-client" || p.Requests != 5 || p.Allowed != 4 || p.Denied != 1 || len(p.Busiest) != 2 || p.Mode != "enforce" {
		t.Errorf("%+v", p)
	}
	if top := p.Busiest[0]; top != (simulate.KeyTally{Key: "client_ip=10.0.0.1", Requests: 4, Denied: 1}) || p.Busiest[1].Key != "client_ip=2001:db8::/64" {
		t.Errorf("busiest keys %+v", p.Busiest)
	}
	if p := r.Policies[1]; p.Policy != "pages" || p.Mode != "shadow" || p.Requests != 3 || p.Denied != 2 {
		t.Errorf("%+v", p)
	}
	weirIn(t.Context(), simLog, "simulate", "-f", policies, "-", "--top", "1").want(t, exitOK,
		"6 requests read, 1 malformed line left out", "line 3: time", "per-client", "20.0%", "client_ip=10.0.0.1", "1 request matched no enforcing policy",
		"1 request has no client address", "per-client did not apply to 1 request without client_ip")
	const twice = `10.0.0.9 - - [17/May/2015:10:07:03 +0000] "GET / HTTP/1.1" 200 1
10.0.0.9 - - [17/May/2015:10:07:04 +0000] "GET / HTTP/1.1" 200 1
`
	busy := twice + strings.ReplaceAll(twice, "10:07", "11:07") + strings.ReplaceAll(twice, "10:07", "12:07")
	weirIn(t.Context(), simLog+busy, "simulate", "-f", policies, "-", "--top", "1").want(t, exitOK, "busiest keys of per-client", "most denied keys of per-client")
}

func TestSimulateCountsLongPathsWithAnEscapedSlash(t *testing.T) {
	policies := file(t, "p.yaml", longpath.Policies)
	for _, c := range longpath.Cases() {
		log := `10.0.0.1 - - [17/May/2015:10:05:03 +0000] "GET ` + c.Target + ` HTTP/1.1" 200 1` + "\n"
		r := decode[simReport](t, weirIn(t.Context(), log, "simulate", "-f", policies, "-", "-o", "json").want(t, exitOK))
		if r.Records != 1 || (r.Denied == 0) != c.Allowed {
			t.Errorf("%s: %d of %d requests denied, want one request with allowed = %v", c.Name, r.Denied, r.Records, c.Allowed)
		}
	}
}

func TestSimulateMatchesGlobsAgainstLongValues(t *testing.T) {
	long := strings.Repeat("x", 3000)
	for _, tt := range []struct {
		match, path, referer, agent string
		wantDenied                  bool
	}{
		{"path: /img/*.jpg", "/img/" + long + ".jpg", "-", "-", true},
		{"path: /img/*.jpg", "/img/" + long + ".png", "-", "-", false},
		{"referer: 'https://ads.example/**'", "/", "https://ads.example/" + long, "-", true},
		{"user_agent: 'bot*'", "/", "-", "bot" + long, true},
	} {
		policies := file(t, "p.yaml", "domain: site\npolicies:\n"+
			"  - {name: closed, match: {"+tt.match+"}, key: [], limits: [{algorithm: token_bucket, rate: 0/s}]}\n")
		log := fmt.Sprintf(`10.0.0.1 - - [17/May/2015:10:05:03 +0000] "GET %s HTTP/1.1" 200 1 %q %q`+"\n", tt.path, tt.referer, tt.agent)
		r := decode[simReport](t, weirIn(t.Context(), log, "simulate", "-f", policies, "-", "-o", "json").want(t, exitOK))
		if r.Records != 1 || (r.Denied == 1) != tt.wantDenied {
			t.Errorf("%s: %d of %d requests denied, want one request with denied = %v", tt.match, r.Denied, r.Records, tt.wantDenied)
		}
	}
}

func gzipped(t *testing.T, text string) []byte {
	t.Helper()
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	if _, err := z.Write([]byte(text)); err != nil {
		t.Fatal(err)
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func TestSimulateReadsGzip(t *testing.T) {
	log := gzipped(t, simLog)
	path := filepath.Join(t.TempDir(), "access.log.gz")
	if err := os.WriteFile(path, log, 0o600); err != nil {
		t.Fatal(err)
	}
	policies := file(t, "p.yaml", simPolicies)
	weir(t, "simulate", "-f", policies, path).want(t, exitOK, "6 requests read")
	if err := os.WriteFile(path, log[:40], 0o600); err != nil {
		t.Fatal(err)
	}
	weir(t, "simulate", "-f", policies, path).want(t, exitError, path+" ends in the middle")
	weir(t, "simulate", "-f", policies, "nowhere.log").want(t, exitError, "nowhere.log")
}

// Rotated logs are merged by time, whatever their names and compression.
func TestSimulateRotatedLogs(t *testing.T) {
	line := func(second string) string {
		return `10.0.0.1 - - [17/May/2015:10:05:` + second + ` +0000] "GET / HTTP/1.1" 200 1` + "\n"
	}
	dir := t.TempDir()
	for name, content := range map[string][]byte{
		"access.log":      []byte(line("04")),
		"access.log.1.gz": gzipped(t, line("02")+line("03")),
		"access.log.2.gz": gzipped(t, line("01")),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	policies, logs, denied := file(t, "p.yaml", simPolicies), filepath.Join(dir, "access.log*"), filepath.Join(dir, "denied")
	weir(t, "simulate", "-f", policies, logs, "--denied-out", filepath.Join(dir, "access.log")).want(t, exitUsage, "one of the logs")
	weir(t, "simulate", "-f", policies, logs, "--denied-out", denied).want(t, exitOK, "4 requests read")
	got, err := os.ReadFile(denied)
	if want := line("03") + line("04"); err != nil || string(got) != want {
		t.Errorf("denied lines: %q, %v; want %q", got, err, want)
	}
}

// An interrupter is an empty reader that calls a function when it is read.
type interrupter func()

func (f interrupter) Read([]byte) (int, error) {
	f()
	return 0, io.EOF
}

func TestInterruptedSimulatePrintsWhatItHas(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var out, stderr bytes.Buffer
	log := io.MultiReader(strings.NewReader(simLog), interrupter(cancel))
	code := Run(ctx, nil, []string{"simulate", "-f", file(t, "p.yaml", simPolicies), "-"}, log, &out, &stderr)
	result{code, out.String(), stderr.String()}.want(t, exitError, "per-client", "stopped before the end of the log")
}

// The log that --generate prints is the log that it simulates.
func TestSimulateGenerated(t *testing.T) {
	policies := file(t, "p.yaml", simPolicies)
	log := weir(t, "simulate", "--generate", "500", "--seed", "9").want(t, exitOK).out
	if n := strings.Count(log, "\n"); n != 500 {
		t.Errorf("%d lines, want 500", n)
	}
	printed := weirIn(t.Context(), log, "simulate", "-f", policies, "-").want(t, exitOK, "500 requests read").out
	direct := weir(t, "simulate", "-f", policies, "--generate", "500", "--seed", "9").want(t, exitOK).out
	if printed != direct {
		t.Errorf("printed and read back:\n%s\nsimulated at once:\n%s", printed, direct)
	}
}

func TestSimulateDomain(t *testing.T) {
	policies := file(t, "p.yaml", simPolicies)
	other := file(t, "q.yaml", "domain: other\npolicies: []\n")
	weirIn(t.Context(), simLog, "simulate", "-f", policies, "-f", other, "-").want(t, exitUsage, "--domain", "site, other")
	weirIn(t.Context(), simLog, "simulate", "-f", policies, "-f", other, "--domain", "other", "-").want(t, exitOK, "6 requests matched no enforcing policy")
	weirIn(t.Context(), simLog, "simulate", "-f", policies, "--domain", "sight", "-").want(t, exitUsage, `no document for domain "sight"`, "site")
	all := file(t, "all.yaml", strings.Replace(simPolicies, "domain: site", `domain: "*"`, 1))
	weirIn(t.Context(), simLog, "simulate", "-f", all, "--domain", "sight", "-").want(t, exitOK, "domain sight", "per-client")
}

// Input that is no access log is an error. An empty log, and a policy that applies to no
// request, are reported.
func TestSimulateOfNothing(t *testing.T) {
	policies := file(t, "p.yaml", simPolicies)
	weirIn(t.Context(), simPolicies, "simulate", "-f", policies, "-").want(t, exitError, "none of 12 lines could be read; line 1: ", "access log")
	weirIn(t.Context(), "", "simulate", "-f", policies, "-").want(t, exitOK, "0 requests read")
	user := file(t, "p.yaml", strings.Replace(simPolicies, "key: [client_ip]", "key: [user]", 1))
	weirIn(t.Context(), simLog, "simulate", "-f", user, "-").want(t, exitOK, "per-client did not apply to 6 requests without user")
}

func TestBadDocuments(t *testing.T) {
	unknown := file(t, "p.yaml", strings.Replace(simPolicies, "key: []", "kee: []", 1))
	weir(t, "policy", "validate", unknown).want(t, exitError, "p.yaml:", "kee")
	weirIn(t.Context(), simLog, "simulate", "-f", unknown, "-").want(t, exitError, "kee")
	twice := file(t, "p.yaml", strings.Replace(simPolicies, "name: pages", "name: per-client", 1))
	weir(t, "policy", "validate", twice).want(t, exitError, "p.yaml:", "per-client")
	good := file(t, "p.yaml", simPolicies)
	weir(t, "policy", "validate", good, good).want(t, exitError, `domain "site" is at`)
	v := decode[struct {
		Valid    bool
		Problems []struct{ File, Message string }
	}](t, weir(t, "policy", "validate", unknown, "-o", "json").want(t, exitError))
	if v.Valid || len(v.Problems) == 0 || v.Problems[0].File != unknown {
		t.Errorf("%+v", v)
	}
	weir(t, "policy", "validate", good).want(t, exitOK, "domain site, valid")
	weirIn(t.Context(), simPolicies+"---\ndomain: other\npolicies: []\n", "policy", "validate", "-").want(t, exitOK, "domain site, valid", "domain other, valid")
}

func TestBuiltInDocumentsAreValid(t *testing.T) {
	for name, text := range map[string]string{"sample": sample, "demo": demo.Policies, "bench": benchPolicies} {
		weirIn(t.Context(), text, "policy", "validate", "-").want(t, exitOK, "domain "+strings.Replace(name, "sample", "demo", 1))
	}
}

// The policies that come for access logs deny some of an ordinary one.
func TestWebPolicies(t *testing.T) {
	t.Parallel()
	weir(t, "policy", "validate", "--strict", "../../examples/web.yaml").want(t, exitOK)
	r := decode[simReport](t, weir(t, "simulate", "-f", "../../examples/web.yaml", "--generate", "50000", "-o", "json").want(t, exitOK))
	if r.Denied == 0 || r.Denied > r.Requests/10 || r.NoPolicy != 0 {
		t.Errorf("%d of %d denied, %d without a policy", r.Denied, r.Requests, r.NoPolicy)
	}
}

func TestSimulatePrintsDenialsByLimit(t *testing.T) {
	policies := file(t, "p.yaml", `domain: site
policies:
  - name: per-client
    key: [client_ip]
    limits:
      - {name: minute, algorithm: fixed_window, rate: 2/1m}
      - {name: daily, algorithm: fixed_window, rate: 100/day}
`)
	out := weirIn(t.Context(), simLog, "simulate", "-f", policies, "-").want(t, exitOK).out
	if got, want := strings.Join(strings.Fields(out), " "), "minute 1 "; !strings.Contains(got, want) {
		t.Errorf("output lacks the row %q:\n%s", want, out)
	}
}
