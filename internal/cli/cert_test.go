package cli

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/security/keyring"
)

func TestCert(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "certs")
	cert := func(command string, args ...string) result {
		return weir(t, append([]string{"cert", command, "--dir", dir}, args...)...)
	}
	cert("node", "--node-id", "a").want(t, exitError, "weir cert ca")
	cert("ca", "--expires", "100d").want(t, exitOK, "ca.crt", "gossip.keys")
	cert("ca").want(t, exitError, "never replaced")
	cert("node", "--node-id", "a", "--host", "a.internal", "--host", "10.0.0.1").want(t, exitOK, "weir://node/a", "expires with its CA")
	cert("client", "--name", "shop", "--expires", "30d").want(t, exitOK, "weir://client/shop", "in 30 days")
	cert("client", "--name", "a").want(t, exitError, "not a certificate of weir://client/a")
	cert("client", "--name", "ca").want(t, exitUsage, "--name")
	cert("client", "--name", "b", "--expires", "0s").want(t, exitUsage, "--expires")
	cert("node", "--node-id", "../a").want(t, exitUsage, "--node-id")
	cert("node", "--node-id", "b", "--host", "b:7070").want(t, exitUsage, "--host")
	weir(t, "cert", "show").want(t, exitUsage, "--dir")
	weir(t, "cert", "show", filepath.Join(dir, "a.key")).want(t, exitError, "no certificate")

	shown := decode[[]struct {
		Identity string    `json:"identity"`
		Hosts    []string  `json:"hosts"`
		NotAfter time.Time `json:"not_after"`
	}](t, cert("show", "-o", "json"))
	if len(shown) != 3 || shown[0].Identity != "weir://node/a" || !shown[0].NotAfter.Equal(shown[1].NotAfter) ||
		!slices.Equal(shown[0].Hosts, []string{"a.internal", "localhost", "10.0.0.1", "127.0.0.1", "::1"}) {
		t.Errorf("cert show printed %+v", shown)
	}
	if _, err := keyring.Read(filepath.Join(dir, "gossip.keys")); err != nil {
		t.Error(err)
	}
	for _, name := range []string{"ca.key", "a.key", "shop.key", "gossip.keys"} {
		if info, err := os.Stat(filepath.Join(dir, name)); err != nil || info.Mode() != 0o600 {
			t.Errorf("%s is not there with mode 0600: %v", name, err)
		}
	}
}
