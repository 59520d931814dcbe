package certcmd

import (
	"bytes"
	"crypto/tls"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/security/keyring"
	"github.com/weir-io/weir/internal/test/errtest"
	_ "github.com/weir-io/weir/internal/test/testenv"
)

// The commands of docker-compose.secure.yml run at every start.
func TestASecondRunRenewsTheCertificateAndKeepsAllKeys(t *testing.T) {
	dir, out, s := t.TempDir(), filepath.Join(t.TempDir(), "n1"), &console.Streams{Out: io.Discard, Err: io.Discard}
	data, gossip := filepath.Join(dir, "data.key"), filepath.Join(out, "gossip.keys")
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	read := func(path string) []byte {
		t.Helper()
		text, err := os.ReadFile(filepath.Clean(path))
		must(err)
		return text
	}
	start := func() {
		t.Helper()
		must((&caCmd{Dir: dir, Expires: 2 * time.Hour, Keep: true}).Run(s))
		must((&keyCmd{File: data}).Run(s))
		must((&nodeCmd{Issue: issueFlags{Dir: dir, Expires: time.Hour}, NodeID: "n1", Out: out}).Run(s))
		_, err := tls.LoadX509KeyPair(filepath.Join(out, "n1.crt"), filepath.Join(out, "n1.key"))
		must(err)
	}
	start()
	if files, _ := os.ReadDir(out); len(files) != 4 || !bytes.Equal(read(gossip), read(filepath.Join(dir, "gossip.keys"))) {
		t.Fatalf("--out has %v, want ca.crt, n1.crt, n1.key and the authority's gossip.keys", files)
	}
	must(os.WriteFile(gossip, keyring.Text(keyring.New()), 0o600)) // a rotation
	cert, before := filepath.Join(out, "n1.crt"), map[string][]byte{}
	for _, path := range []string{data, gossip, filepath.Join(out, "ca.crt"), cert} {
		before[path] = read(path)
	}
	start()
	for path, text := range before {
		if changed := !bytes.Equal(read(path), text); changed != (path == cert) {
			t.Errorf("%s changed: %t", path, changed)
		}
	}
	if err := (&keyCmd{File: cert}).Run(s); !errtest.Contains(err, "is not a key in base64") {
		t.Errorf("weir cert key took a certificate for a file of keys, or the error is wrong: %v", err)
	}
}
