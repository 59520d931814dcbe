//go:build slow

package browser

import (
	"fmt"
	"testing"

	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// state returns an expression that is true if the page shows a state of its stream.
func state(word string) string { return shows(marked("live-state"), word) }

var (
	topKey     = marked("top-key")
	lostNotice = one("#lost") + ".checkVisibility()"
)

func TestDenialsAppearWithoutAReload(t *testing.T) {
	inBrowser(t)
	s := startSite(t, 2)
	b := s.newTab()
	s.node = s.Nodes[1] // checks go to the other node
	for i, page := range []struct{ path, row string }{{"/ui/", topKey}, {"/ui/keys", topKey}, {"/ui/violations", marked("violation")}} {
		b.open(page.path)
		b.run("window.same = true")
		b.waitBeats(1)
		user := fmt.Sprint("user-", i)
		s.deny(user, 3)
		b.wait(shows(page.row, user))
		b.want("window.same && " + state("live"))
	}
}

func TestPauseHolds(t *testing.T) {
	inBrowser(t)
	s := startSite(t, 1)
	b, witness := s.newTab(), s.newTab()
	b.open("/ui/")
	b.waitBeats(1)
	b.tabTo(marked("pause"))
	b.press(enterKey)
	b.wait(state("paused"))
	b.until("the end of the stream", func() bool { return b.traffic().streams == 0 })
	before := eval[string](b, one("main")+".innerHTML")

	s.deny("alice", 1)
	witness.open("/ui/")
	witness.wait(shows(topKey, "alice"))
	witness.waitBeats(3) // longer than the page waits before it connects again
	if eval[string](b, one("main")+".innerHTML") != before {
		t.Errorf("a paused page has changed: %s", b.shown())
	}
	b.press(enterKey)
	b.wait(shows(topKey, "alice") + " && " + state("live"))
}

func TestALostNodeIsTold(t *testing.T) {
	inBrowser(t)
	s := startSite(t, 1)
	b := s.newTab()
	b.open("/ui/")
	b.run("window.same = true")
	b.waitBeats(1)
	b.want("!" + lostNotice)
	s.node.Config.HTTPAddr = s.node.Addresses().HTTP
	s.Kill(s.node)
	b.wait(state("lost") + " && " + lostNotice)
	b.wantAccessible("while the node is lost")

	old := s.node
	nodetest.EventuallyWithin(t, patience, "the node starts on its old port", func() (err error) {
		s.node, err = s.Cluster.Cluster.StartAgain(s.ctx, old)
		return err
	})
	s.WaitReady()
	s.deny("alice", 1)
	b.wait(shows(topKey, "alice"))
	b.want("window.same && " + state("live") + " && !" + lostNotice)
	b.wantNoProblems("while the node is lost", "net::ERR_", "503")
}

// A browser has six connections to a node, so pages that were left must not keep their streams.
func TestTenPagesInOneTab(t *testing.T) {
	inBrowser(t)
	s := startSite(t, 1)
	b := s.newTab()
	pages := []string{"/ui/", "/ui/keys", "/ui/violations", "/ui/policies", "/ui/usage"}
	b.open("/ui/cluster")
	for i := range 10 {
		b.leave(func() { b.click(fmt.Sprintf("header nav a[href=%q]", pages[i%len(pages)])) })
		b.until("the page's stream", func() bool { return b.traffic().beats > 0 })
	}
	for i, move := range []struct{ steps, path string }{{"-4", "/ui/"}, {"+2", "/ui/violations"}, {"-1", "/ui/keys"}} {
		b.run("setTimeout(() => history.go(" + move.steps + "))")
		b.wait(fmt.Sprintf("location.pathname === %q", move.path))
		b.waitBeats(1)
		user := fmt.Sprint("user-", i)
		s.deny(user, 1)
		b.wait(shows("main tr", user) + " && " + state("live"))
	}
}

func TestFocusAndOpenTablesSurviveUpdates(t *testing.T) {
	inBrowser(t)
	s := startSite(t, 1)
	b := s.newTab()
	s.deny("alice", 3)
	b.open("/ui/")
	b.wait(shows(topKey, "alice"))
	b.tabTo("#live-checks summary")
	b.press(enterKey)
	b.run(`window.held = document.activeElement; window.before = held.parentElement.textContent`)
	s.deny("alice", 100)
	b.wait(`held.parentElement.textContent !== before`)
	b.want(`document.activeElement === held && held.parentElement.open`)

	// The numbers beside a link that has the focus go on.
	b.tabTo(topKey + " a[href*=alice]")
	b.run(`window.held = document.activeElement; window.before = held.closest("tr").textContent`)
	s.deny("alice", 10)
	b.wait(`held.closest("tr").textContent !== before`)

	// The link does not become that of another key, which would take its row.
	s.deny("bob", 200)
	b.waitBeats(3)
	b.want(`document.activeElement === held && held.textContent.includes("alice")`)
	b.tabTo("#live-policies a")
	b.wait(shows(topKey, "bob"))
}

// A link keeps the focus after a click that opens another tab, and after the button Back.
func TestAClickedLinkDoesNotHoldUpdates(t *testing.T) {
	inBrowser(t)
	s := startSite(t, 1)
	b := s.newTab()
	s.deny("alice", 1)
	b.open("/ui/")
	b.wait(shows(topKey, "alice"))
	b.run(`addEventListener("click", (event) => event.preventDefault())`)
	b.click(topKey + " a[href*=alice]")
	b.want(`document.activeElement.matches("a.key")`)
	s.deny("bob", 20)
	b.wait(shows(topKey, "bob"))
}

func TestTheStreamEndsWithTheKey(t *testing.T) {
	inBrowser(t)
	s := startSite(t, 1, withAuth)
	keys := weirv1.NewAuthClient(s.node.Conn)
	b := s.newTab()
	reader, err := keys.CreateKey(s.ctx, &weirv1.CreateKeyRequest{Name: "rita", Roles: []string{"reader"}, Domains: []string{"*"}})
	b.must(err)
	b.open("/ui/")
	b.logIn("wrong")
	b.wantAccessible("after a wrong key")
	b.logIn(reader.GetKey())
	b.wantNoProblems("before the login", "401")
	s.deny("alice", 1)
	b.wait(shows(topKey, "alice"))
	b.want(`document.cookie === ""`)

	b.waitBeats(1)
	_, err = keys.RevokeKey(s.ctx, &weirv1.RevokeKeyRequest{Id: reader.GetId()})
	b.must(err)
	b.wait(state("lost") + " && " + lostNotice)
	b.until("the end of the stream", func() bool { return b.traffic().streams == 0 })
	b.open("/ui/")
	b.want(one(marked("login-key")) + " && !" + shows("main", "alice"))
	b.wantNoProblems("after the key has ended", "401")
}
