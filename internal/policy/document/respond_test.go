package document_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/policy/document"
)

func TestRespond(t *testing.T) {
	plain := parse(t, doc("d", "name: a"))
	for written, want := range map[string]document.Respond{
		"off": document.RespondOff, `"off"`: document.RespondOff, "OFF": document.RespondOff,
		"propose": document.RespondPropose, "Apply": document.RespondApply,
	} {
		d := parse(t, doc("d", "name: a")+"respond: "+written+"\n")
		if d.Respond != want {
			t.Errorf("respond: %s is %v, want %v", written, d.Respond, want)
		}
		plan := document.Diff(plain, d)
		if len(plan) != 1 || plan[0].Policy != document.WholeDocument || plan[0].Changes[0] != "respond: none -> "+want.String() {
			t.Errorf("respond: %s has the plan %v", written, plan)
		}
	}
}

func TestBadRespond(t *testing.T) {
	for text, want := range map[string]string{
		doc("d", "name: a") + "respond: false": `write "off" in quotes`,
		doc("d", "name: a") + "respond: aply":  `did you mean "apply"`,
		doc("d", "name: a") + "respond:":       "blank",
		doc("d") + "respond: apply":            "would have no effect",
	} {
		if _, err := document.Parse("", []byte(text)); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
	parse(t, doc("d", "name: none, key: [], limits: unlimited, mode: off")+"respond: apply") // the remedy
}
