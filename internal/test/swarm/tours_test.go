//go:build slow

package swarm

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

// toursFile has the fixed sequences of events, and explains its columns.
const toursFile = "testdata/tours.txt"

func readTours(t *testing.T) (tours []sequence) {
	text, err := os.ReadFile(toursFile)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		fields, number := strings.Fields(line), uint64(len(tours)+1)
		if len(fields) == 0 || strings.HasPrefix(line, "#") {
			continue
		}
		if len(fields) != 3 || fields[0] != fmt.Sprint(number) || (fields[1] != "short" && fields[1] != "-") {
			t.Fatalf("%s has the line %q, want the number %d, short or -, and events with commas", toursFile, line, number)
		}
		tours = append(tours, sequence{seed: number, events: strings.Split(fields[2], ","), short: fields[1] == "short"})
	}
	return tours
}

func TestSwarmToursHaveEveryEvent(t *testing.T) {
	var played []string
	for _, tour := range readTours(t) {
		played = append(played, tour.events...)
	}
	for _, name := range namesOf(events) {
		if !slices.Contains(played, name) {
			t.Errorf("no tour has the event %s", name)
		}
	}
}
