package violations_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/weir-io/weir/internal/limiter"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

type listRequest = weirv1.ListViolationsRequest

func TestListJoinsTheNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, 1<<20)
		a, b, began := r.start("a"), r.start("b"), time.Now()
		peek := request("shop", "user=7")
		peek.Peek = true
		// No node sees two denials within a minute.
		for _, m := range []*member{a, b, a} {
			m.check(request("shop", "user=7", "path=/x"), peek)
			time.Sleep(40 * time.Second)
		}
		got := b.list(nil)
		want := &weirv1.Violation{
			Id: a.list(nil)[0].GetId(), Since: timestamppb.New(began), Last: timestamppb.New(began.Add(80 * time.Second)),
			Domain: "shop", Policy: "user", LimitName: "day", Key: map[string]string{"user": "7"}, Denied: 3, Hits: 6, Limit: 1,
			RetryAfter: -1, Reason: "limited", Mode: "enforce", Nodes: []string{"a", "b"}, Owner: "owner", PolicyVersion: 1,
			Attributes: map[string]string{"user": "7", "path": "/x"},
		}
		if len(got) != 1 || !proto.Equal(got[0], want) {
			t.Fatalf("got %v, want %v", got, want)
		}
		s := b.follow(nil)
		b.deny("7")
		s.expect(time.Second, "violation 7×4")
		if id := s.last().GetViolation().GetId(); id != want.GetId() {
			t.Errorf("the stream has id %s, the list %s", id, want.GetId())
		}
		time.Sleep(time.Minute)
		a.deny("7")
		if got = b.list(nil); len(got) != 2 || got[0].GetEnded() || got[0].GetId() == want.GetId() || !got[1].GetEnded() || got[1].GetId() != want.GetId() {
			t.Errorf("got %v, want a new episode and the ended one", got)
		}
		s.Close()
		time.Sleep(25 * time.Hour)
		if got = b.list(nil); len(got) != 0 || b.Bytes() > 1000 {
			t.Errorf("after a day: %v in %d bytes", got, b.Bytes())
		}
	})
}

func TestBlockedPathWithParametersIsListedByItsPath(t *testing.T) {
	synctest.Test(t, testBlockedPathWithParametersIsListedByItsPath)
}

func testBlockedPathWithParametersIsListedByItsPath(t *testing.T) {
	a := newRig(t, 1<<20).start("a")
	a.check(request("shop", "path=/closed;x"))
	if got := a.list(&listRequest{}); len(got) != 1 || got[0].GetKey()["path"] != "/closed;x" {
		t.Errorf("got %v, want one violation with the path as its key", got)
	}
}

func TestListFilters(t *testing.T) { synctest.Test(t, testListFilters) }

func testListFilters(t *testing.T) {
	r := newRig(t, 1<<20)
	a := r.start("a")
	a.check(request("shop", "user=7", "client_ip=2001:db8::1"), request("blog", "header:api_key=se:cret"), request("shop", "user_agent=bot"))
	hash := r.names.Value(r.policies, "header:api_key", "se:cret")
	const user, bot = "user limited enforce map[user:7]", "list:bots blocked enforce map[user_agent:bot]"
	key := "keys limited shadow map[header:api_key:" + hash + "]"
	for _, c := range []struct {
		in   *listRequest
		want string
	}{
		{&listRequest{Domain: "blog"}, key},
		{&listRequest{Domain: "*"}, ""},
		{&listRequest{Policy: "list:bots"}, bot},
		{&listRequest{Attribute: "user:7"}, user},
		{&listRequest{Attribute: "user:70"}, ""},
		{&listRequest{Attribute: "client_ip:2001:DB8:0::1"}, user},
		{&listRequest{Attribute: "header:api_key:se:cret"}, key},
		{&listRequest{Attribute: "header:api_key:" + hash}, key},
		{&listRequest{Since: timestamppb.New(time.Date(9000, 1, 1, 0, 0, 0, 0, time.UTC))}, ""},
	} {
		var got string
		for _, v := range a.list(c.in) {
			got += fmt.Sprint(v.GetPolicy(), " ", v.GetReason(), " ", v.GetMode(), " ", v.GetKey())
		}
		if got != c.want {
			t.Errorf("%v: got %q, want %q", c.in, got, c.want)
		}
	}
	for field, in := range map[string]*listRequest{
		"attribute": {Attribute: "user"}, "cursor": {Cursor: "1-2x"}, "limit": {Limit: 1001}, "domain": {Domain: "a b"},
		"policy": {Policy: strings.Repeat("p", 999)}, "since": {Since: &timestamppb.Timestamp{Nanos: -1}},
	} {
		_, err := a.List(t.Context(), in)
		if e, ok := errors.AsType[*limiter.Error](err); !ok || e.Field != field {
			t.Errorf("%v: got %v, want an error of %s", in, err, field)
		}
	}
}

func TestPagesHaveEachEpisodeOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, 4<<20)
		members, random := []*member{r.start("a"), r.start("b"), r.start("c")}, rand.New(rand.NewPCG(1, 2))
		type episode struct {
			user        string
			since, last time.Time
			denied      int
		}
		var all []*episode
		open := map[string]*episode{}
		for range 900 {
			time.Sleep(time.Duration(random.IntN(2)) * time.Second)
			user := fmt.Sprint(random.IntN(100))
			members[random.IntN(3)].deny(user)
			if open[user] == nil || time.Since(open[user].last) >= time.Minute {
				open[user] = &episode{user: user, since: time.Now()}
				all = append(all, open[user])
			}
			open[user].last = time.Now()
			open[user].denied++
		}
		for _, since := range []time.Time{time.Unix(0, 0), time.Now().Add(-200 * time.Second)} {
			var got, want []string
			for _, e := range all {
				if !e.last.Before(since) {
					want = append(want, fmt.Sprint(e.since.Unix(), e.denied, " ", e.user))
				}
			}
			in := &listRequest{Limit: 9, Since: timestamppb.New(since)}
			for page := 0; page == 0 || in.Cursor != ""; page++ {
				out, err := members[page%3].List(t.Context(), in)
				if in.Cursor = out.GetNextCursor(); err != nil || in.Cursor != "" && len(out.GetViolations()) != 9 {
					t.Fatalf("page %d: %v, %v", page, out, err)
				}
				for _, v := range out.GetViolations() {
					got = append(got, fmt.Sprint(v.GetSince().GetSeconds(), v.GetDenied(), " ", v.GetKey()["user"]))
				}
			}
			if since.Unix() == 0 && !slices.IsSortedFunc(got, func(a, b string) int { return strings.Compare(b[:9], a[:9]) }) {
				t.Errorf("not the newest first: %v", got)
			}
			slices.Sort(got)
			if slices.Sort(want); !slices.Equal(got, want) {
				t.Errorf("since %v:\n got %v\nwant %v", since, got, want)
			}
		}
	})
}

func TestListNamesMembersThatHangOrTalkNonsense(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, 1<<20)
		a, c, began := r.start("a"), r.start("c"), time.Now()
		r.set("b", nil)
		for topic, h := range c.handlers {
			c.handlers[topic] = func(ctx context.Context, question []byte) ([]byte, error) {
				answer, err := h(ctx, question)
				return answer[:len(answer)-1], err
			}
		}
		a.deny("7")
		c.deny("8")
		out, err := a.List(t.Context(), nil)
		got := fmt.Sprint(out.GetNodes(), out.GetMissing(), len(out.GetViolations()), err)
		if got != "[a] [b c] 1 <nil>" || time.Since(began) >= time.Second {
			t.Errorf("got %s after %v", got, time.Since(began))
		}
	})
}

func TestListFindsAValueByItsKey(t *testing.T) { synctest.Test(t, testListFindsAValueByItsKey) }

func testListFindsAValueByItsKey(t *testing.T) {
	a := newRig(t, 1<<20).start("a")
	a.check(request("login", "account=Ann"), request("login", "client_ip=2001:db8::17"))
	for attribute, want := range map[string]int{"account:Ann": 1, "account:Bob": 0, "client_ip:2001:db8::18": 1, "client_ip:2001:db9::17": 0} {
		if got := a.list(&listRequest{Attribute: attribute}); len(got) != want {
			t.Errorf("%s: got %v, want %d", attribute, got, want)
		}
	}
}
