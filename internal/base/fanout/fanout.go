// Package fanout puts typed questions to all members of a cluster.
//
// A [Topic] joins a name to the messages of its question and its answer, so the node that asks and the nodes
// that answer use the same encoding. New topics are protobuf, and are made by [NewTopic].
//
// Topics and Askers are safe for concurrent use. The package starts no goroutine and retries nothing. The
// cluster bounds the size of messages and the time of a question.
package fanout

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/internal/base/collapse"
	"github.com/weir-io/weir/internal/base/condition"
)

// A Mux passes the questions that reach this node to the handlers of their topics. A cluster.Node is one.
type Mux interface {
	Handle(topic string, h func(ctx context.Context, question []byte) (answer []byte, err error))
}

// A Gatherer carries a question to all members, this node included. A cluster.Node is one.
type Gatherer interface {
	// Gather returns each member's id in exactly one of the two maps. The error of a member without a handler
	// for the topic has the gRPC code Unimplemented.
	Gather(ctx context.Context, topic string, question []byte) (answers map[string][]byte, failed map[string]error)
}

// An Asker sends questions, and logs the answers that cannot be read. It collapses repeated log lines, so its
// owner keeps it from one question to the next.
type Asker struct {
	members Gatherer
	log     *slog.Logger
}

// NewAsker returns an Asker of some members. A nil logger discards.
func NewAsker(members Gatherer, log *slog.Logger) *Asker {
	handler := slog.DiscardHandler
	if log != nil {
		handler = collapse.New(log.Handler(), "topic", "peer")
	}
	return &Asker{members: members, log: slog.New(handler)}
}

// A Topic is a kind of question Q, which each member answers with an A.
type Topic[Q, A any] struct {
	name     string
	question Codec[Q]
	answer   Codec[A]
}

// NewTopic returns a topic of protobuf messages. Its name needs no version, since messages can gain fields.
func NewTopic[Q, A proto.Message](name string) Topic[Q, A] {
	return Topic[Q, A]{name, Proto[Q](), Proto[A]()}
}

// LegacyTopic returns a topic that a release already sends in another encoding.
func LegacyTopic[Q, A any](name string, question Codec[Q], answer Codec[A]) Topic[Q, A] {
	return Topic[Q, A]{name, question, answer}
}

// A Handler gives this node's answer. It is called concurrently, and must return when ctx ends.
type Handler[Q, A any] = func(ctx context.Context, question Q) (A, error)

// Handle makes h answer the topic's questions at this node.
func (t Topic[Q, A]) Handle(m Mux, h Handler[Q, A]) {
	m.Handle(t.name, func(ctx context.Context, question []byte) ([]byte, error) { return t.Serve(ctx, question, h) })
}

// Serve decodes one question, and returns the encoded answer of h.
func (t Topic[Q, A]) Serve(ctx context.Context, question []byte, h Handler[Q, A]) ([]byte, error) {
	q, err := t.question.Decode(question)
	if err != nil {
		return nil, fmt.Errorf("decode a request for %s: %w", t.name, err)
	}
	a, err := h(ctx, q)
	if err != nil {
		return nil, err
	}
	return t.answer.Encode(a)
}

// A Caller carries a question to one member. A cluster.Node is one.
type Caller interface {
	AskMember(ctx context.Context, id, topic string, question []byte) (answer []byte, err error)
}

// Ask puts a question to one member, and waits until it has answered or ctx ends.
func (t Topic[Q, A]) Ask(ctx context.Context, by Caller, id string, question Q) (answer A, err error) {
	message, err := t.question.Encode(question)
	if err == nil {
		message, err = by.AskMember(ctx, id, t.name, message)
	}
	if err != nil {
		return answer, fmt.Errorf("ask %s about %s: %w", id, t.name, err)
	}
	return t.answer.Decode(message)
}

// Answers are the outcome of one question. Each member's id is a key of exactly one of the maps.
type Answers[A any] struct {
	// Of has the answers that were read.
	Of map[string]A
	// Silent members are down, were too slow, or their handler failed. They may have received the question.
	Silent map[string]error
	// Unsupported members do not know the topic: they run an older release, or have not started the feature.
	Unsupported map[string]error
	// Unreadable members gave an answer that cannot be decoded.
	Unreadable map[string]error
}

// Nodes returns the members whose answers were read, sorted.
func (a Answers[A]) Nodes() []string { return slices.Sorted(maps.Keys(a.Of)) }

// Missing returns all other members, sorted.
func (a Answers[A]) Missing() (ids []string) {
	for _, failed := range []map[string]error{a.Silent, a.Unsupported, a.Unreadable} {
		ids = slices.AppendSeq(ids, maps.Keys(failed))
	}
	slices.Sort(ids)
	return ids
}

// Gather puts a question to all members, and waits until they have answered or ctx ends. It returns an error only
// if the question cannot be encoded, and has then asked nobody.
func (t Topic[Q, A]) Gather(ctx context.Context, by *Asker, question Q) (Answers[A], error) {
	encoded, err := t.question.Encode(question)
	if err != nil {
		return Answers[A]{}, fmt.Errorf("encode a request for %s: %w", t.name, err)
	}
	answers, failed := by.members.Gather(ctx, t.name, encoded)
	out := Answers[A]{map[string]A{}, map[string]error{}, map[string]error{}, map[string]error{}}
	for id, err := range failed {
		if status.Code(err) == codes.Unimplemented {
			out.Unsupported[id] = err
		} else {
			out.Silent[id] = err
		}
	}
	for _, id := range slices.Sorted(maps.Keys(answers)) {
		a, err := t.answer.Decode(answers[id])
		if err != nil {
			by.log.WarnContext(ctx, "a member's response cannot be read and is left out",
				"topic", t.name, "peer", id, "err", err, condition.Repeats)
			out.Unreadable[id] = err
			continue
		}
		out.Of[id] = a
	}
	return out, nil
}
