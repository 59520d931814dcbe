package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// gets checks the status of a call, and that its answer has some texts.
func (c *caller) gets(call, body string, want int, texts ...string) string {
	c.node.t.Helper()
	got, answer := c.http(call, body)
	if got != want || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(answer, text) }) {
		c.node.t.Errorf("%s %s: %d %.2000s, want %d with %q", call, body, got, answer, want, texts)
	}
	return answer
}

func (s *secured) applyDocument(text string) {
	must(s.admin.ApplyPolicies(s.admin.ctx, &weirv1.ApplyPoliciesRequest{Documents: []*weirv1.Document{{Text: text}}}))
}

func TestATeamNeitherReadsNorChangesTheGlobalDomain(t *testing.T) {
	bubble.Run(t, testATeamNeitherReadsNorChangesTheGlobalDomain)
}

func testATeamNeitherReadsNorChangesTheGlobalDomain(t *testing.T) {
	s := startSecured(t)
	blog := s.with("operator,limiter", "blog")
	const list, allowList = `{"attribute":"user","entries":[{"value":"a"}]}`, `{"attribute":"user","action":"allow","entries":[{"value":"b"}]}`
	blog.gets("PUT /v1/lists/blog/early", allowList, 200)
	s.admin.gets("PUT /v1/lists/*/private-list", list, 200)
	s.applyDocument(`domain: "*"
policies:
  - {name: cap, key: [], limits: [{algorithm: token_bucket, rate: 100/s}], adapt: {signal: db, latency: 100ms}}
  - {name: named, match: {user: [private-user]}, labels: {team: private-team}, key: [], limits: [{algorithm: token_bucket, rate: 9/s}]}
  - {name: listed, match: {user: {list: private-list}}, key: [], limits: [{algorithm: token_bucket, rate: 9/s}]}
  - {name: guarded, when: 'attr.user == "private-when"', key: [], limits: [{algorithm: token_bucket, rate: 9/s}]}`)

	const report, request = `{"domain":"blog","signal":"db"}`, `{"domain":"blog","attributes":{"user":"a"}}`
	s.admin.gets("POST /v1/report", report, 200)
	blog.gets("POST /v1/report", report, 403, "scope *")
	if _, err := blog.ReportSignal(blog.ctx, &weirv1.ReportSignalRequest{Signal: "db"}); status.Code(err) != codes.PermissionDenied {
		t.Errorf("a report by gRPC: %v", err)
	}
	s.admin.gets("POST /v1/explain", request, 200, "private-user", "private-team", "private-list", "private-when")
	if got := blog.gets("POST /v1/explain", request, 200, `"named"`); strings.Contains(got, "private") {
		t.Errorf("the explanation quotes domain *: %s", got)
	}

	blog.gets("PUT /v1/lists/blog/private-list", list, 403, "another name")
	blog.gets("PUT /v1/lists/blog/friends", allowList, 403, "unlimited policy")
	blog.gets("PUT /v1/lists/blog/friends", list, 200)
	blog.gets("POST /v1/lists/blog/early/entries", `{"add":[{"value":"c"}]}`, 403)
	blog.gets("POST /v1/lists/blog/early/entries", `{"remove":["b"]}`, 200)
	const until = `"access":"allow","access_until":"2100-01-01T00:00:00Z"}`
	blog.gets("PUT /v1/clients/blog/a", `{`+until, 403)
	s.admin.gets("PUT /v1/clients/blog/a", `{`+until, 200)
	blog.gets("PUT /v1/clients/blog/a", `{"tier":"gold",`+until, 200)
	blog.gets("PUT /v1/clients/blog/a", `{"access":"allow"}`, 403)

	for name, want := range map[string]codes.Code{
		"incident-0123456789ab": codes.InvalidArgument, "incident-0123456789ab-b": codes.InvalidArgument, "incident-1": codes.OK,
	} {
		in := &weirv1.StartEmergencyRequest{Name: name, Bypass: []string{"blog/pace"}, ForNanos: int64(time.Hour), ChangeReason: "test"}
		if _, err := blog.StartEmergency(blog.ctx, in); status.Code(err) != want {
			t.Errorf("emergency %s: %v, want %v", name, err, want)
		}
	}
}

func TestLogsNameDomainsAndNoSecrets(t *testing.T) { bubble.Run(t, testLogsNameDomainsAndNoSecrets) }

func testLogsNameDomainsAndNoSecrets(t *testing.T) {
	s := startSecured(t)
	s.applyDocument(document("shop") + "clients: {attribute: api_key}")
	team := s.with("operator", "blog,shop")
	team.gets("PUT /v1/clients/shop/sk-live-1", `{"tier":"gold"}`, 200)
	team.gets("DELETE /v1/clients/shop/sk-live-1", "", 200)
	team.gets("PUT /v1/clients/blog/acme", `{"tier":"gold"}`, 200)
	team.gets("POST /v1/keys/forget", `{"attribute":"user","value":"a"}`, 200)
	logs := s.admin.gets("GET /v1/history", "", 200, "~ client shop/#", "- client shop/#", "blog/acme") +
		s.admin.gets("GET /v1/audit", "", 200, "shop/#", "blog/acme", "blog,shop/user")
	if strings.Contains(logs, "sk-live") {
		t.Errorf("a customer's key is logged: %s", logs)
	}

	team.gets("GET /ui/policies/shop/pace", "", 200)
	team.gets("GET /v1/usage", "", 200)
	team.gets("GET /v1/violations?domain=blog", "", 200)
	team.gets("POST /v1/explain", "{", 400)
	must(team.GetClients(team.ctx, &weirv1.GetRecordsRequest{Domain: "blog"}))
	want := []string{
		"/weir.v1.Admin/GetClients blog", "GET /v1/keys/top shop", "GET /v1/usage blog,shop", "GET /v1/violations blog",
		"POST /v1/explain blog,shop",
	}
	nodetest.Eventually(t, "the reads are logged", func() error {
		text, _ := os.ReadFile(filepath.Join(s.cfg.DataDir, "access.jsonl")) // it may not be there yet
		var got []string
		for _, m := range regexp.MustCompile(`"action":"(.*?)","object":"(.*?)"`).FindAllStringSubmatch(string(text), -1) {
			got = append(got, m[1]+" "+m[2])
		}
		slices.Sort(got)
		if !slices.Equal(got, want) {
			return fmt.Errorf("got %q, want %q", got, want)
		}
		return nil
	})
}
