//go:build slow

package drill

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/weir-io/weir/node/nodetest"
)

// The webhook handler of docs/webhooks.md runs as it stands there. testdata/webhooks.py sends it events in every order.
func TestSubscriptionHandler(t *testing.T) {
	const maxLines = 40
	page, err := os.ReadFile("../../../docs/webhooks.md")
	must(t, err)
	plans, err := os.ReadFile("../../../docs/plans.md")
	must(t, err)
	block := func(language string) string {
		return regexp.MustCompile("(?s)```" + language + "\n(.*?)```").FindStringSubmatch(string(page) + string(plans))[1]
	}
	if lines := strings.Count(block("python"), "\n"); lines > maxLines {
		t.Errorf("the handler has %d lines, want at most %d", lines, maxLines)
	}
	c := nodetest.Start(t, 1)
	c.Apply(c.Nodes[0], block("yaml"))
	provider := exec.CommandContext(t.Context(), "python3", "testdata/webhooks.py", "http://"+c.Nodes[0].Addresses().HTTP)
	stripe := regexp.MustCompile("(?s)## Stripe.*?```python\n(.*?)```").FindStringSubmatch(string(page))[1]
	provider.Stdin = strings.NewReader(block("python") + stripe)
	out, err := provider.CombinedOutput()
	t.Logf("%s", out)
	must(t, err)
}
