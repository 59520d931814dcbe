//go:build slow

package drill

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/test/poll"
)

// The recipe of docs/quotas.md runs as it stands there, but for the node's ports.
func TestGatewayRecipe(t *testing.T) {
	n, dir := newCluster(t, 1)[0], t.TempDir()
	if _, err := exec.LookPath("curl"); err != nil {
		t.Skip("the recipe needs curl")
	}
	page, err := os.ReadFile("../../../docs/quotas.md")
	must(t, err)
	block := func(language string) string {
		_, rest, _ := strings.Cut(string(page), "```"+language+"\n")
		text, _, _ := strings.Cut(rest, "```")
		return text
	}
	must(t, os.WriteFile(filepath.Join(dir, "llm.yaml"), []byte(block("yaml")), 0o600))
	must(t, os.Symlink(*binary, filepath.Join(dir, "weir")))
	start(n)
	script := exec.CommandContext(t.Context(), "sh", "-ec", strings.ReplaceAll(block("sh"), "localhost:7072", n.HTTP))
	script.Dir, script.Env = dir, append(os.Environ(), "PATH="+dir+":"+os.Getenv("PATH"), "WEIR_ADDR="+n.GRPC)
	out, err := script.CombinedOutput()
	t.Logf("%s", out)
	must(t, err)
	for _, want := range []string{`"remaining":180000`, "820,000", ",plan,budget,client=acme,,820000,microusd,0,", ",112000,tokens,"} {
		if !strings.Contains(string(out), want) {
			t.Errorf("the output lacks %s", want)
		}
	}
	poll.Eventually(t, "the notice", poll.True(func() bool { return strings.Contains(n.Logged(), "client=acme has reached 80 %") }))
}
