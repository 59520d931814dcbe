package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/policy/records"
	"github.com/weir-io/weir/internal/test/bubble"
)

// wantEntries compares the entries of the list shop/pub, exceptions with a "!" before them.
func wantEntries(t *testing.T, at func(string, ...string) result, want string) {
	t.Helper()
	var got []string
	for _, e := range decode[records.List](t, at("", "lists", "get", "shop", "pub")).Entries {
		if e.Except {
			e.Value = "!" + e.Value
		}
		got = append(got, e.Value)
	}
	if strings.Join(got, "|") != want {
		t.Errorf("the list has %q, want %s", got, want)
	}
}

func TestOneEmptyFileAmongSeveral(t *testing.T) { bubble.Run(t, testOneEmptyFileAmongSeveral) }

func testOneEmptyFileAmongSeveral(t *testing.T) {
	at, empty := atNode(t), file(t, "empty.txt", "# failed\n")
	put := func(text string, more ...string) result {
		return at(text, append([]string{"lists", "put", "shop", "pub", "--of", "user", "-f", "-"}, more...)...)
	}
	put("a\nb\n", "-f", file(t, "repeats.txt", "a\n")).want(t, exitOK)
	put("a\n", "-f", empty).want(t, exitError, "empty.txt", "--allow-empty")
	put("", "a").want(t, exitError, "standard input", "--allow-empty")
	at("c\n", "lists", "add", "shop", "pub", "-f", "-", "-f", empty).want(t, exitOK, "warning: ", "empty.txt")
	wantEntries(t, at, "a|b|c")
	put("a\n", "-f", empty, "--allow-empty").want(t, exitOK, "2 removed")

	const a, b = `{"domain":"shop","id":"a"}`, `{"domain":"shop","id":"b"}`
	apply := []string{"clients", "apply", "-f", "-", "-f", empty, "--replace", "shop"}
	at(a+b, apply...).want(t, exitOK)
	at(a, apply...).want(t, exitError, "empty.txt", "--allow-empty")
	at(a, append(apply, "--allow-empty")...).want(t, exitOK, "1 removed")

	at(perAddress, "policy", "apply", "-", empty, "--yes").want(t, exitError, "empty.txt", "is empty")
	at(at("", "policy", "get", "-o", "json").out, "policy", "apply", "-", "--yes").want(t, exitError, "without -o json")
}

func TestAddressesInListsOfAnyAttribute(t *testing.T) {
	bubble.Run(t, testAddressesInListsOfAnyAttribute)
}

func testAddressesInListsOfAnyAttribute(t *testing.T) {
	at := atNode(t)
	put := func(of, text string) result { return at(text, "lists", "put", "shop", "pub", "--of", of, "-f", "-") }
	for _, of := range []string{"remote_address", "peer"} {
		put(of, "192.0.2.4 5\n192.0.2.5;c\n198.51.100.0/24#d\n2001:db8::1\t7 # e\n").want(t, exitOK)
		wantEntries(t, at, "192.0.2.4|192.0.2.5|198.51.100.0/24|2001:db8::1")
	}
	put("remote_address", "192.0.2.4\n<html>\n").want(t, exitError, "standard input:2:")
	put("peer", "192.0.2.4\n192.0.2.5,high\n").want(t, exitOK, "standard input:2:", "as a string")
	if r := put("user_agent", "Bot 5\nMozilla/5.0 (X11;Linux)\n").want(t, exitOK); strings.Contains(r.err, "warning") {
		t.Errorf("user agents: %s", r.err)
	}
	wantEntries(t, at, "Bot 5|Mozilla/5.0 (X11;Linux)")
	put("Client_IP", "192.0.2.4\n").want(t, exitOK, "warning: ", "--of client_ip")
}

func TestAddingAFileKeepsExceptions(t *testing.T) { bubble.Run(t, testAddingAFileKeepsExceptions) }

func testAddingAFileKeepsExceptions(t *testing.T) {
	at := atNode(t)
	at("", "lists", "put", "shop", "pub", "--of", "remote_address", "192.0.2.0/24").want(t, exitOK)
	at("", "lists", "add", "shop", "pub", "192.0.2.7", "--except").want(t, exitOK)
	at("192.0.2.7\n192.0.2.7/32\n192.0.2.8\n", "lists", "add", "shop", "pub", "-f", "-").want(t, exitOK, "1 exception kept")
	wantEntries(t, at, "192.0.2.0/24|!192.0.2.7|192.0.2.8")
	at("192.0.2.7\n", "lists", "add", "shop", "pub", "-f", "-").want(t, exitOK, "1 exception kept")
	at("192.0.2.7/32\n", "lists", "put", "shop", "pub", "--of", "remote_address", "-f", "-").want(t, exitOK)
	wantEntries(t, at, "!192.0.2.7")
	at("", "lists", "add", "shop", "pub", "192.0.2.7").want(t, exitOK)
	wantEntries(t, at, "192.0.2.7")
}

func TestImportOfAFolder(t *testing.T) {
	const limit = "\ndescriptors: [{key: k, rate_limit: {unit: day, requests_per_unit: 2}}]\n"
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "..data"), 0o700); err != nil {
		t.Fatal(err)
	}
	weir(t, "policy", "import", dir).want(t, exitError, "holds no")
	for name, text := range map[string]string{"a.yaml": "domain: a" + limit, "b": "domain: b" + limit, "README": "Ours."} {
		if err := os.WriteFile(filepath.Join(dir, "..data", name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Symlink(filepath.Join("..data", name), filepath.Join(dir, name)); err != nil {
			t.Skip(err)
		}
	}
	r := weir(t, "policy", "import", "--from", "Envoy", dir).want(t, exitOK, "README", "left out")
	weirIn(t.Context(), r.out, "policy", "validate", "-").want(t, exitOK, "domain a, valid", "domain b, valid")
}
