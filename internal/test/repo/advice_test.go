package repo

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
	for _, heading := range regexp.MustCompile(`(?m)^## weir (.+)$`).FindAllStringSubmatch(read(t, "docs/commands.md"), -1) {
		words := strings.Fields(heading[1])
		commands[words[0]], subcommands[words[len(words)-1]] = true, true
	}
	if !subcommands["members"] {
		t.Fatal("docs/commands.md has no heading for weir cluster members")
	}
	delete(subcommands, "node") // as in "no weir node answers"
	advice := regexp.MustCompile(`(?: |\x60|<code>)weir ([a-z]+)`)
	err := filepath.WalkDir(".", func(path string, _ fs.DirEntry, err error) error {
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

// The dashboard links to the page of each alert.
func TestAlertsNamePagesThatExist(t *testing.T) {
	t.Parallel()
	files, _ := filepath.Glob("internal/watch/alert/*.go") // the pattern is valid
	found := 0
	for _, file := range files {
		for _, page := range regexp.MustCompile(`page: +"([^"#]+)`).FindAllStringSubmatch(read(t, file), -1) {
			found++
			if _, err := os.Stat("docs/" + page[1]); err != nil {
				t.Errorf("%s: %v", file, err)
			}
		}
	}
	if found == 0 {
		t.Error("no alert names a page")
	}
}
