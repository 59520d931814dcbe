// Package watchcmd has the commands that tell who is limited, why and since when: `weir stats`, `weir keys top`,
// `weir keys forget`, `weir usage` and `weir violations`.
//
// Their flags are named like the parameters of the HTTP API, and their JSON is that API's answer. The node checks
// the values. Standard error says what an answer lacks.
package watchcmd

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/weir-io/weir/internal/api/render"
	"github.com/weir-io/weir/internal/base/printable"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/nodes"
)

// ask is [nodes.Call] for the calls of watching.
func ask[Req, Resp any](
	ctx context.Context, f *nodes.Flags, method func(nodes.Service, context.Context, *Req, ...grpc.CallOption) (*Resp, error), req *Req,
) (*Resp, error) {
	r, err := nodes.Call(ctx, f, method, req)
	return r, nodes.Misasked(err)
}

// printJSON prints an answer as the HTTP API has it.
func printJSON(s *console.Streams, m proto.Message) error {
	return s.PrintJSON(json.RawMessage(render.JSON(m)))
}

// whyMissing are the reasons for which a member gives no answer.
const whyMissing = "down, out of reach, or run with --watch=false"

// warnMissing names the members that did not answer.
func warnMissing(s *console.Streams, missing []string) {
	if len(missing) > 0 {
		s.Warn("no response from %s (%s): the checks received there are left out", strings.Join(missing, ", "), whyMissing)
	}
}

// warnSampled says if counts are scaled up from a sample.
func warnSampled(s *console.Streams, lookedAt float64) {
	if lookedAt > 0 && lookedAt < 1 {
		s.Warn("counts are estimates: %.3g %% of the checks were looked at, as there were more than --watch-rate", min(100*lookedAt, 99.9))
	}
}

// warnIncomplete says which counts a response lacks. JSON has the time since which it is complete.
func warnIncomplete(s *console.Streams, r render.Counts) {
	warnMissing(s, r.GetMissing())
	for _, gap := range render.Gaps(r) {
		s.Warn("%s", gap)
	}
	if since := r.GetSince(); since != nil && !s.JSON {
		s.Note("counts are complete only since %s, when a node started", timeText(since))
	}
}

// filtered describes the filters that are set, from pairs of a flag's name and its value.
func filtered(pairs ...string) string {
	var set []string
	for pair := range slices.Chunk(pairs, 2) {
		if pair[1] != "" {
			set = append(set, "--"+pair[0], pair[1])
		}
	}
	if len(set) == 0 {
		return ""
	}
	return " for " + strings.Join(set, " ")
}

// keyText writes a key as weir check takes it. A key is empty if its policy has none, or if it was forgotten.
func keyText(key map[string]string) string {
	return cmp.Or(printable.Pairs(key), "-")
}

// A customerKey is a key that may be of a customer with a name.
type customerKey interface {
	GetKey() map[string]string
	GetCustomer() string
}

// namedKey is keyText with the name of the key's customer.
func namedKey(k customerKey) string {
	return keyText(k.GetKey()) + strings.TrimSuffix(" ("+k.GetCustomer()+")", " ()")
}

func timeText(t *timestamppb.Timestamp) string { return t.AsTime().Format(time.RFC3339) }

func percent(part, whole uint64) string { return console.Percent(int64(part), int64(whole)) }
