package main

import (
	"encoding/hex"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/security/keyring"
	"github.com/weir-io/weir/internal/test/bubble"
)

// Some platforms pass secrets only as variables, so their users give a key where the name of its file belongs.
func TestKeyInPlaceOfItsFileIsNotPrinted(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		dir := t.TempDir()
		weir(t, "cert", "ca", "--dir", dir).want(t, exitOK)
		weir(t, "cert", "node", "--node-id", "n1", "--dir", dir).want(t, exitOK)
		pem, err := os.ReadFile(filepath.Join(dir, "n1.key"))
		if err != nil {
			t.Fatal(err)
		}
		key := keyring.New()
		line, inHex, inPEM := strings.TrimSpace(string(keyring.Text(key))), hex.EncodeToString(key[:]), strings.Split(string(pem), "\n")[1]
		tls := []string{"--tls-ca", filepath.Join(dir, "ca.crt"), "--tls-cert", filepath.Join(dir, "n1.crt"), "--node-id", "n1"}
		policies := file(t, "shop.yaml", shopWith(twoPerDay))
		wantHidden := func(secret string, args ...string) {
			t.Helper()
			got := weir(t, args...)
			if printed := got.out + got.err; got.code == exitOK || strings.Contains(printed, secret) || !strings.Contains(printed, "the file's name") {
				t.Errorf("weir %q exits %d and prints %q, want an error that asks for a file and hides the key", args, got.code, printed)
			}
		}
		for text, secret := range map[string]string{
			line: line, line + "\n": line, line + "\r\n": line, "# rotated\n" + line + "\n" + line + "\n": line,
			line + `\n`: line, `"` + line + `"`: line, line + "," + line: line, strings.Repeat(line+" ", 8): line, inHex + " ": inHex,
		} {
			wantHidden(secret, "serve", "--stateless", "--gossip-keys="+text)
			wantHidden(secret, "serve", "--check", "--gossip-keys="+text)
			wantHidden(secret, "serve", "--data-dir", t.TempDir(), "--data-key="+text)
			wantHidden(secret, "proxy", "--upstream", "http://127.0.0.1:1", "--policies", policies, "--join", "127.0.0.1:2", "--gossip-keys="+text)
		}
		for _, text := range []string{string(pem), strings.ReplaceAll(string(pem), "\n", " ")} {
			wantHidden(inPEM, append([]string{"serve", "--tls-key=" + text}, tls...)...)
			wantHidden(inPEM, append([]string{"serve", "--check", "--tls-key=" + text}, tls...)...)
		}
		missing := filepath.Join(dir, inHex, "gossip.keys") // as below a container's id
		weir(t, "serve", "--stateless", "--gossip-keys", missing).want(t, exitError, missing)
	})
}
