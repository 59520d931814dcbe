package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"reflect"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/nodes"
	"github.com/weir-io/weir/internal/policy/files"
)

// A regionalCommand embeds [nodes.EachRegion].
type regionalCommand interface {
	Each() *nodes.EachRegion
	Run(context.Context, *console.Streams) error
}

// runParsed runs the selected command. With --all-regions, it runs it in all regions at the same time.
func runParsed(ctx context.Context, s *console.Streams, parsed *kong.Context) error {
	selected := parsed.Selected()
	command, ok := reflect.TypeAssert[regionalCommand](selected.Target.Addr())
	if !ok {
		return parsed.Run()
	}
	regions, err := command.Each().ReadRegions(command.Each().Flags)
	if err != nil {
		return err
	}
	if regions == nil {
		return parsed.Run()
	}
	stdin, err := sharedInput(selected, s.In)
	if err != nil {
		return err
	}
	ended := make(chan *regionRun)
	for _, region := range regions {
		clone := reflect.New(selected.Target.Type())
		clone.Elem().Set(selected.Target)
		own := clone.Interface().(regionalCommand)
		own.Each().Flags = region.Flags
		go func() {
			r := &regionRun{name: region.Name}
			r.err = own.Run(ctx, &console.Streams{In: bytes.NewReader(stdin), Out: &r.out, Err: &r.notes, JSON: s.JSON})
			if r.err == nil {
				_, r.unlisted = region.CheckListed(ctx, regions)
			}
			ended <- r
		}()
	}
	return printRuns(s, ended, len(regions))
}

// maxSharedInput is the most bytes of standard input that any command accepts.
const maxSharedInput = 256 << 20

// sharedInput returns standard input if a command reads it. It refuses arguments that work for only one run.
func sharedInput(command *kong.Node, stdin io.Reader) ([]byte, error) {
	values := map[string]any{}
	for _, f := range command.Flags {
		values[f.Name] = f.Target.Interface()
	}
	for _, p := range command.Positional {
		values[p.Name] = p.Target.Interface()
	}
	if values["yes"] == false && values["dry-run"] == false {
		return nil, console.Usage("--all-regions does not ask: look at the plans with --dry-run, and then give --yes")
	}
	if version, _ := values["if-version"].(*uint64); version != nil {
		return nil, console.Usage("--if-version and --all-regions exclude each other: each region has its own versions")
	}
	flagged, _ := values["file"].([]string)
	placed, _ := values["files"].([]string)
	paths := slices.Concat(flagged, placed)
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil && !info.IsDir() && !info.Mode().IsRegular() {
			return nil, console.Usage("%s cannot be read once for each region: give a file, or - for standard input", path)
		}
	}
	if !slices.Contains(paths, files.Stdin) {
		return nil, nil
	}
	return io.ReadAll(io.LimitReader(stdin, maxSharedInput+1)) // the command refuses the byte too many
}

// A regionRun is the result of a command in one region.
type regionRun struct {
	name          string
	out, notes    bytes.Buffer
	err, unlisted error // of the command, and of the comparison of the region's peers with the file
}

// printRuns waits for all runs, prints each as it ends, and returns an error that names those that failed.
func printRuns(s *console.Streams, ended <-chan *regionRun, count int) error {
	var failed []string
	var errs []error
	results := map[string]any{}
	for range count {
		r := <-ended
		results[r.name] = map[string]json.RawMessage{"result": r.out.Bytes()}
		if r.err != nil {
			failed, results[r.name] = append(failed, r.name), map[string]string{"error": r.err.Error()}
		}
		if err := errors.Join(r.err, r.unlisted); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", r.name, err))
		}
		if s.JSON {
			_, _ = r.notes.WriteTo(s.Err) // a failure of standard error cannot be reported
			continue
		}
		for line := range strings.Lines(r.notes.String()) {
			s.Note("%s: %s", r.name, strings.TrimSuffix(line, "\n"))
		}
		for line := range strings.Lines(r.out.String()) {
			s.Printf("%s: %s\n", r.name, strings.TrimSuffix(line, "\n"))
		}
	}
	if s.JSON {
		errs = append(errs, s.PrintJSON(map[string]any{"regions": results}))
	}
	if len(failed) > 0 {
		slices.Sort(failed)
		errs = append(errs, fmt.Errorf("failed in %d of %d regions: %s", len(failed), count, strings.Join(failed, ", ")))
	}
	return errors.Join(errs...)
}
