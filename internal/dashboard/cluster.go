package dashboard

import (
	"context"
	"encoding/binary"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/limiter"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	clusterPath = Path + "cluster"
	drainCall   = "POST /v1/members/{node}/drain"
)

func clusterPages() []*page {
	return []*page{
		{pattern: "GET " + clusterPath, title: "Cluster", section: "Cluster", call: "GET /v1/members", template: "cluster", load: loadCluster},
		{pattern: "GET " + clusterPath + "/drain", title: "Drain", section: "Cluster", call: drainCall, template: "drain", load: loadDrain},
		{pattern: "POST " + clusterPath + "/drain", title: "Drain", section: "Cluster", call: drainCall, template: "drain", load: postDrain},
	}
}

// memoryTopic asks a member for the bytes of its buckets and their bound, each in eight bytes.
const (
	memoryTopic = "bucket-memory"
	memoryWait  = 500 * time.Millisecond
)

func (d *Dashboard) answerMemory(context.Context, []byte) ([]byte, error) {
	used, most := d.cfg.BucketMemory()
	return binary.Append(nil, binary.BigEndian, [2]int64{used, most})
}

// Regions reports on the other regions.
type Regions interface {
	ListRegions(context.Context, *weirv1.ListRegionsRequest) (*weirv1.ListRegionsResponse, error)
}

type clusterView struct {
	*weirv1.ListMembersResponse
	Rows                    []*memberRow
	Up, All, Voters         int
	Moving, Filling, Orphan int    // partitions
	Unowned                 string // their cells
	Used, Most              uint64 // bytes of the members that say
	MayDrain                bool
	Done                    *memberRow                  // whose drain was just begun or ended
	Regions                 *weirv1.ListRegionsResponse // nil if the visitor may not see them
}

type memberRow struct {
	*weirv1.Member
	Word, Tone string // of its state
	Leads      bool
	Used, Most uint64 // bytes of buckets; Most is 0 if it does not say
	Colour     int
	Cells      string // the path of its partitions in the picture
}

// The picture of the partitions.
const (
	cellsInRow    = 64
	memberColours = 8
)

func loadCluster(ctx context.Context, q *request) (any, error) {
	members, err := q.cfg.Admin.ListMembers(ctx, &weirv1.ListMembersRequest{})
	if err != nil {
		return nil, err
	}
	table, err := q.cfg.Admin.GetTable(ctx, &weirv1.GetTableRequest{})
	if err != nil {
		return nil, err
	}
	brief, cancel := context.WithTimeout(ctx, memoryWait)
	defer cancel()
	memory, _ := q.cfg.Members.Gather(brief, memoryTopic, nil) // a member without an answer shows no memory
	v := &clusterView{ListMembersResponse: members, MayDrain: q.May(drainCall)}
	v.countMembers()
	cells := v.place(table)
	for i, m := range slices.Concat(members.GetMembers(), members.GetOthers()) {
		row := &memberRow{Member: m, Leads: m.GetNodeId() == members.GetLeader(), Colour: i % memberColours, Cells: string(cells[m.GetNodeId()])}
		row.Word, row.Tone = stateOfMember(m)
		if m.GetRaftSuffrage() == "voter" {
			v.Voters++
		}
		if answer := memory[m.GetNodeId()]; len(answer) >= 16 {
			row.Used, row.Most = binary.BigEndian.Uint64(answer), binary.BigEndian.Uint64(answer[8:])
		}
		if m.GetNodeId() == q.Query.Get("changed") {
			v.Done = row
		}
		v.Rows, v.Used, v.Most = append(v.Rows, row), v.Used+row.Used, v.Most+row.Most
	}
	v.Unowned = string(cells[""])
	if q.cfg.Regions != nil && q.May(weirv1.Regions_ListRegions_FullMethodName) {
		v.Regions, err = q.cfg.Regions.ListRegions(ctx, &weirv1.ListRegionsRequest{})
		q.optional(err)
	}
	return v, nil
}

// askBriefly counts the members that are up, and lists the regions, as far as the visitor may see them.
func (v *clusterView) askBriefly(ctx context.Context, q *request) (err error) {
	if !q.May("GET /v1/members") {
		return nil
	}
	v.ListMembersResponse, err = q.cfg.Admin.ListMembers(ctx, &weirv1.ListMembersRequest{})
	v.countMembers()
	if q.cfg.Regions != nil && q.May(weirv1.Regions_ListRegions_FullMethodName) {
		v.Regions, _ = q.cfg.Regions.ListRegions(ctx, &weirv1.ListRegionsRequest{}) // the problems tell of a slow member
	}
	return err
}

// countMembers counts the nodes of the cluster, and those that are up. A voter that has stopped still belongs to it.
func (v *clusterView) countMembers() {
	for _, m := range slices.Concat(v.GetMembers(), v.GetOthers()) {
		v.All++
		if word, _ := stateOfMember(m); word == "up" {
			v.Up++
		}
	}
}

// place counts the partitions by their state, and returns their cells by the id of their owner.
func (v *clusterView) place(table *weirv1.GetTableResponse) map[string][]byte {
	cells := map[string][]byte{}
	for p, row := range table.GetRows() {
		var owner string
		if at := int(row.GetOwner()); at >= 0 && at < len(table.GetMembers()) {
			owner = table.GetMembers()[at].GetNodeId()
		} else {
			v.Orphan++
		}
		cells[owner] = fmt.Appendf(cells[owner], "M%d %dh.8", p%cellsInRow, p/cellsInRow)
		switch row.GetState() {
		case weirv1.Row_STATE_MOVING:
			v.Moving++
		case weirv1.Row_STATE_FILLING:
			v.Filling++
		}
	}
	return cells
}

// stateOfMember returns the word that weir cluster members shows, and the class of its colour.
func stateOfMember(m *weirv1.Member) (word, tone string) {
	switch absence, state := m.GetAbsence(), m.GetState(); {
	case absence == "joining":
		return absence, "info"
	case state == weirv1.Member_STATE_SILENT:
		return "silent", "bad"
	case absence != "":
		return absence, "bad"
	case state == weirv1.Member_STATE_LEAVING:
		return "leaving", "warn"
	case state == weirv1.Member_STATE_UP:
		return "up", "good"
	}
	return "joining", "info"
}

// Leaving reports whether the member is being drained.
func (m *memberRow) Leaving() bool { return m.GetState() == weirv1.Member_STATE_LEAVING }

// Stopped reports whether the node has left the table, and does not respond.
func (m *memberRow) Stopped() bool {
	return m.GetState() == weirv1.Member_STATE_UNSPECIFIED && m.Word != "joining"
}

// Skew returns by how much the member's clock is ahead.
func (m *memberRow) Skew() string {
	return strings.TrimPrefix(fmt.Sprintf("%+.0f ms", m.GetClockSkewSeconds()*1000), "+")
}

// A drainForm asks whether a drain is to begin or to end.
type drainForm struct {
	*weirv1.Member
	Undo    bool
	Problem string
}

func loadDrain(ctx context.Context, q *request) (any, error) { return drainFormOf(ctx, q, q.Query) }

func drainFormOf(ctx context.Context, q *request, fields url.Values) (*drainForm, error) {
	members, err := q.cfg.Admin.ListMembers(ctx, &weirv1.ListMembersRequest{})
	if err != nil {
		return nil, err
	}
	id := fields.Get("node")
	at := slices.IndexFunc(members.GetMembers(), func(m *weirv1.Member) bool { return m.GetNodeId() == id })
	if at < 0 {
		return nil, &limiter.Error{Code: limiter.NotFound, Message: fmt.Sprintf("there is no member %.64q: choose one on the page Cluster", id)}
	}
	form := &drainForm{Member: members.GetMembers()[at], Undo: fields.Get("undo") != ""}
	if q.Title = "Drain " + id; form.Undo {
		q.Title = "End the drain of " + id
	}
	return form, nil
}

func postDrain(ctx context.Context, q *request) (any, error) {
	form, err := drainFormOf(ctx, q, q.form)
	if err != nil {
		return nil, err
	}
	if _, err := q.cfg.Admin.DrainMember(ctx, &weirv1.DrainMemberRequest{NodeId: form.GetNodeId(), Undo: form.Undo}); err != nil {
		form.Problem = q.refusal(err)
		return form, nil
	}
	return q.finish(q.Link(clusterPath, "changed", form.GetNodeId()), result{})
}
