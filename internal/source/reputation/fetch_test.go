package reputation

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/policy/records"
	"github.com/weir-io/weir/internal/test/errtest"
)

func packed(text string) string {
	var b bytes.Buffer
	w, _ := gzip.NewWriterLevel(&b, gzip.BestSpeed)
	_, _ = io.WriteString(w, text)
	_ = w.Close()
	return b.String()
}

// addresses returns n lines with an address each.
func addresses(n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, "10.%d.%d.%d\n", i>>16, i>>8&255, i&255)
	}
	return b.String()
}

// outcome returns the sorted values of a feed's source, or its error.
func outcome(t *testing.T, f *Feed, client *http.Client) string {
	source := &download{client: client}
	if f.url != "" {
		if err := source.get(t.Context(), f.url, nil); err != nil {
			return err.Error()
		}
	}
	all, err := f.networksOf(source)
	if err != nil {
		return err.Error()
	}
	return strings.Join(slices.Sorted(maps.Keys(all)), " ")
}

func TestFormats(t *testing.T) {
	const want = "192.0.2.0/24 198.51.100.7 2001:db8::/32 224.0.0.0/3"
	for name, text := range map[string]string{
		"plain":  "192.0.2.0/24\n198.51.100.7/32\n\n2001:DB8::/32\n198.51.100.7\n224.0.0.0/3",
		"DROP":   "; List\n192.0.2.0/24 ; SBL1\n198.51.100.7/32 ; SBL2\n2001:db8::/32 ; SBL3\n224.0.0.0/3 ; SBL4\n",
		"netset": "#\n# level1\n#\n192.0.2.0/24\n198.51.100.7\n2001:db8::/32\n224.0.0.0/3\n",
		"JSON lines": `{"cidr":"192.0.2.0/24","sblid":"SBL1"}` + "\n" + `{"cidr":"198.51.100.7/32"}` + "\n" +
			`{"cidr":"2001:db8::/32"}` + "\n" + `{"cidr":"224.0.0.0/3"}` + "\n" + `{"type":"metadata","records":4}` + "\n",
		"prefixes": `{"creationTime": "2026", "prefixes": [{"ipv4Prefix": "192.0.2.0/24"}, {"ipv6Prefix": "2001:db8::/32"},` +
			"\n" + `{"ipv4Prefix": "198.51.100.7/32", "service": "a"}, {"ipv4Prefix": "224.0.0.0/3"}]}`,
	} {
		windows := "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n")
		for i, saved := range []string{text, windows, packed(windows)} {
			if got := outcome(t, &Feed{file: write(t, t.TempDir(), "list", saved)}, nil); got != want {
				t.Errorf("%s, form %d: %s, want %s", name, i, got, want)
			}
		}
	}
}

func TestBadSources(t *testing.T) {
	whole := packed(addresses(100))
	for _, tt := range []struct{ text, want string }{
		{"", "no address"},
		{"; SECRET\n", "no address"},
		{`{"error":"SECRET"}`, "no address"},
		{`{"prefixes":[]}`, "no address"},
		{"\n<!DOCTYPE html>SECRET", "web page"},
		{"192.0.2.1\nSECRET\n", "line 2: neither"},
		{"192.0.2.1\n192.0.", "line 2: neither"},
		{"192.0.2.1/24\n", "first address"},
		{"0.0.0.0/0\n", "wider than /8"},
		{"10.0.0.0/7\n", "wider than /8"},
		{"192.0.0.0/2\n", "wider than /8"},
		{"::ffff:0.0.0.0/96\n", "wider than /8"},
		{"2000::/15\n", "wider than /16"},
		{`{"cidr":"192.0.2.1"}` + "\n" + `{"cidr":"192.0.`, "line 2: the JSON is cut off"},
		{`{"cidr":"192.0.2.1"}]SECRET`, "the JSON is cut off"},
		{`{"cidr":"SECRET"}`, "neither"},
		{`{"prefixes":[{"ipv4Prefix":"192.0.2.1"}`, "the JSON is cut off"},
		{`{"prefixes":[{"ipv4Prefix":"192.0.2.1"}]`, "the JSON is cut off"},
		{`{"prefixes":[{"SECRET":"192.0.2.1"}]}`, "neither ipv4Prefix"},
		{`{"cidr":"192.0.2.1","sblid":"SBL1"}` + "\n", "cut off"},
		{`{"cidr":"192.0.2.1"} {"type":"metadata","records":2}`, "announces 2 records and has 1"},
		{"192.0.2.9-192.0.2.1", "the lower one first"},
		{"192.0.2.1-9", "two whole addresses"},
		{"192.0.2.1-2001:db8::1", "two whole addresses"},
		{"0.0.0.0-255.255.255.255", "wider than /8"},
		{"192.0.2.1 192.0.2.9", "neither"},
		{"192.0.2.0\t192.0.2.9\t24", "of one network"},
		{whole[:len(whole)-4], "cut off"},
		{packed(strings.Repeat("\n", maxBytes+1)), "more than 16 MiB"},
		{addresses(records.MaxEntries + 1), "at most 100000"},
	} {
		got := outcome(t, &Feed{file: write(t, t.TempDir(), "list", tt.text)}, nil)
		if !strings.Contains(got, tt.want) || strings.Contains(got, "SECRET") {
			t.Errorf("%.60q: %.200s, want %q and no secret", tt.text, got, tt.want)
		}
	}
	if got := outcome(t, &Feed{file: t.TempDir()}, nil); !strings.Contains(got, "not a regular file") {
		t.Errorf("a folder: %s", got)
	}
}

func TestDownloads(t *testing.T) {
	raw := func(answer string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			if conn, _, err := http.NewResponseController(w).Hijack(); err == nil {
				_, _ = io.WriteString(conn, answer)
				_ = conn.Close()
			}
		}
	}
	mux := http.NewServeMux()
	plain, secure := httptest.NewServer(mux), httptest.NewTLSServer(mux)
	defer plain.Close()
	defer secure.Close()
	mux.HandleFunc("/good", func(w http.ResponseWriter, r *http.Request) {
		if _, password, _ := r.BasicAuth(); password == "SECRET" && r.Referer() == "" {
			_, _ = io.WriteString(w, "192.0.2.1")
		}
	})
	mux.HandleFunc("/slow", func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	mux.Handle("/moved", http.RedirectHandler("/good", http.StatusFound))
	mux.Handle("/loop", http.RedirectHandler("/loop?key=SECRET", http.StatusFound))
	mux.Handle("/down", http.RedirectHandler(plain.URL+"/good", http.StatusFound))
	mux.Handle("/status", raw("HTTP/1.1 403 SECRET\r\n\r\n192.0.2.1\n"))
	mux.Handle("/short", raw("HTTP/1.1 200 OK\r\nContent-Length: 99\r\n\r\n192.0.2.1\n"))
	mux.Handle("/unframed", raw("HTTP/1.0 200 OK\r\n\r\n192.0.2.1\n192.0.2.2"))
	mux.Handle("/encoded", raw("HTTP/1.0 200 OK\r\nContent-Encoding: gzip\r\n\r\n"+packed(packed("192.0.2.1"))))
	mux.Handle("/garbage", raw("SECRET\r\n\r\n"))
	mux.Handle("/location", raw("HTTP/1.1 302 Found\r\nLocation: http://[SECRET\r\n\r\n"))
	for path, want := range map[string]string{
		"/good": "192.0.2.1", "/moved": "192.0.2.1", "/encoded": "192.0.2.1", "/loop": "more than 5 times",
		"/down": "from https to http", "/status": "403 Forbidden", "/short": "cut off", "/unframed": "cut off",
		"/garbage": "cannot be read", "/location": "cannot be read", "/slow": "takes more than",
	} {
		client, base := newClient(), plain.URL
		switch path {
		case "/down":
			client.Transport, base = secure.Client().Transport, secure.URL
		case "/slow":
			client.Timeout = 10 * time.Millisecond
		}
		got := outcome(t, &Feed{url: strings.Replace(base, "//", "//user:SECRET@", 1) + path + "?key=SECRET"}, client)
		if !strings.Contains(got, want) || strings.Contains(got, "SECRET") {
			t.Errorf("%s: %s, want %q and no secret", path, got, want)
		}
	}
}

func TestPublishedLists(t *testing.T) {
	const (
		v4, v6, both = "192.0.2.0/24", "2001:db8::/32", "192.0.2.0/24 2001:db8::/32"

		aws = `{"syncToken":"1","prefixes":[{"ip_prefix":"192.0.2.0/24","region":"GLOBAL","service":"CLOUDFRONT"}],
			"ipv6_prefixes":[{"ipv6_prefix":"2001:db8::/32","region":"eu-west-1","service":"EC2"}]}`
		azure = `{"cloud":"Public","values":[{"name":"Sql","properties":{"region":"","addressPrefixes":["192.0.2.0/24"]}},
			{"name":"AzureFrontDoor.Backend","properties":{"addressPrefixes":["2001:db8::/32"],"networkFeatures":null}}]}`
		github = `{"verifiable_password_authentication":false,"ssh_keys":["ssh-ed25519 AAAA"],"hooks":["192.0.2.0/24"],
			"actions":["2001:db8::/32"],"domains":{"website":["*.example.test"]}}`
	)
	for _, tt := range []struct{ text, selection, want string }{
		{aws, "", both},
		{aws, "cloudfront", v4},
		{aws, "CLOUDFRONT, EC2", both},
		{aws, "eu-west-1", v6},
		{aws, "CLOUDFRONT, EC2, eu-west-1", v6},
		{aws, "CLOUDFRONT, eu-west-1", "none of the selected services is in a selected region: select other regions, or none"},
		{aws, "EC2,S4", `the source has no service or region "S4": select a name that it has`},
		{azure, "", both},
		{azure, "AzureFrontDoor.Backend", v6},
		{github, "", both},
		{github, "hooks", v4},
		{`{"addresses":["192.0.2.0/24"],"ipv6_addresses":["2001:db8::/32"]}`, "", both},
		{`["192.0.2.0/24", "2001:db8::/32"]`, "", both},
		{v4, "hooks", "the source is not JSON, so it has no services or regions to select"},
		{"Start\tEnd\tNetblock\n192.0.2.0\t192.0.2.255\t24\t1201\tEXAMPLE NET\tXX\tNone\n", "", v4},
		{"192.0.2.0;192.0.2.255;24;1201\n", "", v4},
		{"192.0.2.1 - 192.0.2.8 # ours", "", "192.0.2.1 192.0.2.2/31 192.0.2.4/30 192.0.2.8"},
		{"255.255.255.254-255.255.255.255\n2001:db8::-2001:db8::ff", "", "2001:db8::/120 255.255.255.254/31"},
		{"ExitNode 00AB\nPublished 2026-01-02 03:04:05\nExitAddress 192.0.2.7 2026-01-02 03:04:05\n", "", "192.0.2.7"},
	} {
		feed := &Feed{file: write(t, t.TempDir(), "list", tt.text), selection: tt.selection}
		if got := outcome(t, feed, nil); got != tt.want {
			t.Errorf("%q of %s: got %s, want %s", tt.selection, tt.text, got, tt.want)
		}
	}
	for _, text := range []string{aws, azure, github} {
		for end := range len(text) {
			if _, err := parse([]byte(text[:end]), ""); !errtest.Contains(err, "has no address", "is cut off") {
				t.Errorf("%s is taken as whole, or the error is wrong: %v", text[:end], err)
			}
		}
	}
}
