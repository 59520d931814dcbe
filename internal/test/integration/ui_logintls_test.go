package integration

import (
	"crypto/tls"
	"errors"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/security/certs"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/testenv"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
)

func TestAClientCertificateNeedsNoLogin(t *testing.T) {
	bubble.Run(t, testAClientCertificateNeedsNoLogin)
}

func testAClientCertificateNeedsNoLogin(t *testing.T) {
	g := startGuarded(t, 1)
	g.newKey("carla", "reader", "*")
	valid := certs.ValidFor(time.Now(), time.Hour)
	ca, err := certs.NewAuthority(t.TempDir(), valid)
	if err != nil {
		t.Fatal(err)
	}
	old := g.Nodes[0]
	own, err1 := ca.IssueNode(old.ID(), nil, valid)
	client, err2 := ca.IssueClient("carla", valid)
	pair, err3 := tls.LoadX509KeyPair(client.Cert, client.Key)
	if err := errors.Join(err1, err2, err3); err != nil {
		t.Fatal(err)
	}
	g.Kill(old)
	old.Config.TLSCA, old.Config.TLSCert, old.Config.TLSKey = ca.Files.Cert, own.Cert, own.Key
	address := g.StartAgain(old).Dashboard()
	for want, shown := range map[string][]tls.Certificate{"<b>carla</b>": {pair}, `data-test="login-key"`: nil} {
		browser := &http.Client{Timeout: 30 * time.Second, Transport: &http.Transport{
			DialContext:       netstack.Dialer(),
			DisableKeepAlives: true,
			TLSClientConfig:   &tls.Config{RootCAs: certs.Pool(ca.Certificate), Certificates: shown, MinVersion: tls.VersionTLS12},
		}}
		nodetest.Eventually(t, address+" has "+want, func() error {
			answer, err := browser.Get(address)
			if err != nil {
				return err
			}
			defer func() { _ = answer.Body.Close() }()
			if text, _ := io.ReadAll(answer.Body); !strings.Contains(string(text), want) || strings.Contains(string(text), "Log out") {
				return errors.New(string(text))
			}
			return nil
		})
	}
}

func TestAUnixSocketHasNoDashboardAddress(t *testing.T) {
	t.Parallel()
	socket := "unix:" + filepath.Join(testenv.SocketDir(t), "s")
	if got := nodetest.Start(t, 1, func(c *node.Config) { c.HTTPAddr = socket }).Nodes[0].Dashboard(); got != "" {
		t.Errorf("the address is %s", got)
	}
}
