// Package watch has what the parts of watching share: their configuration, windows of time, and questions
// to all members.
//
// Each node notes the checks that clients ask of it, whichever node owns their keys. A node that is asked
// for usage or violations merges the notes of all members. These notes are not replicated, so those of a node are
// missing while it is down, and the answer names it. Only the ledger is kept by the owners of the keys, and replicated.
package watch

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/fanout"
	"github.com/weir-io/weir/internal/base/shed"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/security/auth"
	"github.com/weir-io/weir/internal/watch/directory"
	"github.com/weir-io/weir/internal/watch/label"
	"github.com/weir-io/weir/ring"
)

// Config is what each part of watching is made of.
type Config struct {
	NodeID  string
	Memory  int64 // the most bytes that this part may hold
	Members Members
	// Table returns the members as the node knows them now. It is nil if they never change.
	Table    func() []ring.Member
	Namer    *label.Namer
	Policies func() *policy.Snapshot // those in force
	// Clients returns the records of a domain as they are now.
	Clients func(domain string) *directory.Clients
	Clock   clock.Clock
	Metrics prometheus.Registerer
	Logger  *slog.Logger
	Shed    *shed.Counts // counts the streams that are refused as too many
}

// Members are the nodes of a cluster, this one included.
type Members interface {
	fanout.Mux
	fanout.Gatherer
}

// askTime is how long a member may take to answer. It leaves the rest of a second for merging.
const askTime = 800 * time.Millisecond

// Answers are what the members said to one question.
type Answers[A any] struct {
	Nodes   []string // that answered, sorted
	Of      []A      // in the order of Nodes
	Missing []string // that did not answer in time, or with something that cannot be read; sorted
}

// Ask puts a question to all members. It returns an error only if the question cannot be encoded.
func Ask[Q, A any](ctx context.Context, by *fanout.Asker, topic fanout.Topic[Q, A], question Q) (Answers[A], error) {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	got, err := topic.Gather(ctx, by, question)
	out := Answers[A]{Nodes: got.Nodes(), Missing: got.Missing()}
	for _, id := range out.Nodes {
		out.Of = append(out.Of, got.Of[id])
	}
	return out, err
}

// AskRaw is [Ask] for the topics of v0.3.0 whose handlers write their own bytes.
func AskRaw[A any](ctx context.Context, by *fanout.Asker, name string, question []byte,
	decode func([]byte) (A, error),
) Answers[A] {
	topic := fanout.LegacyTopic(name, fanout.Verbatim[[]byte](), fanout.Codec[A]{Decode: decode})
	answers, _ := Ask(ctx, by, topic, question) // bytes need no encoding
	return answers
}

// Domains returns the domains that a question is about: the one that it names, or else all of its caller's.
// It is an error if the caller may not see the one that it names.
func Domains(ctx context.Context, named string) ([]string, error) {
	caller := auth.CallerOf(ctx)
	if named == "" {
		caller.Read("")
	}
	switch {
	case named != "":
		if _, refused := limiter.Confine(caller, named); refused != nil {
			return nil, refused
		}
		return []string{named}, nil
	case caller.Limited():
		return append([]string{}, caller.Scope...), nil // never nil, which stands for all
	}
	return nil, nil
}

// Covers reports whether a domain is among those that [Domains] returned. Unlike in a caller's scope, "*"
// stands for the policies of that domain alone, and nil for all domains.
func Covers(domains []string, domain string) bool {
	return domains == nil || slices.Contains(domains, domain)
}

// A Window is a span of time that ends now.
type Window struct {
	Name   string
	Length time.Duration
}

// The windows.
var (
	Minute     = Window{"1m", time.Minute}
	TenMinutes = Window{"10m", 10 * time.Minute}
	Hour       = Window{"1h", time.Hour}
	Day        = Window{"24h", 24 * time.Hour}
	Week       = Window{"7d", 7 * 24 * time.Hour}
)

// ParseWindow returns the window of a name, or usual if the name is empty. It refuses those longer than longest.
func ParseWindow(name string, usual, longest Window) (Window, error) {
	if name == "" {
		return usual, nil
	}
	var names []string
	for _, w := range []Window{Minute, TenMinutes, Hour, Day, Week} {
		if w.Length > longest.Length {
			break
		}
		if strings.EqualFold(name, w.Name) {
			return w, nil
		}
		names = append(names, w.Name)
	}
	return Window{}, Invalid("window", "%.32q is not one of %s", name, strings.Join(names, ", "))
}

// Limit returns the number of rows that a question asks for, or usual for 0.
func Limit(asked uint32, usual, most int) (int, error) {
	switch {
	case asked == 0:
		return usual, nil
	case int64(asked) > int64(most):
		return 0, Invalid("limit", "%d is too many: ask for at most %d", asked, most)
	}
	return int(asked), nil
}

// Invalid returns the error of a question with a wrong field.
func Invalid(field, format string, args ...any) error {
	return &limiter.Error{Code: limiter.InvalidArgument, Field: field, Message: fmt.Sprintf(format, args...)}
}
