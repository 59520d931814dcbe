package cli

import (
	"encoding/hex"
	"fmt"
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

// A node and a proxy get the same key in a variable, and share a limit.
func TestGossipKeysAsText(t *testing.T) {
	key, other := strings.TrimSpace(string(keyring.Text(keyring.New()))), string(keyring.Text(keyring.New()))
	policies := file(t, "shop.yaml", shopWith(twoPerDay))
	wantHidden := func(got result) {
		t.Helper()
		if printed := got.out + got.err; strings.Contains(printed, key[:20]) {
			t.Errorf("the key is in %s", printed)
		}
	}
	bubble.Run(t, func(t *testing.T) {
		t.Setenv(gossipKeysText, key[:40])
		cut := weir(t, "serve", "--stateless")
		cut.want(t, exitUsage, "in WEIR_GOSSIP_KEYS_TEXT, the key in line 1 has 30 bytes")
		wantHidden(cut)

		t.Setenv(gossipKeysText, "# production, since March\n"+key+"\n")
		weir(t, "serve", "--gossip-keys", file(t, "gossip.keys", other)).want(t, exitUsage, "remove one of them")
		weir(t, "serve", "--data-dir", t.TempDir(), "--check").want(t, exitOK)
		n := serve(t, "--stateless", "--policies", policies, "--gossip-addr", "127.0.0.1:7000")
		n.ready(t)

		t.Setenv(gossipKeysText, key+","+other)
		config := file(t, "weir.yaml", "peer_addr: 127.0.0.1:7001\ngossip_addr: 127.0.0.1:7002\n")
		get := runProxy(t, "127.0.0.1:8000", "--policies", policies, "--join", "127.0.0.1:7000", "--config", config)
		weir(t, "cluster", "wait", "--members", "2", "--addr", n.grpc).want(t, exitOK)
		weir(t, "check", "shop", "--addr", n.grpc).want(t, exitOK)
		if got := fmt.Sprint(get(), get()); got != "200 429" {
			t.Errorf("statuses %s, want 200 429", got)
		}
		rotated := weir(t, "cluster", "keys", "rotate", "--addr", n.grpc)
		rotated.want(t, exitError, "WEIR_GOSSIP_KEYS_TEXT")
		bundle := filepath.Join(t.TempDir(), "bundle.json")
		doctor := weir(t, "doctor", "--addr", n.grpc, "--bundle", bundle)
		text, err := os.ReadFile(bundle)
		if err != nil || strings.Contains(doctor.out, "unknown variable") || strings.Contains(doctor.out, "no secret") {
			t.Errorf("the doctor prints %s, and its bundle gives %v", doctor.out, err)
		}
		for _, got := range []result{rotated, doctor, {out: string(text)}} {
			wantHidden(got)
		}
	})
}

func TestDoctorNotesAClusterWithoutASecret(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		n := serve(t, "--stateless", "--insecure", "--gossip-addr", "10.0.0.1:7946", "--peer-addr", "10.0.0.1:7071")
		n.ready(t)
		weir(t, "doctor", "--addr", n.grpc).want(t, exitOK, "has no secret")
	})
}
