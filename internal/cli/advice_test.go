package cli

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// A message that tells the user to run a subcommand names its parent too: weir cluster members, not weir members.
func TestMessagesNameWholeCommands(t *testing.T) {
	t.Parallel()
	commands, subcommands := map[string]bool{}, map[string]bool{}
	for line := range commandTree(t) {
		words := strings.Fields(line)
		commands[words[0]], subcommands[words[len(words)-1]] = true, true
	}
	delete(subcommands, "node") // as in "no weir node answers"
	advice := regexp.MustCompile(`(?: |\x60|<code>)weir ([a-z]+)`)
	err := filepath.WalkDir("../..", func(path string, _ fs.DirEntry, err error) error {
		if ext := filepath.Ext(path); err != nil || ext != ".go" && ext != ".html" || strings.HasSuffix(path, "_test.go") {
			return err
		}
		text, err := os.ReadFile(path)
		for line := range strings.Lines(string(text)) {
			if !strings.Contains(line, "weir ") || strings.HasPrefix(strings.TrimSpace(line), "//") {
				continue
			}
			for _, m := range advice.FindAllStringSubmatch(line, -1) {
				if subcommands[m[1]] && !commands[m[1]] {
					t.Errorf("%s: there is no command weir %s", path, m[1])
				}
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
