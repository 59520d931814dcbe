//go:build slow && unix

package cli

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/test/chaos/compose"
	"github.com/weir-io/weir/internal/test/chaos/rig"
)

var errNoEngine = errors.New("this driver starts no container")

// A plannedProject is the chaos runs' driver for Compose, which only records the containers that it is to create.
type plannedProject struct {
	compose.Driver
	nodes []*container
}

func (p *plannedProject) Open(_ context.Context, _ rig.Config, specs []*rig.Spec) error {
	for _, spec := range specs {
		p.nodes = append(p.nodes, &container{Command: strings.Join(spec.Args, " ")})
	}
	return errNoEngine
}

func TestContainersOfChaosRunsHaveValidSettings(t *testing.T) {
	var project plannedProject
	if _, err := rig.Start(t.Context(), &project, rig.Config{Dir: "/run/chaos", Nodes: 3, Later: 1}); !errors.Is(err, errNoEngine) {
		t.Fatal(err)
	}
	wantValid(t, "a chaos run", 4, project.nodes...)
}
