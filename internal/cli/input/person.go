package input

import (
	"bufio"
	"context"
	"errors"
	"os/user"
	"strings"

	"github.com/weir-io/weir/internal/cli/console"
)

// Actor returns who runs the command, for the history.
func Actor() string {
	if u, err := user.Current(); err == nil {
		return u.Username
	}
	return "weir policy apply"
}

// Confirm prints a question and reports whether the answer is yes. It is an error if ctx or
// standard input ends first.
func Confirm(ctx context.Context, s *console.Streams, question string) (bool, error) {
	s.Printf("%s", question)
	type answer struct {
		line string
		err  error
	}
	answers := make(chan answer, 1)
	// Reading cannot be cut short; if ctx ends first the process ends with it.
	go func() {
		line, err := bufio.NewReader(s.In).ReadString('\n')
		answers <- answer{line, err}
	}()
	select {
	case <-ctx.Done():
		s.Printf("\n")
		return false, errors.New("stopped: nothing applied")
	case a := <-answers:
		if a.err != nil && a.line == "" {
			s.Printf("\n")
			return false, console.Usage("no confirmation on standard input: give --yes")
		}
		word := strings.ToLower(strings.TrimSpace(a.line))
		return word == "y" || word == "yes", nil
	}
}
