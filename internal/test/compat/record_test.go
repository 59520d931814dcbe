//go:build slow

package compat

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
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
	"github.com/weir-io/weir/internal/test/process"
	"github.com/weir-io/weir/internal/test/volume"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

var toRecord = flag.String("record", "", "version of the release whose testdata is to be made")

// TestRecord makes the testdata of a release with that release's binary.
func TestRecord(t *testing.T) {
	r := release(*toRecord)
	if r == "" {
		t.Skip("run `make record-release RELEASE=VERSION`")
	}
	must(t, os.Mkdir(r.testdata(""), 0o777)) // what was recorded once stays
	write := func(name string, lines []string) {
		must(t, os.WriteFile(r.testdata(name), []byte(strings.Join(lines, "\n")+"\n"), 0o666))
	}
	write("surface.txt", surfaceOf(t, r, nil))
	for _, c := range clientPackages {
		write(c.name+".txt", c.facts(t, c.dir(t, r)))
	}
	if r.has("regions") {
		recordRegions(t, r)
	}
	if r.has("plans") {
		recordPlans(t, r)
		recordUnsentHits(t, r)
	}
	if r.has("histories") {
		recordHistories(t, r)
	}
	if r.has("allowances") {
		recordAllowances(t, r)
	}
	if r.has("late") {
		recordLateReports(t, r)
	}
	if r.has("routes") {
		recordRoutes(t, r)
	}
	if r.has("documents") {
		recordDocuments(t, r)
	}
	if r.has("logs") {
		recordLogs(t, r)
	}
	r.forScenes(t, scenes, func(t *testing.T, s scene) {
		// Without a cold snapshot, counts can come back only from the local copies.
		s.record(t, r, s.cold || !r.has("copies"))
	})
}

// record runs the scene on a release, and stores its directories with what it answered last.
func (s scene) record(t *testing.T, r release, cold bool) {
	dir := volume.InMemory(t)
	var args, lags []string
	if cold {
		args, lags = []string{"--snapshot", "file:" + filepath.Join(dir, coldFolder)}, []string{"weir_snapshot_lag_seconds"}
	}
	if r.has("copies") {
		lags = append(lags, "weir_local_copy_lag_seconds")
	}
	var notices *receiver
	if r.has("quotas") && !s.compacted {
		notices = newReceiver(t)
		args = append(args, "--notify", notices.file)
	}
	binary, nodes := r.binary(t), newCluster(t, dir, s.nodes, args...)
	if s.secured {
		secure(t, binary, dir, nodes)
	}
	start(binary, nodes...)
	rec := recorder{server: nodes[0]}
	if r.has("secured") {
		rec.bootstrap()
		rec.Keys = rec.issueKeys("shop-web")
	}
	if len(lags) > 0 && s.nodes > 1 { // so that the kill loses no counts
		settle(t, nodes)
		awaitCopies(nodes, "weir_replica_lag_seconds")
	}
	rec.change("shop", "500/month")
	rec.change("gone", "5/1m")
	rec.change("gone", "")
	rec.change("shop", "1000/month")
	if s.nodes > 1 { // its log stays behind
		poll.Eventually(t, "n3 to have the changes", func() error { return agree(t, nodes[0].conn, nodes[2].conn) })
		process.Stop(syscall.SIGKILL, nodes[2])
		poll.Eventually(t, "the others to take n3's partitions", poll.True(func() bool {
			table, err := rec.admin().GetTable(t.Context(), &weirv1.GetTableRequest{})
			return err == nil && !slices.ContainsFunc(table.GetMembers(), func(m *weirv1.Member) bool {
				return m.GetNodeId() == "n3" && m.GetOwned() > 0
			})
		}))
	}
	if s.compacted {
		rec.compact(dir)
	}
	if s.recovered {
		process.Stop(syscall.SIGTERM, nodes...)
		run(t, "", binary, append([]string{"cluster", "recover", "--data-dir", rec.Dir, "--yes"}, dataKeyFlag(dir)...)...)
		start(binary, nodes...)
	}
	rec.change("search", "10/1s")
	rec.changeAllElse()
	if notices != nil {
		rec.meter(binary, notices)
	}
	if len(lags) > 0 {
		rec.spend(nodes[:min(s.nodes, 2)], lags)
	}
	if r.has("copies") && s.cold {
		save := append([]string{"snapshot", "save", "--to", "file:" + filepath.Join(dir, backupFolder)}, dataKeyFlag(dir)...)
		must(t, rec.caller.command(t, binary, rec.GRPC, save...))
	}
	if r.has("copies") && s.signal == syscall.SIGTERM { // a killed node loses its newest statistics
		rec.askStatistics()
	}
	if r.has("secured") {
		rec.askLocal("Auth", "ListPrincipals", `{}`)
		rec.askLocal("Audit", "List", `{"limit": 10}`)
	}
	rec.askAll()
	process.Stop(s.signal, nodes...)
	rec.pack(dir, r.testdata(s.name+".tar.gz"))
}

// pack writes an archive of a folder and the recording.
func (r *recorder) pack(dir, path string) {
	t := r.t
	text, err := json.MarshalIndent(r.recording, "", " ")
	must(t, errors.Join(err, os.WriteFile(filepath.Join(dir, recordingFile), text, 0o600)))
	// The file that reserves disk space has megabytes of random bytes, which nothing reads. Zeros can be compressed.
	must(t, filepath.Walk(dir, func(path string, info os.FileInfo, err error) error {
		if err != nil || info.Name() != "reserve" {
			return err
		}
		return os.WriteFile(path, make([]byte, info.Size()), 0o600)
	}))
	var archive bytes.Buffer
	packed := gzip.NewWriter(&archive)
	files := tar.NewWriter(packed)
	must(t, errors.Join(files.AddFS(os.DirFS(dir)), files.Close(), packed.Close()))
	must(t, os.WriteFile(path, archive.Bytes(), 0o666))
}

// A recorder changes a cluster through one node, and notes what must be there afterwards.
type recorder struct {
	*server
	recording
}

// change gives a domain one limit for each user. No rate empties the domain.
func (r *recorder) change(domain, rate string) {
	r.changeTo(domain, document(domain, rate))
	if rate == "" {
		r.Changes[len(r.Changes)-1].Text = ""
	}
}

// changeTo gives a domain a document.
func (r *recorder) changeTo(domain, text string) {
	n := len(r.Changes) + 1
	c := change{Domain: domain, Actor: fmt.Sprint("pipeline-", n), Reason: fmt.Sprint("change № ", n), Text: text}
	if r.caller.tls != nil {
		c.Actor = "admin" // with auth on, the history names the principal
	}
	c.Version = r.apply(c)
	r.Changes = append(r.Changes, c)
}

// compact makes changes until raft has taken a snapshot in one of the data directories in dir.
func (r *recorder) compact(dir string) {
	for i := range 1100 { // raft takes a snapshot within a minute after 1,024 entries
		r.change("busy", fmt.Sprint(i+1, "/1s"))
	}
	r.change("late", "5/1m")
	r.change("late", "")
	poll.Within(r.t, 2*time.Minute, "a snapshot of raft", poll.True(func() bool {
		taken, _ := filepath.Glob(filepath.Join(dir, "*/raft/snapshots/*[0-9]/meta.json"))
		return len(taken) > 0
	}))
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

// spend uses a part of some users' quotas, and waits until the metrics in lags say that all copies have that.
func (r *recorder) spend(running []*server, lags []string) {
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
	awaitCopies(running, lags...)
}

// awaitCopies waits until the metrics in lags say that the nodes' copies have every change from before the call.
func awaitCopies(running []*server, lags ...string) {
	called := time.Now()
	for _, p := range running {
		for _, metric := range lags {
			poll.Eventually(p.t, metric+" of "+p.ID, func() error {
				since := time.Since(called).Seconds()
				_, page, err := p.request(http.MethodGet, "/metrics")
				_, value, _ := strings.Cut(page, "\n"+metric+" ")
				var lag float64
				if _, unread := fmt.Sscan(value, &lag); unread != nil || lag >= since {
					return errors.Join(err, unread, fmt.Errorf("it lags by %v s", lag))
				}
				return nil
			})
		}
	}
}

// askLocal adds a question to Local. It returns the answer, from which the caller may delete fields.
func (r *recorder) askLocal(service, call, request string) map[string]any {
	q := question{Service: service, Call: call, Request: request}
	var err error
	q.Answer, err = q.ask(r.t, r.conn)
	must(r.t, err)
	r.Local = append(r.Local, q)
	return q.Answer.(map[string]any)
}

// askStatistics has one check denied, and records the sums of the statistics once they include it.
func (r *recorder) askStatistics() {
	_, err := weirv1.NewLimiterClient(r.conn).Check(r.t.Context(), &weirv1.CheckRequest{
		Domain: "shop", Attributes: []*weirv1.Attribute{{Key: "user", Value: users[0]}}, Hits: 1000,
	})
	must(r.t, err)
	for _, window := range []string{"1h", "24h", "7d"} {
		poll.Eventually(r.t, "the denial in the statistics", poll.True(func() bool {
			stats, _ := weirv1.NewWatchClient(r.conn).GetStats(r.t.Context(), &weirv1.GetStatsRequest{Window: window})
			return slices.ContainsFunc(stats.GetPolicies(), func(p *weirv1.PolicyCounts) bool {
				return p.GetDomain() == "shop" && p.GetDenied() > 0
			})
		}))
		answer := r.askLocal("Watch", "GetStats", fmt.Sprintf(`{"window": %q}`, window))
		// The other fields follow from the time and from the nodes that run.
		maps.DeleteFunc(answer, func(name string, _ any) bool { return name != "totals" && name != "policies" })
		delete(answer["totals"].(map[string]any), "time")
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
