//go:build slow

package browser

import (
	"strings"
	"testing"
)

// wantLimit fails unless checks meet a limit of per-user.
func (s *site) wantLimit(when string, want int) {
	s.t.Helper()
	allowed := 0
	for range want + 2 {
		if s.check(when).GetAllowed() {
			allowed++
		}
	}
	if allowed != want {
		s.t.Errorf("%s: a new user is allowed %d checks, want %d", when, allowed, want)
	}
}

func TestEditPlanApplyAndRollBackByKeyboard(t *testing.T) {
	inBrowser(t)
	s := startSite(t, 1)
	b := s.newTab()
	b.open("/ui/")
	b.follow(`a[href="/ui/policies"]`)
	b.follow(marked("policy-row") + ` a[href$="/per-user"]`)
	b.follow(marked("edit"))

	b.tabTo(marked("policy-text"))
	b.press(selectAll)
	b.write("domain: [")
	b.follow(marked("plan"))
	b.want(one(marked("policy-text")) + `.value === "domain: [" && !` + one(marked("apply")))
	b.wantAccessible("a text with a mistake")
	b.wantNoProblems("a text with a mistake", "status of 4")

	b.tabTo(marked("policy-text"))
	b.press(selectAll)
	b.write(strings.Replace(shop, "2/hour", "5/hour", 1))
	b.follow(marked("plan"))
	b.want(shows(marked("plan-entry"), "per-user"))
	b.wantAccessible("a plan")
	s.wantLimit("planned", 2)

	b.tabTo(marked("reason"))
	b.write("more for all")
	b.follow(marked("apply"))
	b.want(shows(marked("done"), "more for all") + " && " + shows(marked("version-row"), "more for all"))
	b.wantAccessible("a change that is done")
	s.wantLimit("applied", 5)

	b.follow(marked("rollback"))
	b.want(shows(marked("plan-entry"), "per-user"))
	b.tabTo(marked("reason"))
	b.write("too many")
	b.leave(func() { b.press(enterKey) })
	b.want(shows(marked("done"), "too many"))
	s.wantLimit("rolled back", 2)
}
