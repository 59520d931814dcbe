package integration

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/test/bubble"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func attributes(pairs ...string) (all []*weirv1.Attribute) {
	for pair := range slices.Chunk(pairs, 2) {
		all = append(all, &weirv1.Attribute{Key: pair[0], Value: pair[1]})
	}
	return all
}

func permitOf(v *weirv1.CheckResponse) []byte {
	if at := slices.IndexFunc(v.GetOthers(), func(l *weirv1.LimitStatus) bool { return len(l.GetPermit()) > 0 }); at >= 0 {
		return v.GetOthers()[at].GetPermit()
	}
	return v.GetPermit()
}

// used returns the hits of a client under the first limit that applies to it.
func (s *secured) used(domain, policy, client string) int64 {
	in := &weirv1.InspectKeyRequest{Domain: domain, Policy: policy, Attributes: attributes("client", client)}
	bucket := must(s.admin.InspectKey(s.admin.ctx, in)).GetBuckets()[0].GetStatus()
	return int64(bucket.GetLimit() - bucket.GetRemaining())
}

func TestScopeOfChecks(t *testing.T) { bubble.Run(t, testScopeOfChecks) }

func testScopeOfChecks(t *testing.T) {
	s := startSecured(t)
	blog, both := s.with("limiter", "blog"), s.with("limiter", "blog,shop")

	bubble.Step(t, "a batch is refused item by item, in the same words", func(t *testing.T) {
		in := &weirv1.CheckBatchRequest{}
		for _, domain := range []string{"shop", "blog", "none", "", "*", "no name"} {
			in.Requests = append(in.Requests, &weirv1.CheckRequest{Domain: domain, Attributes: attributes("client", "batch")})
		}
		got := must(blog.CheckBatch(blog.ctx, in)).GetResponses()
		for i, want := range []bool{false, true, false, true, false, false} {
			refusal := got[i].GetError()
			if got[i].GetAllowed() != want || !want && (refusal.GetCode() != 7 || refusal.GetMessage() != got[0].GetError().GetMessage()) {
				t.Errorf("domain %q: %v, want allowed = %v, or else the refusal of the first", in.Requests[i].GetDomain(), got[i], want)
			}
		}
		if own, foreign := s.used("blog", "pace", "batch"), s.used("shop", "pace", "batch"); own != 2 || foreign != 0 {
			t.Errorf("%d hits in blog and %d in shop, want 2 and 0", own, foreign)
		}
	})
	bubble.Step(t, "a key of one domain may leave it out", func(t *testing.T) {
		blog.http("POST /v1/check", `{"attributes":{"client":"short"}}`)
		blog.http("GET /v1/decide?attr.client=short", "")
		blog.http("POST /json", `{"descriptors":[{"entries":[{"key":"client","value":"short"}]}]}`)
		blog.redis().do("AUTH "+blog.key, "WEIR.CHECK  1 client short")
		if got := s.used("blog", "pace", "short"); got != 4 {
			t.Errorf("%d hits in blog, want 4", got)
		}
		if code, answer := blog.http("POST /v1/report", `{"signal":"orders"}`); code != http.StatusOK {
			t.Errorf("a report without domain: %d %s", code, answer)
		}
		if _, err := both.Check(both.ctx, &weirv1.CheckRequest{}); status.Code(err) != codes.InvalidArgument {
			t.Errorf("a key of two domains leaves it out: %v, want InvalidArgument", err)
		}
	})
	bubble.Step(t, "permits and reservations are of their domain", func(t *testing.T) {
		v := must(both.Check(both.ctx, &weirv1.CheckRequest{Domain: "shop", Hits: 5, Reserve: true, Attributes: attributes("client", "r", "job", "j")}))
		unsigned := append([]byte{1}, permitOf(v)[1:41]...)
		if _, err := blog.Release(blog.ctx, &weirv1.ReleaseRequest{Permits: [][]byte{unsigned}}); status.Code(err) != codes.InvalidArgument {
			t.Errorf("a foreign permit without its signature: %v, want InvalidArgument", err)
		}
		released := must(both.Release(both.ctx, &weirv1.ReleaseRequest{Permits: [][]byte{permitOf(v)}})).GetReleased()
		must(both.Settle(both.ctx, &weirv1.SettleRequest{Reservation: v.GetReservation(), Hits: 2}))
		if used := s.used("shop", "pace", "r"); released != 5 || used != 2 {
			t.Errorf("%d permits released and %d hits used, want 5 and 2", released, used)
		}
	})
	bubble.Step(t, "each command of a pipeline has the key before it", func(t *testing.T) {
		const check = "WEIR.CHECK shop 1 client pipe"
		got := blog.redis().do(check, "HELLO 3 AUTH default "+both.key+" SETNAME x", check, "AUTH wrong", check, "AUTH u "+blog.key, check,
			"MULTI", check, "EXEC")
		for i, want := range []string{"-NOAUTH", "%6", "*5", "-WRONGPASS", "*5", "+OK", "-NOPERM", "+OK", "+QUEUED", "*1"} {
			if !strings.HasPrefix(got[i], want) {
				t.Errorf("reply %d = %q, want %s", i, got[i], want)
			}
		}
		if got := s.used("shop", "pace", "pipe"); got != 2 {
			t.Errorf("%d hits, want 2", got)
		}
	})
	bubble.Step(t, "a proxy has a field of its own for its key", func(t *testing.T) {
		const question = "GET /v1/decide?domain=blog&header.client=Authorization"
		code, answer := s.as("").http(question, "", "Authorization", "ann", "Weir-Authorization", "bearer "+blog.key)
		if used := s.used("blog", "pace", "ann"); code != http.StatusOK || used != 1 {
			t.Errorf("%d %s and %d hits, want 200 and 1", code, answer, used)
		}
	})
}

func TestScopeOfAdministration(t *testing.T) { bubble.Run(t, testScopeOfAdministration) }

func testScopeOfAdministration(t *testing.T) {
	s := startSecured(t)
	a, blog, two := s.admin, s.with("operator", "blog"), s.with("operator", "blog,news")
	const global = "domain: '*'\npolicies: [{name: everywhere, key: [client], limits: [{algorithm: fixed_window, rate: 50/30d}]}]"
	for _, change := range [][2]string{
		{"PUT /v1/policies/*", global},
		{"POST /v1/clients", `{"domain":"shop","id":"c"}` + "\n" + `{"domain":"blog","id":"c"}`},
		{"PUT /v1/lists/shop/l", `{"attribute":"user","entries":[{"value":"b"}]}`},
		{"PUT /v1/lists/blog/l", `{"attribute":"user","entries":[{"value":"b"}]}`},
		{"POST /v1/emergencies", `{"name":"wide","bypass":["shop/first","blog/first"],"for":"1h","change_reason":"test"}`},
	} {
		if code, answer := a.http(change[0], change[1]); code != http.StatusOK {
			t.Fatalf("%s: %s", change[0], answer)
		}
	}

	cursor := base64.RawURLEncoding.EncodeToString([]byte("shop/l/a"))
	for _, c := range []*caller{blog, two} {
		for name, answer := range map[string]fmt.Stringer{
			"policies":    must(c.GetPolicies(c.ctx, &weirv1.GetPoliciesRequest{})),
			"earlier":     must(c.GetPolicies(c.ctx, &weirv1.GetPoliciesRequest{Version: 1})),
			"history":     must(c.GetHistory(c.ctx, &weirv1.GetHistoryRequest{})),
			"clients":     must(c.GetClients(c.ctx, &weirv1.GetRecordsRequest{})),
			"lists":       must(c.GetLists(c.ctx, &weirv1.GetRecordsRequest{})),
			"parts":       must(c.GetLists(c.ctx, &weirv1.GetRecordsRequest{InParts: true})),
			"factors":     must(c.ListFactors(c.ctx, &weirv1.ListFactorsRequest{})),
			"emergencies": must(c.ListEmergencies(c.ctx, &weirv1.ListEmergenciesRequest{})),
			"warnings": must(c.ApplyPolicies(c.ctx, &weirv1.ApplyPoliciesRequest{
				DryRun: true, Documents: []*weirv1.Document{{Text: document("blog")}},
			})),
		} {
			if text := answer.String(); !strings.Contains(text, "blog") || strings.Contains(text, "shop") || strings.Contains(text, "everywhere") {
				t.Errorf("%s: want those of blog alone: %s", name, text)
			}
		}
		if got := must(c.GetLists(c.ctx, &weirv1.GetRecordsRequest{InParts: true, Cursor: cursor})); len(got.GetRecords()) > 0 {
			t.Errorf("a cursor shows a foreign list: %s", got)
		}
	}

	text := func(document string) string { return `{"text":` + strconv.Quote(document) + `}` }
	version := must(a.GetPolicies(a.ctx, &weirv1.GetPoliciesRequest{})).GetPolicyVersion()
	for _, call := range [][2]string{
		{"GET /v1/policies/*", ""},
		{"GET /v1/policies/none", ""},
		{"GET /v1/rollouts?domain=shop", ""},
		{"POST /v1/policies", `{"documents":[` + text(global) + `]}`},
		{"POST /v1/policies", `{"documents":[` + text("domain: blog\npolicies: []") + `,` + text(document("none")) + `]}`},
		{"POST /v1/explain", `{"domain":"blog","documents":[` + text(document("shop")) + `]}`},
		{"POST /v1/clients", `{"domain":"blog","id":"d"}` + "\n" + `{"domain":"shop","id":"d","tier":7}`},
		{"POST /v1/emergencies", `{"name":"e","bypass":["*/everywhere"],"for":"1h","change_reason":"test"}`},
		{"DELETE /v1/emergencies/wide", ""},
		{"POST /v1/warm", `{"all":true}`},
		{"POST /v1/keys/reset", `{"domain":"blog","policy":"everywhere","attributes":{"client":"c"}}`},
	} {
		if code, answer := blog.http(call[0], call[1]); code != http.StatusForbidden {
			t.Errorf("%s %s: %d %s, want 403", call[0], call[1], code, answer)
		}
	}
	if code, answer := blog.http("PUT /v1/policies/blog", "domain: shop\npolicies: []"); code != http.StatusBadRequest {
		t.Errorf("a foreign document under an own path: %d %s, want 400", code, answer)
	}
	if now := must(a.GetPolicies(a.ctx, &weirv1.GetPoliciesRequest{})).GetPolicyVersion(); now != version {
		t.Errorf("refused changes made version %d of %d", now, version)
	}

	must(a.Check(a.ctx, &weirv1.CheckRequest{Domain: "blog", Attributes: attributes("client", "c")}))
	must(blog.Reset(blog.ctx, &weirv1.ResetRequest{Attributes: attributes("client", "c")}))
	if own, shared := s.used("blog", "pace", "c"), s.used("blog", "everywhere", "c"); own != 0 || shared != 1 {
		t.Errorf("after a reset in blog: %d hits there and %d in domain *, want 0 and 1", own, shared)
	}

	must(blog.StartEmergency(blog.ctx, &weirv1.StartEmergencyRequest{
		Name: "own", Bypass: []string{"blog/jobs"}, ForNanos: int64(time.Hour), Actor: "somebody else", ChangeReason: "test",
	}))
	if got := must(a.GetHistory(a.ctx, &weirv1.GetHistoryRequest{Limit: 1})).GetChanges()[0].GetActor(); got != "operator-of-blog" {
		t.Errorf("the actor in the history is %q, want the principal", got)
	}
}

func TestOpenStreamsFollowTheirPrincipal(t *testing.T) {
	bubble.Run(t, testOpenStreamsFollowTheirPrincipal)
}

func testOpenStreamsFollowTheirPrincipal(t *testing.T) {
	s := startSecured(t)
	key := s.key("app", "limiter,operator", "shop", 0)
	a, app := s.admin, s.as(key.GetKey())
	checks, parts, redis := must(app.CheckStream(app.ctx)), must(app.ApplyPoliciesInParts(app.ctx)), app.redis()
	ask := func(domain string) (allowed bool, err error) {
		_ = checks.Send(&weirv1.CheckStreamRequest{Requests: []*weirv1.CheckRequest{{Domain: domain, Attributes: attributes("client", "c")}}})
		got, err := checks.Recv()
		return err == nil && got.GetResponses()[0].GetAllowed(), err
	}
	if err := parts.Send(&weirv1.ApplyPoliciesRequest{Documents: []*weirv1.Document{{Text: "domain: blog\npolicies: []"}}}); err != nil {
		t.Fatal(err)
	}
	if !must(ask("shop")) || must(ask("blog")) || redis.do("AUTH "+app.key, "WEIR.CHECK shop 1")[1] != "*5" {
		t.Fatal("want shop allowed and blog refused")
	}

	must(a.PutPrincipal(a.ctx, &weirv1.PutPrincipalRequest{Name: "app", Roles: []string{"limiter", "operator"}, Domains: []string{"blog"}}))
	if must(ask("shop")) || !must(ask("blog")) || !strings.HasPrefix(redis.do("WEIR.CHECK shop 1")[0], "-NOPERM") {
		t.Error("after a change of scope: want shop refused and blog allowed")
	}

	must(a.RevokeKey(a.ctx, &weirv1.RevokeKeyRequest{Id: key.GetId()}))
	if _, err := ask("blog"); status.Code(err) != codes.Unauthenticated {
		t.Errorf("a batch after the revocation: %v, want Unauthenticated", err)
	}
	if _, err := parts.CloseAndRecv(); status.Code(err) != codes.Unauthenticated {
		t.Errorf("a change that ends after the revocation: %v, want Unauthenticated", err)
	}
	if got := redis.do("WEIR.CHECK blog 1 client c")[0]; !strings.HasPrefix(got, "-NOAUTH") {
		t.Errorf("a command after the revocation: %s, want NOAUTH", got)
	}
	if got := s.used("blog", "pace", "c"); got != 1 {
		t.Errorf("%d hits in blog, want 1", got)
	}
}
