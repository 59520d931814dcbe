package access

import (
	"context"

	"github.com/weir-io/weir/internal/limiter"
)

type passKey struct{}

// Recheck returns a refusal if the caller of ctx would not be admitted now, or with other rights than at first.
// It is for calls whose rule has Lasts.
func Recheck(ctx context.Context) *limiter.Error {
	p, ok := ctx.Value(passKey{}).(Pass)
	if !ok {
		return nil
	}
	first := p.caller
	if refused := p.Renew(ctx); refused != nil {
		return refused
	}
	if p.caller != first {
		return &limiter.Error{Code: limiter.Shed, Message: "the caller's roles or domains have changed: open the stream again"}
	}
	return nil
}
