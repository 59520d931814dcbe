// Command chaos starts a cluster of real processes, breaks something, and says what clients
// noticed of it.
//
// Each scenario is data: a list of steps, and bounds for what they may cost. Clients ask at a
// steady rate all the while and write down every answer; package oracle judges these, and nothing
// that the limiter says of itself. A run leaves a folder with a report, the whole history and the
// logs of all nodes.
//
//	go run ./internal/test/chaos                  all scenarios
//	go run ./internal/test/chaos -list            what there is
//	go run ./internal/test/chaos -run 1,13        some of them
//	go run ./internal/test/chaos -driver compose  in containers
//	go run ./internal/test/chaos -short -firm     for CI
//
// The exit code is 1 if a bound was missed and 2 for a mistake of usage. On a machine that is too busy
// a run is void, which it says: then only the firm bounds count, which hold at any speed.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/weir-io/weir/internal/test/chaos/compose"
	"github.com/weir-io/weir/internal/test/chaos/proc"
	"github.com/weir-io/weir/internal/test/chaos/report"
	"github.com/weir-io/weir/internal/test/chaos/rig"
	"github.com/weir-io/weir/internal/test/process"
)

// Exit codes.
const (
	exitBroken = 1
	exitUsage  = 2
)

// options are what the command line says.
type options struct {
	dir, binary string
	rate        float64
	seed        uint64
	driver      string
	short, firm bool
}

// drivers make the driver of one run, by name.
var drivers = map[string]func() rig.Driver{
	"proc":    func() rig.Driver { return new(proc.Driver) },
	"compose": func() rig.Driver { return new(compose.Driver) },
}

// commands returns the commands that repeat a scenario: with the defaults, and with these options.
func (o options) commands(s *Scenario) []string {
	return []string{
		fmt.Sprintf("make chaos SCENARIO=%d DRIVER=%s", s.Number, o.driver),
		fmt.Sprintf("go run ./internal/test/chaos -run=%d -driver=%s -rate=%g -seed=%d -short=%t   # as this run", s.Number, o.driver, o.rate, o.seed, o.short),
	}
}

func main() {
	var o options
	run := flag.String("run", "", "`numbers` of scenarios, with commas between them; default: all")
	list := flag.Bool("list", false, "list the scenarios and exit")
	flag.StringVar(&o.dir, "out", "dist/chaos", "`folder` for what the runs leave")
	flag.StringVar(&o.binary, "weir", "", "static weir `binary`, built with -tags faultinject; default: built now")
	flag.Float64Var(&o.rate, "rate", 1000, "checks a second, of all clients together")
	flag.Uint64Var(&o.seed, "seed", 1, "of the load")
	flag.BoolVar(&o.short, "short", false, "shorter waits before, between and after the faults")
	flag.StringVar(&o.driver, "driver", "proc", "what nodes run in: proc, local processes, or compose, containers")
	flag.BoolVar(&o.firm, "firm", false, "fail only for bounds that hold however slow the machine is; the others are printed")
	flag.Parse()
	if *list {
		for i := range scenarios {
			fmt.Printf("%3d  %s\n", scenarios[i].Number, scenarios[i].Title)
		}
		return
	}
	chosen, err := choose(*run, o.driver)
	if err != nil || flag.NArg() > 0 || o.rate <= 0 {
		fmt.Fprintln(os.Stderr, errors.Join(err, errors.New("usage: go run ./internal/test/chaos [-list] [-run 1,13] [-driver proc|compose] [-short] [-firm]")))
		os.Exit(exitUsage)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	code := runAll(ctx, chosen, o)
	stop()
	os.Exit(code)
}

// choose returns the scenarios of a list of numbers. Without any it returns all that a driver can run.
func choose(numbers, driver string) ([]Scenario, error) {
	if drivers[driver] == nil {
		return nil, fmt.Errorf("there is no driver %q: use proc or compose", driver)
	}
	runs := func(s *Scenario) bool { return driver == "proc" || !s.needsProcesses() }
	if numbers == "" {
		return where(scenarios, runs), nil
	}
	var chosen []Scenario
	for word := range strings.SplitSeq(numbers, ",") {
		i := slices.IndexFunc(scenarios, func(s Scenario) bool { return strconv.Itoa(s.Number) == strings.TrimSpace(word) })
		if i < 0 {
			return nil, fmt.Errorf("there is no scenario %q: -list shows all", word)
		}
		if !runs(&scenarios[i]) {
			return nil, fmt.Errorf("the driver %s cannot make the fault of scenario %s: use proc", driver, word)
		}
		chosen = append(chosen, scenarios[i])
	}
	return chosen, nil
}

// runAll runs scenarios one after the other and returns the exit code.
func runAll(ctx context.Context, chosen []Scenario, o options) int {
	if err := os.MkdirAll(o.dir, 0o755); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return exitBroken
	}
	if o.binary == "" {
		o.binary = filepath.Join(o.dir, "weir")
		if err := build(ctx, o.binary, o.driver == "compose"); err != nil {
			fmt.Fprintln(os.Stderr, err)
			return exitBroken
		}
	}
	code := 0
	table := []string{"| # | what happens | checks | figures (bounds) | outcome |", "|---|---|---|---|---|"}
	for _, s := range chosen {
		fmt.Printf("scenario %d: %s\n", s.Number, s.Title)
		dir := filepath.Join(o.dir, fmt.Sprintf("%s-%d", o.driver, s.Number))
		r, err := s.run(ctx, o, dir)
		if err != nil {
			fmt.Fprintf(os.Stderr, "scenario %d: %v\n", s.Number, err)
			code = exitBroken
			if ctx.Err() != nil {
				break
			}
			continue
		}
		fmt.Printf("%s  %s; report: %s\n\n", r.Text(), r.Outcome(), filepath.Join(dir, "report.html"))
		table = append(table, r.Row(func(f report.Figure) bool {
			_, own := s.Bounds[f]
			return own || f == Availability
		}))
		if r.Failed(o.firm) {
			code = exitBroken
		}
	}
	fmt.Println(strings.Join(table, "\n"))
	return code
}

// build builds weir with the tag faultinject. A static binary runs in an image without a C library.
func build(ctx context.Context, binary string, static bool) error {
	cmd := process.BuildCommand(ctx, binary, "-tags=faultinject")
	if static {
		cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	}
	_, err := process.Output(cmd)
	return err
}
