package cli

import (
	"fmt"
	"os"

	"github.com/weir-io/weir/internal/cli/console"
)

type completionCmd struct {
	Shell string `arg:"" enum:"bash,zsh,fish" help:"bash, zsh or fish."`
}

// Help is shown by --help.
func (completionCmd) Help() string {
	return `Prints what a shell needs to complete commands and flags of weir. The completions come from this binary itself, so they are those of its version.

Examples:

  source <(weir completion bash)                     # in ~/.bashrc
  source <(weir completion zsh)                      # in ~/.zshrc
  weir completion fish > ~/.config/fish/completions/weir.fish`
}

// completions are the scripts, with the binary's path to be put in. The shell asks by
// running it with the line so far in COMP_LINE.
var completions = map[string]string{
	"bash": "complete -C %q weir\n",
	"zsh":  "autoload -U +X bashcompinit && bashcompinit\ncomplete -C %q weir\n",
	"fish": `function __complete_weir
    set -lx COMP_LINE (commandline -cp)
    test -z (commandline -ct); and set COMP_LINE "$COMP_LINE "
    %q
end
complete -f -c weir -a "(__complete_weir)"
`,
}

// Run prints the script.
func (c *completionCmd) Run(s *console.Streams) error {
	path, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find the path of this binary: %w", err)
	}
	script := fmt.Sprintf(completions[c.Shell], path)
	if s.JSON {
		return s.PrintJSON(map[string]string{"shell": c.Shell, "script": script})
	}
	s.PrintText(script)
	return nil
}
