package securitycmd

import (
	"context"
	"encoding/json"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/internal/api/render"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/input"
	"github.com/weir-io/weir/internal/cli/nodes"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Security is `weir security`.
type Security struct {
	List    listCmd    `cmd:"" help:"List or follow incidents, the open ones first."`
	Show    showCmd    `cmd:"" help:"Show an incident with its evidence and its proposal."`
	Apply   applyCmd   `cmd:"" help:"Apply the proposed response to an open incident."`
	Undo    undoCmd    `cmd:"" help:"End the response to an incident at once."`
	Dismiss dismissCmd `cmd:"" help:"Mark an incident as a false alarm, and raise no alarm for its subjects for a day."`
	Rules   rulesCmd   `cmd:"" help:"Print the detection rules, with their thresholds and reasons."`
}

// ask is [nodes.Call] for the calls of weir.v1.Security.
func ask[Req, Resp any](
	ctx context.Context, f *nodes.Flags, method func(nodes.Service, context.Context, *Req, ...grpc.CallOption) (*Resp, error), req *Req,
) (*Resp, error) {
	r, err := nodes.Call(ctx, f, method, req)
	return r, nodes.Misasked(err)
}

// printMessage prints an answer as the HTTP API has it.
func printMessage(s *console.Streams, m proto.Message) error {
	return s.PrintJSON(json.RawMessage(render.JSON(m)))
}

// An answer is the arguments of the commands that answer an incident.
type answer struct {
	nodes.Flags
	ID     string `arg:"" help:"The incident, as weir security list names it."`
	Reason string `placeholder:"TEXT" help:"Reason to record in the history."`
}

type answerCall = func(nodes.Service, context.Context, *weirv1.AnswerIncidentRequest, ...grpc.CallOption) (*weirv1.AnswerIncidentResponse, error)

// send makes the call, and prints the incident as it is afterwards.
func (a *answer) send(ctx context.Context, s *console.Streams, call answerCall) error {
	r, err := ask(ctx, &a.Flags, call, &weirv1.AnswerIncidentRequest{Id: a.ID, Actor: input.Actor(), ChangeReason: a.Reason})
	if err != nil {
		return err
	}
	if s.JSON {
		return printMessage(s, r)
	}
	printRows(s, r.GetIncident())
	return nil
}

type (
	applyCmd struct {
		Answer answer `embed:""`
	}
	undoCmd struct {
		Answer answer `embed:""`
	}
	dismissCmd struct {
		Answer answer `embed:""`
	}
)

// Help is shown by --help.
func (applyCmd) Help() string {
	return `The proposal is simulated again, and starts as an emergency. It ends with the incident, and after an hour at most.

Example:

  weir security apply 3f9c2a71d0b4 --reason "logins are slow"`
}

// Run applies the response.
func (c *applyCmd) Run(ctx context.Context, s *console.Streams) error {
	return c.Answer.send(ctx, s, nodes.Service.ApplyResponse)
}

// Help is shown by --help.
func (undoCmd) Help() string {
	return `The incident stays open. Its response comes back only with weir security apply.

Example:

  weir security undo 3f9c2a71d0b4 --reason "it hits a partner"`
}

// Run ends the response.
func (c *undoCmd) Run(ctx context.Context, s *console.Streams) error {
	return c.Answer.send(ctx, s, nodes.Service.UndoResponse)
}

// Help is shown by --help.
func (dismissCmd) Help() string {
	return `The incident and its response both end. To exempt a client permanently, put it on an allow list.

Example:

  weir security dismiss 3f9c2a71d0b4 --reason "our own load test"`
}

// Run calls the incident false.
func (c *dismissCmd) Run(ctx context.Context, s *console.Streams) error {
	return c.Answer.send(ctx, s, nodes.Service.DismissIncident)
}
