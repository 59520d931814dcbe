//go:build slow && linux

package cost

import (
	"flag"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/poll"
)

var (
	rounds       = flag.Int("rounds", 20, "the turns of each contestant in a cell")
	turnLength   = flag.Duration("turn", 100*time.Millisecond, "the length of a turn; a shared machine changes its speed within a second")
	someColumns  = flag.String("columns", "", "a regular expression that selects the interfaces")
	buildFolders = []string{"this", "released"}
)

// A contestant is a build of weir or an alternative, with one interface.
type contestant struct {
	target
	// cluster is nil for an alternative, and redis is nil for weir.
	cluster *cluster
	redis   *alternatives
	jit     bool
	// served counts its checks in all turns.
	served int
}

// compiles waits until the service is idle after a turn, and reports whether its JIT compiler has had work, or will have.
// That compiler gets little of a busy core.
func (c *contestant) compiles(until time.Time) (had bool) {
	const pause = 30 * time.Millisecond
	const callsUntilOptimised = 30_000 // twice the JVM's threshold
	for c.jit && time.Now().Before(until) {
		before := processorTime(c.front)
		if time.Sleep(pause); processorTime(c.front)-before < pause/5 {
			break
		}
		had = true
	}
	return had || (c.jit && c.served < callsUntilOptimised && time.Now().Before(until))
}

// An expense is the processor time of some checks.
type expense struct {
	spent  time.Duration
	checks int
}

// micros returns the microseconds for each check.
func (e expense) micros() float64 { return e.spent.Seconds() * 1e6 / float64(e.checks) }

// turn sends requests for a while.
func (c *contestant) turn(send generator, w *workload, keys int, length time.Duration) (expense, error) {
	var sent *counter
	servers, counted := slices.Clone(c.front), 0
	if c.cluster != nil {
		sent, servers, counted = &c.cluster.sent, append(servers, c.cluster.nodes...), -c.cluster.metric("weir_checks_total")
	} else {
		sent, servers = &c.redis.sent, append(servers, c.redis.redis)
	}
	began := processorTime(servers)
	sum, err := send(func() request { return w.request(w.keyOf(int(sent.Add(1)), keys)) }, time.Now().Add(length))
	spent := processorTime(servers) - began
	if err != nil {
		return expense{}, err
	}
	c.served += sum.checks
	// A client that decides by itself, or a policy that does not match, would look cheap.
	if c.cluster != nil {
		if counted += c.cluster.metric("weir_checks_total"); counted < sum.checks*99/100 {
			return expense{}, fmt.Errorf("policies have decided %d of %d checks", counted, sum.checks)
		}
	}
	if share := float64(sum.denied) / float64(sum.checks); share < w.denied[0] || share > w.denied[1]+0.01 {
		return expense{}, fmt.Errorf("%d of %d checks were denied", sum.denied, sum.checks)
	}
	return expense{spent, sum.checks}, nil
}

// warmUp lets contestants take turns that are not measured. If they have JIT compilers, it goes on until those have had no
// work for some rounds, or for a minute.
func warmUp(b *testing.B, w *workload, keys int, all []*contestant, generators []generator) {
	quietRounds := 1
	if all[0].jit {
		quietRounds = 5
	}
	for end, quiet := time.Now().Add(time.Minute), 0; quiet < quietRounds; quiet++ {
		for i, c := range all {
			// A service may have to connect to new nodes first.
			poll.Eventually(b, "a turn without a fault", func() error {
				_, err := c.turn(generators[i], w, keys, 200*time.Millisecond)
				return err
			})
			if c.compiles(end) {
				quiet = -1
			}
		}
	}
}

// measure lets contestants take turns, and returns the total of each. A median of the turns would leave out those in which
// garbage is collected. A mean would give them too much weight, because they have few checks.
func measure(b *testing.B, w *workload, keys int, all []*contestant) []expense {
	generators := make([]generator, len(all))
	for i, c := range all {
		send, disconnect, err := c.via.over(c.addrs)
		if err != nil {
			b.Fatal(err)
		}
		defer disconnect() // the connections serve all rounds
		generators[i] = send
	}
	warmUp(b, w, keys, all, generators)
	totals := make([]expense, len(all))
	for round := range *rounds {
		for place := range all {
			i := (place + round) % len(all)
			cost, err := all[i].turn(generators[i], w, keys, *turnLength)
			if err != nil {
				b.Fatalf("contestant %d at %s: %v", i+1, all[i].addrs, err)
			}
			totals[i].spent += cost.spent
			totals[i].checks += cost.checks
		}
	}
	return totals
}

// cell returns the microseconds for a check, and in brackets their ratio to those of another contestant.
func cell(own, other expense) string {
	return fmt.Sprintf("%.3g (%.2f)", own.micros(), own.micros()/other.micros())
}

// A bench has the contestants for one number of nodes.
type bench struct {
	// b outlasts the workloads.
	b       *testing.B
	columns []column
	// separate and embedded have a cluster of each build.
	separate, embedded []*cluster
	redis              *alternatives
	// contestants has those of each build and then the alternative, by the name of a column.
	contestants map[string][]*contestant
}

func newBench(b *testing.B, columns []column, nodes int) *bench {
	s := &bench{b: b, columns: columns, redis: &alternatives{}, contestants: map[string][]*contestant{}}
	s.redis.redis, s.redis.addr, s.redis.digest = startRedis(b)
	for _, build := range buildFolders {
		s.separate = append(s.separate, newCluster(b, build, nodes))
		inServices := newCluster(b, build, nodes)
		inServices.pages = addresses(b, nodes)
		s.embedded = append(s.embedded, inServices)
	}
	return s
}

// contestantsOf returns the builds of weir behind an interface, and in the row that has one, the alternative.
func (s *bench) contestantsOf(col *column, clusters []*cluster, w *workload) []*contestant {
	all := s.contestants[col.name]
	for _, c := range clusters[min(len(all), len(clusters)):] {
		all = append(all, &contestant{target: col.weir(s.b, c), cluster: c, jit: col.jit})
	}
	if w.name == perAddress && len(all) == len(clusters) {
		all = append(all, &contestant{target: col.instead(s.b, clusters[0], s.redis), redis: s.redis, jit: col.jit})
	}
	s.contestants[col.name] = all
	if w.name != perAddress {
		return all[:len(clusters)]
	}
	return all
}

// row measures a workload. It returns its cells, and those of the alternatives.
func (s *bench) row(b *testing.B, w *workload, keys int) (cells, instead []string) {
	var running []*cluster
	for _, col := range s.columns {
		// The default memory of an embedded node does not hold many keys.
		if w.permits && !col.releases || col.embedded && (keys == manyKeys || w.needsDisk) {
			cells, instead = append(cells, ""), append(instead, "")
			continue
		}
		clusters := s.separate
		if col.embedded {
			clusters = s.embedded
		}
		if !slices.Equal(running, clusters) {
			restart(b, running, clusters, w, keys)
			running = clusters
		}
		totals := measure(b, w, keys, s.contestantsOf(&col, clusters, w))
		cells = append(cells, cell(totals[0], totals[1]))
		if w.name == perAddress {
			instead = append(instead, cell(totals[2], totals[0]))
		}
	}
	return cells, instead
}

// restart replaces the running clusters with others, which hold the keys of a workload.
func restart(b *testing.B, running, others []*cluster, w *workload, keys int) {
	for _, c := range running {
		for _, n := range c.nodes {
			n.Kill()
		}
	}
	for _, c := range others {
		c.start(b, w)
	}
	for _, c := range others {
		c.awaitReady(b)
		if keys == manyKeys || w.spent > 0 {
			c.fill(b, w, keys)
		}
	}
}

func printRow(name string, cells []string) {
	fmt.Printf("| %s | %s |\n", name, strings.Join(cells, " | "))
}

// BenchmarkDefaults prints a table in Markdown. It ignores b.N, so run it with -benchtime=1x.
//
//	make bench NAME=defaults ROWS='nodes=1/keys=1000$/plans' INTERFACES='HTTP|batches'
func BenchmarkDefaults(b *testing.B) {
	chosen := regexp.MustCompile(*someColumns)
	columns := slices.DeleteFunc(slices.Clone(columns), func(c column) bool { return !chosen.MatchString(c.name) })
	var names []string
	for _, c := range columns {
		names = append(names, c.name)
	}
	fmt.Println("Microseconds for a check. In brackets, weir's are divided by the last release's, and an alternative's by weir's.")
	printRow("nodes, keys, workload", names)
	for _, nodes := range []int{1, 3} {
		b.Run(fmt.Sprint("nodes=", nodes), func(b *testing.B) {
			s := newBench(b, columns, nodes)
			run := func(keys int, name string, of func(*testing.B) workload) {
				b.Run(fmt.Sprintf("keys=%d/%s", keys, name), func(b *testing.B) {
					w := of(b)
					cells, instead := s.row(b, &w, keys)
					printRow(fmt.Sprintf("%d, %d, %s", nodes, keys, name), cells)
					if name == perAddress {
						printRow("the alternative", instead)
					}
				})
			}
			for _, keys := range []int{fewKeys, manyKeys} {
				for _, w := range workloads {
					run(keys, w.name, func(*testing.B) workload { return w })
				}
			}
			run(fewKeys, "log", replayed)
		})
	}
}
