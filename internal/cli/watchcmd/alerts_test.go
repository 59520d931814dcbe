package watchcmd

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/weir-io/weir/internal/cli/console"
	_ "github.com/weir-io/weir/internal/test/testenv"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestAlertsArePrintedWithEachRunbookOnce(t *testing.T) {
	at := &timestamppb.Timestamp{}
	firing := func(name, summary string) *weirv1.Alert {
		return &weirv1.Alert{Name: name, Severity: "info", State: "firing", Summary: summary, Since: at, RunbookUrl: "#" + name}
	}
	var out strings.Builder
	printAlerts(&console.Streams{Out: &out, Err: &out}, &weirv1.ListAlertsResponse{
		Judge: "n1", Judged: at, Alerts: []*weirv1.Alert{firing("A", "one"), firing("A", "two"), firing("B", "\x1b[2J")},
		Receivers: []*weirv1.AlertReceiver{{Name: "bot", Type: "webhook", Waiting: 2, Failure: "a\nb"}},
	})
	want := `ALERT  SEVERITY  STATE   SUMMARY
A      info      firing  one, since 1970-01-01T00:00:00Z
A      info      firing  two, since 1970-01-01T00:00:00Z
B      info      firing  \x1b[2J, since 1970-01-01T00:00:00Z

RECEIVER  TYPE     WAITING  FAILURE
bot       webhook        2  a\nb

evaluated by n1 at 1970-01-01T00:00:00Z
runbook: #A
runbook: #B
`
	if out.String() != want {
		t.Errorf("got\n%swant\n%s", &out, want)
	}
}
