package compat

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/volume"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

var toRecord = flag.String("record", "", "commit of the release whose testdata is to be made")

// TestRecord makes the testdata of a release with that release's binary.
func TestRecord(t *testing.T) {
	r := release(*toRecord)
	if r == "" {
		t.Skip("run `make record-release RELEASE=COMMIT`")
	}
	surface := surfaceOf(t, r, nil)
	must(t, os.Mkdir(r.testdata(""), 0o777)) // what was recorded once stays
	must(t, os.WriteFile(r.testdata("surface.txt"), []byte(strings.Join(surface, "\n")+"\n"), 0o666))
	for _, s := range scenes {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			s.record(t, r, slices.Contains(surface, "setting snapshot"))
		})
	}
}

// record runs the scene on a release, and stores its directories with what it answered last.
func (s scene) record(t *testing.T, r release, cold bool) {
	dir := volume.InMemory(t)
	var args []string
	if cold {
		args = []string{"--snapshot", "file:" + filepath.Join(dir, coldFolder)}
	}
	nodes := newCluster(t, dir, s.nodes, args...)
	start(r.binary(t), nodes...)
	if cold && s.nodes > 1 {
		settle(t, nodes) // so that the kill loses no counts
	}
	rec := recorder{process: nodes[0]}
	rec.change("shop", "500/month")
	rec.change("gone", "5/1m")
	rec.change("gone", "")
	rec.change("shop", "1000/month")
	if s.nodes > 1 { // its log stays behind
		poll.Eventually(t, "n3 to have the changes", func() error { return agree(t, nodes[0].conn, nodes[2].conn) })
		stop(syscall.SIGKILL, nodes[2])
	}
	if s.compacted {
		for i := range 1100 { // raft takes a snapshot within a minute after 1,024 entries
			rec.change("busy", fmt.Sprint(i+1, "/1s"))
		}
		rec.change("late", "5/1m")
		rec.change("late", "")
		poll.Within(t, 2*time.Minute, "a snapshot of raft", poll.True(func() bool {
			taken, _ := filepath.Glob(filepath.Join(dir, "*/raft/snapshots/*[0-9]/meta.json"))
			return len(taken) > 0
		}))
	}
	rec.change("search", "10/1s")
	rec.changeAllElse()
	if cold {
		rec.spend(nodes[:min(s.nodes, 2)])
	}
	rec.askAll()
	stop(s.signal, nodes...)

	text, err := json.MarshalIndent(rec.recording, "", " ")
	must(t, errors.Join(err, os.WriteFile(filepath.Join(dir, recordingFile), text, 0o600)))
	var archive bytes.Buffer
	packed := gzip.NewWriter(&archive)
	files := tar.NewWriter(packed)
	must(t, errors.Join(files.AddFS(os.DirFS(dir)), files.Close(), packed.Close()))
	must(t, os.WriteFile(r.testdata(s.name+".tar.gz"), archive.Bytes(), 0o666))
}

// A recorder changes a cluster through one node, and notes what must be there afterwards.
type recorder struct {
	*process
	recording
}

// change gives a domain one limit for each user. No rate empties the domain.
func (r *recorder) change(domain, rate string) {
	n := len(r.Changes) + 1
	c := change{Domain: domain, Actor: fmt.Sprint("pipeline-", n), Reason: fmt.Sprint("change № ", n), Text: document(domain, rate)}
	if c.Version = r.apply(c); rate == "" {
		c.Text = ""
	}
	r.Changes = append(r.Changes, c)
}

func document(domain, rate string) string {
	if rate == "" {
		return fmt.Sprintf("domain: %s\npolicies: []\n", domain)
	}
	return fmt.Sprintf("# Quota of each user.\ndomain: %s\npolicies:\n  - name: users\n    key: [user]\n"+
		"    limits: [{name: quota, algorithm: fixed_window, rate: %s}]\n", domain, rate)
}

// changeAllElse makes one change of each other kind that the release knows.
func (r *recorder) changeAllElse() {
	admin, ctx := r.admin(), r.t.Context()
	known := func(_ any, err error) {
		if status.Code(err) != codes.Unimplemented {
			must(r.t, err)
		}
	}
	known(admin.ChangeRecords(ctx, &weirv1.ChangeRecordsRequest{Actor: "billing", Changes: []*weirv1.RecordChange{
		{What: &weirv1.RecordChange_Client{Client: []byte(`{"domain": "shop", "id": "acme", "tier": "gold"}`)}},
	}}))
	known(admin.ChangeRecords(ctx, &weirv1.ChangeRecordsRequest{Actor: "on-call", Changes: []*weirv1.RecordChange{
		{What: &weirv1.RecordChange_List{List: []byte(
			`{"domain": "shop", "name": "abusers", "attribute": "client_ip", "action": "block", "entries": [{"value": "198.51.100.0/24"}]}`)}},
	}}))
	known(admin.Rollback(ctx, &weirv1.RollbackRequest{Domain: "gone", To: 2, Actor: "on-call", ChangeReason: "needed after all"}))
	known(admin.StartRollout(ctx, &weirv1.StartRolloutRequest{Documents: []*weirv1.Document{{Text: document("search", "5/1s")}}, Actor: "on-call", ChangeReason: "a drill"}))
	known(admin.StartEmergency(ctx, &weirv1.StartEmergencyRequest{Name: "flood", Bypass: []string{"gone/users"}, ForNanos: int64(time.Hour), Actor: "on-call", ChangeReason: "a drill"}))
}

// spend uses a part of some users' quotas, and waits until the cold snapshot has that.
func (r *recorder) spend(running []*process) {
	check := func(user string, hits int, peek bool) error {
		v, err := weirv1.NewLimiterClient(r.conn).Check(r.t.Context(), &weirv1.CheckRequest{
			Domain: "shop", Attributes: []*weirv1.Attribute{{Key: "user", Value: user}}, Hits: uint32(hits), Peek: peek,
		})
		if err == nil && (v.GetDegraded() || !v.GetAllowed()) {
			err = fmt.Errorf("%v", v)
		}
		return err
	}
	for i, user := range users {
		poll.Eventually(r.t, "an exact answer", func() error { return check(user, 1, true) })
		must(r.t, check(user, 100*(i+1), false))
	}
	spent := time.Now()
	for _, p := range running {
		poll.Eventually(r.t, "the snapshot of "+p.id, func() error {
			since := time.Since(spent).Seconds()
			_, page, err := p.request(http.MethodGet, "/metrics")
			_, value, _ := strings.Cut(page, "\nweir_snapshot_lag_seconds ")
			var lag float64
			if _, unread := fmt.Sscan(value, &lag); unread != nil || lag >= since {
				return errors.Join(err, unread, fmt.Errorf("it lags by %v s", lag))
			}
			return nil
		})
	}
}

func (r *recorder) askAll() {
	members, err := r.admin().ListMembers(r.t.Context(), &weirv1.ListMembersRequest{})
	must(r.t, err)
	r.Time, r.Cluster = time.Now(), members.GetClusterId()
	questions := []question{
		{Call: "GetPolicies", Request: `{}`}, {Call: "GetHistory", Request: `{"limit": 1000}`},
		{Call: "GetClients", Request: `{}`}, {Call: "GetLists", Request: `{}`},
		{Call: "ListRollouts", Request: `{}`}, {Call: "ListEmergencies", Request: `{}`},
	}
	for _, user := range users { // the partition of a key follows from the cluster's secret
		questions = append(questions, question{
			Call: "InspectKey", Request: fmt.Sprintf(`{"domain": "shop", "attributes": [{"key": "user", "value": %q}]}`, user),
		})
	}
	for _, q := range questions {
		if q.Answer, err = q.ask(r.t, r.conn); status.Code(err) != codes.Unimplemented {
			must(r.t, err)
			r.Questions = append(r.Questions, q)
		}
	}
}
