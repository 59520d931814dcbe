//go:build slow

package browser

import "testing"

func TestAProblemLeadsToItsLine(t *testing.T) {
	inBrowser(t)
	b := startSite(t, 1).newTab()
	b.resize(390)
	b.open("/ui/policies/blog/~edit")
	text := one(marked("policy-text"))
	b.run(text + `.value = ` + text + `.value.replace("100/m", "soon")`)
	b.follow(marked("plan"))
	b.click("a[data-line]")
	b.want(`document.activeElement.value.slice(document.activeElement.selectionStart, document.activeElement.selectionEnd).includes("soon")`)
	b.want(`document.querySelector(".editor pre").textContent.split("\n").length === ` + text + `.value.split("\n").length`)
	b.wantAccessible("an editor with a problem")
	b.wantNoProblems("an editor with a problem", "400")
}

func TestTheEditorKeepsItsTextWhenTheLoginEnds(t *testing.T) {
	inBrowser(t)
	s := startSite(t, 1, withAuth)
	b := s.newTab()
	b.open("/ui/login")
	b.logIn(s.adminKey)
	b.open("/ui/policies/blog/~edit")
	b.run(one(marked("policy-text")) + `.value += "# <mine>\n"`)
	b.do("Network.clearBrowserCookies", object{})
	b.follow(marked("plan"))
	b.wantAccessible("a form whose login has ended")
	b.wantNoProblems("a form whose login has ended", "401")
	// Tabs of tests share no cookies, so a request stands for the other tab.
	b.run(`fetch("/ui/login", {method: "POST", body: new URLSearchParams({key: "` + s.adminKey + `"})}).then(() => (window.loggedIn = true))`)
	b.wait(`window.loggedIn === true`)
	b.follow(marked("send-again"))
	b.want(one(marked("policy-text")) + `.value.endsWith("# <mine>\n")`)
	b.want(one(marked("apply")) + ` !== null`)
}
