package cli

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/api/body"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/volume"
)

// A drawnLimit is a limit of a drawn document. Its serial number stays through all edits, and is the thousands of its count.
type drawnLimit struct {
	serial, raised int
	name, period   string
}

// A drawnPolicy is the policy for the requests whose attribute app is its place in the document.
type drawnPolicy struct {
	name   string
	lower  bool
	limits []drawnLimit
}

type drawnDocument [2]drawnPolicy

func (d drawnDocument) String() string {
	text := "domain: api\npolicies:\n"
	for app, p := range d {
		var limits []string
		for _, l := range p.limits {
			limits = append(limits, fmt.Sprintf("{%srate: %d/%s}", l.name, l.serial*1000+l.raised, l.period))
		}
		key := map[bool]string{false: "client", true: "{client: lower}"}[p.lower]
		text += fmt.Sprintf("  - {name: %s, match: {app: a%d}, key: [%s], limits: [%s]}\n", p.name, app, key, strings.Join(limits, ", "))
	}
	return text
}

// edited returns the document after one drawn edit. serial is a number that no earlier edit has had.
func (d drawnDocument) edited(r *rand.Rand, serial int) drawnDocument {
	p := &d[r.IntN(len(d))]
	p.limits = slices.Clone(p.limits)
	i := r.IntN(len(p.limits))
	unused := slices.DeleteFunc([]string{"6h", "day", "week", "month"}, func(period string) bool {
		return slices.ContainsFunc(p.limits, func(l drawnLimit) bool { return l.period == period })
	})
	switch kind := r.IntN(8); {
	case kind <= 1 && len(unused) > 0:
		p.limits = slices.Insert(p.limits, i, drawnLimit{serial: serial, period: unused[r.IntN(len(unused))]})
	case kind <= 2 && len(p.limits) > 1:
		p.limits = slices.Delete(p.limits, i, i+1)
	case kind == 3 && len(p.limits) > 1:
		slices.Reverse(p.limits)
	case kind == 4:
		p.limits[i].name = fmt.Sprintf("name: l%d, ", serial)
	case kind == 5:
		p.name = fmt.Sprint("p", serial)
	case kind == 6:
		p.lower = !p.lower
	default:
		p.limits[i].raised++
	}
	return d
}

// Through any series of edits, rollbacks, restarts and restored backups, each count is kept, or the plan says that it is not.
func TestDrawnEditsKeepTheCounts(t *testing.T) {
	bubble.Run(t, func(t *testing.T) { playDrawnEdits(t, rand.New(rand.NewPCG(1, 0))) })
}

func playDrawnEdits(t *testing.T, r *rand.Rand) {
	root := volume.InMemory(t)
	dir := filepath.Join(root, "first")
	n := serve(t, "--node-id", "a", "--data-dir", dir)
	n.ready(t)
	at := func(args ...string) result { return weir(t, append(args, "--addr", n.grpc)...).want(t, exitOK) }
	doc := drawnDocument{{name: "p1", limits: []drawnLimit{{serial: 1, period: "day"}}}, {name: "p2", limits: []drawnLimit{{serial: 2, period: "day"}}}}
	previous, used := doc, map[int]uint64{1: 0, 2: 0} // the hits of each limit, by its serial number
	at("policy", "apply", "--yes", file(t, "api.yaml", doc.String()))

	for step := 3; step < 43 && !t.Failed(); step++ {
		next, plan := doc, ""
		switch {
		case step%20 == 0:
			backup := "file:" + filepath.Join(root, fmt.Sprint("backup", step))
			at("snapshot", "save", "--to", backup)
			n.end(t)
			dir = filepath.Join(root, fmt.Sprint("restored", step))
			weir(t, "snapshot", "restore", "--from", backup, "--data-dir", dir, "--node-id", "a").want(t, exitOK)
			n = serve(t, "--data-dir", dir)
			n.ready(t)
		case step%20 == 10:
			n.end(t)
			n = serve(t, "--data-dir", dir)
			n.ready(t)
		case step > 3 && r.IntN(4) == 0:
			previous, next = doc, previous
			plan = at("policy", "rollback", "api", "--yes", "--reason=undo").out
		default:
			next = doc.edited(r, step)
			plan = at("policy", "apply", "--yes", file(t, "api.yaml", next.String())).out
			if !strings.Contains(plan, "applied: ") { // another order of named limits is no change
				continue
			}
			previous = doc
		}
		for app, p := range next {
			if p.lower != doc[app].lower {
				if !strings.Contains(plan, "keys start fresh") {
					t.Errorf("step %d: the key of %s changes, and the plan says only:\n%s", step, p.name, plan)
				}
				for _, l := range p.limits {
					delete(used, l.serial)
				}
			}
			v := decode[body.Verdict](t, at("check", "api", "client=acme", fmt.Sprint("app=a", app), "-o", "json"))
			for _, l := range append(v.Others, body.Limit{Limit: *v.Limit, Remaining: *v.Remaining}) {
				serial, got := int(l.Limit/1000), l.Limit-l.Remaining
				if before, known := used[serial]; known && got != before+1 {
					t.Errorf("step %d: limit %d has counted %d, want %d\n%s\nbecomes\n%s\n%s", step, l.Limit, got, before+1, doc, next, plan)
				}
				used[serial] = got
			}
		}
		doc = next
	}
}
