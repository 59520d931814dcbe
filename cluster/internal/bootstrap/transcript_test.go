package bootstrap

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/weir-io/weir/cluster/nodeinfo"
)

// TestTranscripts runs the transcripts in testdata: a command, a line of dashes, and what the
// nodes did. With -rewrite it writes down what they do now.
//
//	start ID… [expect=N] [voters=N] [alone] [memory] [log] [cluster=ID]   start nodes
//	restart ID [log]                 the same node as a new process
//	meet                             show every node the newest of every other one
//	cut ID from=(ID,…)               a node takes others for dead
//	step ID…                         step nodes, one after the other
//	wait DURATION                    let time pass
//	elect                            started logs elect a leader and name their cluster
//	refuse ID, admit ID              whether the node's requests fail
func TestTranscripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		w := newNetwork(t)
		lists := map[uint64]int{} // proposals by hash, in the order in which they appear
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			var out strings.Builder
			var ids []string
			for _, arg := range d.CmdArgs {
				if len(arg.Vals) == 0 {
					ids = append(ids, arg.Key)
				}
			}
			switch d.Cmd {
			case "start":
				start(t, w, d, ids)
			case "restart":
				n := w.nodes[ids[0]]
				self := n.told[len(n.told)-1]
				self.Boot++
				self.Fresh, self.ClusterID, self.Founders, self.Round = !d.HasArg("log"), "", 0, 0
				n.fresh, n.voters, n.told = self.Fresh, "", append(n.told, self)
				n.Machine = New(n.cfg, !self.Fresh, "")
			case "meet":
				w.meet()
			case "cut":
				for _, id := range d.CmdArgs[1].Vals {
					w.nodes[ids[0]].lost[id] = true
				}
			case "wait":
				wait, err := time.ParseDuration(ids[0])
				if err != nil {
					d.Fatalf(t, "%v", err)
				}
				w.now += wait
			case "elect":
				for _, id := range slices.Sorted(maps.Keys(w.nodes)) {
					w.nodes[id].elect()
				}
			case "refuse":
				w.nodes[ids[0]].refused = errors.New("no leader")
			case "admit":
				w.nodes[ids[0]].refused = nil
			case "step":
				for _, id := range ids {
					w.nodes[id].describe(&out, lists)
				}
			default:
				d.Fatalf(t, "there is no command %s", d.Cmd)
			}
			return out.String()
		})
	})
}

func start(t *testing.T, w *network, d *datadriven.TestData, ids []string) {
	for _, id := range ids {
		if slices.Contains([]string{"alone", "memory", "log"}, id) {
			continue
		}
		w.add(id, func(cfg *Config, self *nodeinfo.Info, n *node) {
			for key, value := range map[string]any{"expect": &cfg.Expect, "voters": &cfg.Voters, "cluster": &n.cluster} {
				if d.HasArg(key) {
					d.ScanArgs(t, key, value)
				}
			}
			cfg.Joins, self.Durable, n.fresh = !slices.Contains(ids, "alone"), !slices.Contains(ids, "memory"), !slices.Contains(ids, "log")
		})
	}
}

// describe steps a node and writes down what it did.
func (n *node) describe(out *strings.Builder, lists map[uint64]int) {
	before, voters, asked, proposed := n.told[len(n.told)-1], n.voters, len(n.asksUpon), n.proposes()
	done := n.look()
	told := n.told[len(n.told)-1]
	if told.Founders != before.Founders {
		switch {
		case told.Founders == 0 && proposed:
			fmt.Fprintf(out, "%s withdraws its proposal\n", n.id)
		case told.Founders == 0:
			fmt.Fprintf(out, "%s drops its promise\n", n.id)
		default:
			if lists[told.Founders] == 0 {
				lists[told.Founders] = len(lists) + 1
			}
			verb := "promises"
			if n.proposes() {
				verb = "proposes"
			}
			fmt.Fprintf(out, "%s %s list %d\n", n.id, verb, lists[told.Founders])
		}
	}
	for _, member := range n.asksUpon[asked:] {
		fmt.Fprintf(out, "%s asks %s to join\n", n.id, member)
	}
	if n.voters != voters {
		fmt.Fprintf(out, "%s starts a log with voters %s\n", n.id, n.voters)
	}
	if done {
		fmt.Fprintf(out, "%s is in %s\n", n.id, told.ClusterID)
	} else {
		fmt.Fprintf(out, "%s waits: %s\n", n.id, n.waits)
	}
}
