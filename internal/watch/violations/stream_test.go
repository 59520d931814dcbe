package violations_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weir-io/weir/internal/base/shed"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

type streamRequest = weirv1.StreamViolationsRequest

func TestStreamFollowsAnEpisode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, 1<<20)
		a, b := r.start("a"), r.start("b")
		b.deny("old")
		time.Sleep(5 * time.Second)
		s, other := a.follow(nil), a.follow(&streamRequest{Domain: "blog"})
		b.deny("7")
		s.expect(300*time.Millisecond, "violation 7×1")
		id := s.last().GetViolation().GetId()
		a.deny("7")
		s.expect(300*time.Millisecond, "")
		late := a.follow(nil)
		b.deny("7")
		s.expect(5*time.Second, "update 7×3")
		late.expect(0, "violation 7×3")
		s.expect(52*time.Second, "violation old×1, end old×1")
		s.expect(4*time.Second, "end 7×3")
		if v := s.last().GetViolation(); v.GetId() != id || !v.GetEnded() || len(v.GetNodes()) != 2 {
			t.Errorf("got %v, want %s ended at two nodes", v, id)
		}
		b.deny("7")
		if s.expect(time.Second, "violation 7×1"); s.last().GetViolation().GetId() == id {
			t.Error("a later episode has the same id")
		}
		other.expect(0, "")
	})
}

func TestStreamResumes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, 4<<20)
		a, b := r.start("a"), r.start("b")
		s := a.follow(nil)
		b.deny("7")
		s.expect(time.Second, "violation 7×1")
		s.Close()
		b.deny("7")
		time.Sleep(time.Second)
		b.deny("8")
		time.Sleep(10 * time.Second)
		resume := &streamRequest{LastEventId: s.last().GetId()}
		s = a.follow(resume)
		s.expect(time.Second, "update 7×2, violation 8×1")
		s.Close()

		time.Sleep(31 * time.Second)
		asked := r.questions()
		time.Sleep(5 * time.Second)
		if r.questions() != asked {
			t.Error("a node without readers asks its members")
		}
		for _, m := range []*member{a, b} {
			m.follow(resume).expect(time.Second, "dropped ×0, violation 8×1, violation 7×2")
		}

		// The open episodes come in several pieces, and a stream may break among them.
		b.check(users(0, 200)...)
		time.Sleep(time.Second)
		s = a.follow(&streamRequest{LastEventId: "unknown"})
		s.read(0)
		again := a.follow(&streamRequest{LastEventId: s.events[100].GetId()})
		if again.read(0); len(s.events) != 203 || len(again.events) != 102 {
			t.Errorf("got %d events and %d after resuming, want 203 and 102", len(s.events), len(again.events))
		}
	})
}

func TestStreamOutlivesMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, 1<<20)
		s := r.start("a").follow(nil)
		r.start("b").deny("7")
		s.expect(time.Second, "violation 7×1")
		r.start("b").deny("7")
		s.expect(time.Second, "update 7×2")
		r.set("b", nil)
		time.Sleep(time.Second)
		r.start("c").deny("8")
		s.expect(time.Second, "violation 8×1")
		s.expect(62*time.Second, "end 7×2, end 8×1")
	})
}

func TestForgetErasesListsAndEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newRig(t, 1<<20).start("a")
		s, slow := a.follow(&streamRequest{Domain: "shop"}), a.follow(nil)
		a.check(request("shop", "user=7"), request("blog", "user=7"))
		s.expect(time.Second, "violation 7×1")
		if n := a.Forget([]string{"shop"}, "user", "7"); n != 1 {
			t.Errorf("erased %d, want 1", n)
		}
		s.expect(time.Second, "end ×1")
		slow.read(0)
		for _, e := range slow.events {
			if v := e.GetViolation(); v.GetDomain() == "shop" && len(v.GetKey())+len(v.GetAttributes()) > 0 {
				t.Errorf("a slow reader got %v", e)
			}
		}
		if got := a.list(nil); len(got) != 1 || got[0].GetDomain() != "blog" {
			t.Errorf("got %v, want only that of blog", got)
		}
	})
}

func TestStreamsAreBounded(t *testing.T) { synctest.Test(t, testStreamsAreBounded) }

func testStreamsAreBounded(t *testing.T) {
	a := newRig(t, 1<<20).start("a")
	var s *reader
	for range 1024 {
		s = a.follow(nil)
	}
	if _, err := a.Follow(t.Context(), nil); err == nil || !strings.Contains(err.Error(), "1024 streams") {
		t.Errorf("got %v, want an error that names the bound", err)
	}
	if got := a.shed.At(shed.Streams); got != 1 {
		t.Errorf("%d refusals are counted, want 1", got)
	}
	s.Close()
	a.follow(nil)
}
