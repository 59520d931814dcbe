package watchcmd

import (
	"context"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/nodes"
	"github.com/weir-io/weir/internal/file/filetext"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Silence is `weir silence`.
type Silence struct {
	nodes.Flags
	Alert  string            `arg:"" help:"The name of the alert, as weir alerts lists it."`
	Label  map[string]string `placeholder:"NAME=VALUE" help:"Silence only the instances with this label. Repeatable."`
	For    time.Duration     `xor:"end" placeholder:"TIME" help:"How long the silence lasts, at most 30d."`
	Until  string            `xor:"end" placeholder:"DATE" help:"When it ends, such as 2027-01-31T08:00:00Z."`
	End    bool              `xor:"end" help:"End the silence with these labels now."`
	Reason string            `placeholder:"TEXT" help:"Reason, shown with the silence and recorded in the audit log."`
}

// Help is shown by --help.
func (Silence) Help() string {
	return `Suppresses the notifications of an alert. A receiver that was already notified of it is still notified when it is resolved. weir alerts lists the silences.

Examples:

  weir silence WeirNodeDown --label instance=n2 --for 2h --reason "new disk"
  weir silence WeirNodeDown --label instance=n2 --end`
}

// Run changes the silence.
func (c *Silence) Run(ctx context.Context, s *console.Streams) error {
	in := &weirv1.PutSilenceRequest{Alert: c.Alert, Labels: c.Label, Reason: c.Reason, End: c.End}
	switch {
	case c.For != 0:
		now, err := nodes.Now(ctx, &c.Flags)
		if err != nil {
			return err
		}
		in.Until = timestamppb.New(now.Add(c.For))
	case c.Until != "":
		until, err := filetext.DateOrTime(c.Until)
		if err != nil {
			return console.Usage("--until: %v", err)
		}
		in.Until = timestamppb.New(until)
	case !c.End:
		return console.Usage("give --for, --until or --end")
	}
	r, err := nodes.Call(ctx, &c.Flags, nodes.Service.PutSilence, in)
	if err != nil {
		return nodes.Misasked(err)
	}
	if missing := r.GetMissing(); len(missing) > 0 {
		s.Warn("no response from %s: members learn of the change when they return", strings.Join(missing, ", "))
	}
	switch {
	case s.JSON:
		return printJSON(s, r)
	case c.End:
		s.Printf("the silence of %s has ended\n", r.GetSilence().GetAlert())
	default:
		s.Printf("%s is silenced until %s\n", r.GetSilence().GetAlert(), timeText(r.GetSilence().GetUntil()))
	}
	return nil
}

func printSilences(s *console.Streams, silences []*weirv1.Silence) {
	if len(silences) == 0 {
		return
	}
	t := console.Table{Head: []string{"SILENCED", "LABELS", "UNTIL", "BY", "REASON"}, TextLast: true}
	for _, one := range silences {
		t.Add(one.GetAlert(), keyText(one.GetLabels()), timeText(one.GetUntil()), one.GetActor(), one.GetReason())
	}
	s.Printf("\n")
	t.Print(s.Out, "")
}
