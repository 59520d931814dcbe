//go:build slow

package swarm

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/security/access"
	"github.com/weir-io/weir/internal/security/auth"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/virtual"
)

var (
	swarmSeeds   = flag.String("swarm", "", "the seeds of TestSwarm, as 7 or 1-200, or "+allTours)
	swarmEvents  = flag.String("events", "", "the events that TestSwarm plays in place of those of a seed, with commas")
	swarmRelease = flag.String("old", "", "the binary of the last release, for the event "+releaseEvent)
)

// releaseEvent runs the binary of a release. That follows the machine's clock, so the event can only be a seed's first.
// Such a seed runs on real sockets and the real clock. All others run in virtual time.
const releaseEvent = "release"

// eventsPerSeed is how many events a seed plays. Each has a day of its own.
const eventsPerSeed = 6

// allTours in place of the seeds plays the tours.
const allTours = "tours"

// A sequence has the names of the events that a seed plays.
type sequence struct {
	seed   uint64
	events []string
	short  bool // it is a tour that -short plays
}

// TestSwarm plays random events against real nodes under traffic, and holds the ledger, the quotas and the notices to the
// books of the clients. Each seed draws a few kinds of event, so that rare pairs meet and repeat.
func TestSwarm(t *testing.T) {
	if *swarmSeeds == "" {
		t.Skip("run `make swarm`")
	}
	var sequences []sequence
	for _, seed := range virtual.Seeds(*swarmSeeds) {
		sequences = append(sequences, sequence{seed: seed, events: eventsOf(seed)})
	}
	if *swarmSeeds == allTours {
		sequences = slices.DeleteFunc(readTours(t), func(tour sequence) bool { return testing.Short() && !tour.short })
	} else if sequences == nil {
		t.Fatalf("-swarm=%s: give a seed, a range such as 1-20, or %s", *swarmSeeds, allTours)
	}
	for _, next := range sequences {
		seed, names := next.seed, next.events
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			if *swarmEvents != "" {
				names = strings.Split(*swarmEvents, ",")
			}
			t.Logf("the same events: make swarm SWARM=%d EVENTS=%s OLD=%s", seed, strings.Join(names, ","), *swarmRelease)
			switch {
			case len(sequences) > 1:
				playInChild(t, seed, names)
			case names[0] == releaseEvent:
				playSeed(t, seed, names, nodeEvents)
			default:
				bubble.Run(t, func(t *testing.T) { playSeed(t, seed, names, events) })
			}
		})
	}
}

// playInChild plays a seed in another process of this test, because a process can run only one bubble at a time.
func playInChild(t *testing.T, seed uint64, names []string) {
	t.Parallel()
	only := []string{"-test.run=^TestSwarm$", fmt.Sprint("-swarm=", seed), "-events=" + strings.Join(names, ",")}
	child := exec.CommandContext(t.Context(), os.Args[0], slices.Concat(os.Args[1:], only)...)
	out, err := child.CombinedOutput()
	t.Logf("%s", out)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("processor time: %v", child.ProcessState.UserTime()+child.ProcessState.SystemTime())
}

// playSeed plays the events with some names, which must be among the possible ones.
func playSeed(t *testing.T, seed uint64, names []string, possible []event) {
	s := newSwarm(t, seed, names)
	defer s.Kill(s.machines...) // before the data directories that events have made are removed
	for _, name := range names {
		i := slices.IndexFunc(possible, func(e event) bool { return e.name == name })
		if i < 0 {
			t.Fatalf("this run cannot play %q; it can play %s", name, strings.Join(namesOf(possible), ", "))
		}
		s.play(&possible[i])
	}
	s.logStrictness()
	t.Logf("%d booked turns were given back", s.turnsGivenBack.Load())
}

func namesOf(events []event) (names []string) {
	for _, e := range events {
		names = append(names, e.name)
	}
	return names
}

// eventsOf returns the names of the events that a seed plays, in their order.
func eventsOf(seed uint64) (names []string) {
	random := rand.New(rand.NewPCG(seed, 0))
	drawn := namesOf(events)
	kinds := random.Perm(len(drawn))[:3+random.IntN(eventsPerSeed-2)]
	for i := range eventsPerSeed {
		names = append(names, drawn[kinds[i%len(kinds)]])
	}
	random.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	others := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return name == releaseEvent })
	if !slices.Contains(names, releaseEvent) || *swarmRelease == "" {
		return others
	}
	needsMemory := func(name string) bool { return slices.Contains(namesOf(networkEvents), name) }
	return append([]string{releaseEvent}, slices.DeleteFunc(others, needsMemory)...)
}

// trafficCalls are the calls of which the traffic consists.
var trafficCalls = []string{"Limiter/Check", "Limiter/Settle", "Limiter/Pause", "Limiter/Renew", "Limiter/Release"}

// excused says why a call that changes state is no event.
var excused = map[string]string{
	"Limiter/CheckStream":        "it decides the batches of CheckBatch",
	"Limiter/ReportSignal":       "it scales a limit, as an edit of its rate does",
	"Admin/ApplyPoliciesInParts": "it commits what ApplyPolicies commits",
	"Admin/Warm":                 "it removes assumed hits, which the ledger never has",
	"Admin/AddCounts":            "it adds hits to quotas on purpose, and says that it leaves the ledger out",
	"Admin/RotateGossipKeys":     "gossip carries no counts",
	"Watch/AcceptLosses":         "it changes only what the doctor says",
	"Watch/Forget":               "it erases the names by which the books find their rows",
	"Security/ApplyResponse":     "it changes records, as ChangeRecords does",
	"Security/UndoResponse":      "it changes records, as ChangeRecords does",
	"Security/DismissIncident":   "it changes no limit",
	"Silences/PutSilence":        "silences do not apply to notices",
	"Auth/Bootstrap":             "credentials have no part in counting",
	"Auth/CreateKey":             "credentials have no part in counting",
	"Auth/RevokeKey":             "credentials have no part in counting",
	"Auth/RotateKey":             "credentials have no part in counting",
	"Auth/PutPrincipal":          "credentials have no part in counting",
	"Auth/DeletePrincipal":       "credentials have no part in counting",
	"Auth/ListPrincipals":        "it only reads",
	"Doctor/GetNodeReport":       "it only reads",
}

// A feature that changes state must join the swarm, or say why it need not.
func TestSwarmHasEveryChange(t *testing.T) {
	played := slices.Clone(trafficCalls)
	for _, e := range events {
		played = append(played, e.calls...)
	}
	var changing []string
	for _, rule := range access.Table() {
		call, ours := strings.CutPrefix(rule.Method, "/weir.v1.")
		if !ours || rule.Roles&(auth.Reader|auth.Auditor) != 0 && !strings.HasPrefix(call, "Limiter/") {
			continue
		}
		changing = append(changing, call)
		if slices.Contains(played, call) == (excused[call] != "") {
			t.Errorf("%s changes state: either play it in one of the events, or excuse it with a reason", call)
		}
	}
	for call := range excused {
		played = append(played, call)
	}
	for _, call := range played {
		if !slices.Contains(changing, call) {
			t.Errorf("%s is played or excused, but is no call that changes state", call)
		}
	}
}
