package integration

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/file/pemfile"
	"github.com/weir-io/weir/internal/security/certs"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
)

// settingFile returns the path of a new file with a text.
func settingFile(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "file")
	return must(path, os.WriteFile(path, []byte(text+"\n"), 0o600))
}

func TestFeedsAndReceiversTrustExtraCA(t *testing.T) {
	bubble.Run(t, testFeedsAndReceiversTrustExtraCA)
}

func testFeedsAndReceiversTrustExtraCA(t *testing.T) {
	var called sync.Map
	server := bubble.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		called.Store(r.URL.Path, true)
		_, _ = fmt.Fprintln(w, "192.0.2.0/24")
	}))
	server.StartTLS()
	t.Cleanup(server.Close)
	startSecured(t, func(c *node.Config) {
		c.ExtraCA = settingFile(t, string(pemfile.Encode(server.Certificate())))
		c.Feeds = settingFile(t, "feeds: [{domain: shop, list: drop, url: '"+server.URL+"/feed'}]")
		c.Notify = settingFile(t, "receivers: [{name: am, type: alertmanager, url: '"+server.URL+"'}]")
		ending := certs.ValidFor(time.Now().Add(-99*time.Hour), 100*time.Hour) // raises the alert that is sent
		must(must(certs.OpenAuthority(filepath.Dir(c.TLSCA))).IssueNode("a", nil, ending))
	})
	for _, path := range []string{"/feed", "/api/v2/alerts"} {
		nodetest.Eventually(t, path, func() error {
			if _, ok := called.Load(path); !ok {
				return fmt.Errorf("%s was not called", path)
			}
			return nil
		})
	}
}
