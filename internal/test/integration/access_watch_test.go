package integration

import (
	"bufio"
	"io"
	"net/http"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/test/bubble"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// overLimit has a user denied in a domain.
func (s *secured) overLimit(domain, user string) {
	must(s.admin.Check(s.admin.ctx, &weirv1.CheckRequest{Domain: domain, Hits: 10, Attributes: attributes("user", user)}))
}

func TestScopeOfWatching(t *testing.T) { bubble.Run(t, testScopeOfWatching) }

func testScopeOfWatching(t *testing.T) {
	s := startSecured(t)
	s.overLimit("shop", "of-shop")
	s.overLimit("blog", "of-blog")
	blog := s.with("operator", "blog")
	for _, path := range []string{"stats", "keys/top", "usage", "usage?by=policy", "usage?by=user", "violations", "cost"} {
		if _, answer := blog.http("GET /v1/"+path, ""); !strings.Contains(answer, "blog") || strings.Contains(answer, "shop") {
			t.Errorf("%s shows an operator of blog %.600s", path, answer)
		}
	}
	if code, answer := blog.http("POST /v1/keys/forget", `{"attribute":"user","value":"of-shop"}`); !strings.Contains(answer, `"erased":0`) {
		t.Errorf("forgetting a user of another domain: %d %s", code, answer)
	}
}

func TestStreamsOfViolationsEndWithTheirKey(t *testing.T) {
	bubble.Run(t, testStreamsOfViolationsEndWithTheirKey)
}

func testStreamsOfViolationsEndWithTheirKey(t *testing.T) {
	s := startSecured(t)
	key := s.key("analyst", "reader", "blog", 0)
	c := s.as(key.GetKey())
	r := must(http.NewRequestWithContext(c.ctx, http.MethodGet, "https://"+s.Addresses().HTTP+"/v1/violations/stream", nil))
	r.Header.Set("Authorization", "Bearer "+c.key)
	web := must(c.web.Do(r))
	defer func() { _ = web.Body.Close() }()
	stream := must(weirv1.NewWatchClient(c.conn).StreamViolations(c.ctx, &weirv1.StreamViolationsRequest{}))
	must(stream.Header())

	s.overLimit("shop", "foreign")
	s.overLimit("blog", "first")
	if got := must(stream.Recv()).GetViolation().GetKey()["user"]; got != "first" {
		t.Errorf("the first event is of user %q, want first", got)
	}
	lines, line := bufio.NewReader(web.Body), ""
	for !strings.HasPrefix(line, "data:") {
		line = must(lines.ReadString('\n'))
	}
	if !strings.Contains(line, `"first"`) {
		t.Errorf("the first event is %s, want one of user first", line)
	}

	must(s.admin.RevokeKey(s.admin.ctx, &weirv1.RevokeKeyRequest{Id: key.GetId()}))
	s.overLimit("blog", "second")
	if e, err := stream.Recv(); status.Code(err) != codes.Unauthenticated {
		t.Errorf("after the revocation: %v, %v; want Unauthenticated", e, err)
	}
	if rest := string(must(io.ReadAll(lines))); strings.Contains(rest, "second") {
		t.Errorf("after the revocation: %s", rest)
	}
}
