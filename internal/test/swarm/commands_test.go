//go:build slow

package swarm

import (
	"io"
	"net/http"
	"strconv"
	"strings"
)

// run runs a command against a member, again if it fails: there may be no leader for a moment.
func (s *swarm) run(args ...string) string { return s.Run(s.anyNode(), args...) }

// offline runs a command that asks no node.
func (s *swarm) offline(args ...string) {
	s.t.Helper()
	_, _, err := s.Command(args...)
	s.Must(err)
}

// metric returns the value of a node's series.
func (s *swarm) metric(place int, series string) float64 {
	s.t.Helper()
	r, err := http.Get("http://" + s.machines[place].Node.Addresses().HTTP + "/metrics")
	s.Must(err)
	defer func() { _ = r.Body.Close() }()
	page, err := io.ReadAll(r.Body)
	s.Must(err)
	_, rest, _ := strings.Cut(string(page), "\n"+series+" ")
	text, _, _ := strings.Cut(rest, "\n")
	value, err := strconv.ParseFloat(text, 64)
	if err != nil {
		s.t.Fatalf("%s has no %s", s.machines[place].NodeID, series)
	}
	return value
}
