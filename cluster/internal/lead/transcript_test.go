package lead

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/weir-io/weir/cluster/nodeinfo"
	"github.com/weir-io/weir/ring"
)

// A term is what a leader sees, and its plans.
type term struct {
	Servers
	now  time.Duration
	view View
	gone map[string]Node
}

// TestTranscripts runs the transcripts in testdata: a command, a line of dashes, and the changes
// that the leader makes. With -rewrite it writes down what it does now.
//
//	leader ID voters=N [memory]           a leader that is raft's only server
//	node ID… [addr=A] [memory] [strange]  nodes that are alive; a strange one does not agree
//	gone ID…, back ID…                    nodes that die, and come back
//	table ID…                             the members of the table, all up
//	drain ID…, undo ID…                   members that are marked as leaving, and as up again
//	servers                               raft's configuration
//	plan                                  make changes until none is left
//	resign ID                             make changes until a node may stop
//	join ID ADDR                          a node asks for admission
//	wait DURATION
func TestTranscripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		l := &term{gone: map[string]Node{}, view: View{Table: &ring.Table{}}}
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			var out strings.Builder
			var ids []string
			flags := map[string]bool{}
			for _, arg := range d.CmdArgs {
				switch {
				case arg.Key == "memory" || arg.Key == "strange":
					flags[arg.Key] = true
				case len(arg.Vals) == 0:
					ids = append(ids, arg.Key)
				}
			}
			switch d.Cmd {
			case "leader":
				d.ScanArgs(t, "voters", &l.Voters)
				l.Durable, l.view.Self = !flags["memory"], ids[0]
				l.add(ids[0], ids[0]+":1", flags)
				l.apply(&out, Change{Server: ring.Server{ID: ids[0], Addr: ids[0] + ":1", Voter: true}, Why: "founder"})
			case "node":
				for _, id := range ids {
					addr := id + ":1"
					if d.HasArg("addr") {
						d.ScanArgs(t, "addr", &addr)
					}
					l.add(id, addr, flags)
				}
			case "gone":
				for _, id := range ids {
					l.gone[id] = *l.view.find(id)
					l.view.Nodes = slices.DeleteFunc(l.view.Nodes, func(n Node) bool { return n.ID == id })
				}
			case "back":
				for _, id := range ids {
					l.insert(l.gone[id])
				}
			case "table":
				l.view.Table = &ring.Table{}
				for _, id := range ids {
					l.view.Table.Members = append(l.view.Table.Members, ring.Member{ID: id, Boot: 1, State: ring.Up})
				}
			case "drain", "undo":
				state := map[string]ring.MemberState{"drain": ring.Leaving, "undo": ring.Up}[d.Cmd]
				for _, id := range ids {
					l.view.Table.Members[l.view.Table.Find(id)].State = state
				}
			case "servers":
				for _, s := range l.view.Servers {
					fmt.Fprintf(&out, "%s\n", describe(s))
				}
			case "plan", "resign":
				for range 50 {
					c, ok := l.Next(l.now, &l.view)
					if d.Cmd == "resign" {
						c, ok = Resign(&l.view, ids[0])
					}
					if !ok {
						return out.String()
					}
					if d.Cmd == "plan" && c.Demote && c.Server.ID == l.view.Self {
						return out.String() + "transfer the lead\n"
					}
					l.apply(&out, c)
				}
				d.Fatalf(t, "no end of changes:\n%s", out.String())
			case "join":
				switch c, ok, err := Join(&l.view, ids[0], ids[1]); {
				case err != nil:
					fmt.Fprintf(&out, "error: %v\n", err)
				case ok:
					l.apply(&out, c)
				}
			case "wait":
				wait, err := time.ParseDuration(ids[0])
				if err != nil {
					d.Fatalf(t, "%v", err)
				}
				l.now += wait
			default:
				d.Fatalf(t, "there is no command %s", d.Cmd)
			}
			return out.String()
		})
	})
}

func (l *term) add(id, addr string, flags map[string]bool) {
	l.view.Nodes = slices.DeleteFunc(l.view.Nodes, func(n Node) bool { return n.ID == id })
	l.insert(Node{
		Info:   nodeinfo.Info{Member: ring.Member{ID: id, Boot: 1, PeerAddr: addr}, Durable: !flags["memory"]},
		Agrees: !flags["strange"], Answers: true,
	})
}

func (l *term) insert(n Node) {
	l.view.Nodes = append(l.view.Nodes, n)
	slices.SortFunc(l.view.Nodes, func(a, b Node) int { return strings.Compare(a.ID, b.ID) })
}

// apply changes raft's configuration and writes the change down.
func (l *term) apply(out *strings.Builder, c Change) {
	i := l.view.server(c.Server.ID)
	switch {
	case c.Remove:
		fmt.Fprintf(out, "remove %s (%s)\n", c.Server.ID, c.Why)
		l.view.Servers = slices.Delete(l.view.Servers, i, i+1)
		return
	case i >= 0:
		l.view.Servers[i] = c.Server
	default:
		l.view.Servers = append(l.view.Servers, c.Server)
	}
	fmt.Fprintf(out, "%s (%s)\n", describe(c.Server), c.Why)
}

func describe(s ring.Server) string {
	if s.Voter {
		return "voter " + s.ID + " at " + s.Addr
	}
	return "non-voter " + s.ID + " at " + s.Addr
}
